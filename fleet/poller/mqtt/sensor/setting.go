package sensor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/source"
)

// maxSettings bounds the settings that a sensor declares, and again those that people add.
const maxSettings = 64

// Control is how a dialect declares a setting as writable.
type Control struct {
	Kind Kind
	// On and Off are the sensor's words for a boolean.
	On, Off string
	// Choices are the only texts, if there are any.
	Choices []string
	// Min and Max bound a number, unless they are equal.
	Min, Max float64
	// Secret tells that the sensor marks it as a password. It can be sent, but no value is kept.
	Secret bool
}

// Parse reads what a person has typed. The error says what the setting takes.
func (c *Control) Parse(text string) (Value, error) {
	switch c.Kind {
	case Boolean:
		is := func(words ...string) bool {
			return slices.ContainsFunc(words, func(word string) bool { return strings.EqualFold(word, text) })
		}
		switch {
		case is(c.On), !is(c.Off) && is("true", "on", "1"):
			return Bool(true, c.On), nil
		case is(c.Off, "false", "off", "0"):
			return Bool(false, c.Off), nil
		}
		return Value{}, fmt.Errorf("takes %s or %s", Bool(true, c.On), Bool(false, c.Off))
	case Number:
		v := Parse(text)
		if v.Kind != Number {
			return v, fmt.Errorf("takes a number, not %.40q", text)
		}
		if c.Min < c.Max && (v.Number < c.Min || v.Number > c.Max) {
			return v, fmt.Errorf("takes a number from %g to %g", c.Min, c.Max)
		}
		return v, nil
	default:
	}
	if len(c.Choices) > 0 && !slices.Contains(c.Choices, text) {
		i := slices.IndexFunc(c.Choices, func(choice string) bool { return strings.EqualFold(choice, text) })
		if i < 0 {
			return Value{}, fmt.Errorf("takes one of %.200s", strings.Join(c.Choices, ", "))
		}
		text = c.Choices[i]
	}
	return Value{Kind: Text, Text: text}, nil
}

// setting is one that the sensor declares, or that somebody has set.
type setting struct {
	name     string
	control  *Control
	reported fact
	desired  string
	// asked is in Unix milliseconds, or 0.
	asked int64
	// answered tells that a live report has come since then.
	answered, drifted bool
	// secret tells that reported is source.SecretValue for good, and desired empty.
	secret bool
}

// same compares two values by what they mean.
func (set *setting) same(a, b string) bool {
	if a == b {
		return true
	}
	if set.control != nil {
		x, errA := set.control.Parse(a)
		y, errB := set.control.Parse(b)
		if errA == nil && errB == nil {
			return x == y
		}
	}
	return Parse(strings.Trim(a, `"`)) == Parse(strings.Trim(b, `"`))
}

func (s *Sensor) findSetting(name string) (int, bool) {
	return slices.BinarySearchFunc(s.settings, name, func(set *setting, name string) int { return strings.Compare(set.name, name) })
}

func (s *Sensor) setting(name string) *setting {
	if i, found := s.findSetting(name); found {
		return s.settings[i]
	}
	return nil
}

// addSetting returns nil where the sensor has as many as limit, or the name cannot be used.
func (s *Sensor) addSetting(name string, limit int) *setting {
	i, found := s.findSetting(name)
	if !found {
		if len(s.settings) >= limit || !validName(name) {
			return nil
		}
		set := &setting{name: strings.Clone(name)}
		if v := s.value(name); v != nil && v.Kind != None {
			set.reported.set(v.String(), TrustOf(v.reported != 0))
			set.reported.tell()
			v.history = history{}
		}
		s.settings = slices.Insert(s.settings, i, set)
		s.changed()
	}
	return s.settings[i]
}

// Declare makes a setting writable.
func (s *Sensor) Declare(name string, c *Control) {
	if name == source.AreaSetting {
		return
	}
	set := s.addSetting(name, maxSettings)
	if set == nil {
		s.omit(name)
		return
	}
	set.control = c
	if c.hides(name) {
		s.conceal(set)
	} else if set.secret {
		set.secret = false
		set.reported = fact{}
		s.changed()
	}
}

// conceal makes a setting secret, and forgets all that was known of its value.
func (s *Sensor) conceal(set *setting) {
	if set.secret {
		return
	}
	if set.desired != "" {
		set.ask("", set.asked+1)
	}
	set.secret = true
	set.reported = fact{value: source.SecretValue, told: source.SecretValue}
	s.events = slices.DeleteFunc(s.events, func(e *fleetv1.Event) bool { return e.GetSubject() == set.name })
	s.Drop(func(name string) bool { return name == set.name })
	s.changed()
}

// Secret tells whether a setting is a password, by the sensor's mark or by its name.
func (s *Sensor) Secret(name string) bool {
	set := s.setting(name)
	return set != nil && set.secret
}

// Undeclare ends what Declare has done for some settings. What people have asked for stays.
func (s *Sensor) Undeclare(which func(name string) bool) {
	s.settings = slices.DeleteFunc(s.settings, func(set *setting) bool {
		if set.control == nil || !which(set.name) {
			return false
		}
		set.control = nil
		s.changed()
		return set.asked == 0
	})
}

// Spell gives the name of a declared setting that a person has typed in any case, or else name.
func (s *Sensor) Spell(name string) string {
	i := slices.IndexFunc(s.settings, func(set *setting) bool { return set.control != nil && strings.EqualFold(set.name, name) })
	if i < 0 || s.setting(name) != nil {
		return name
	}
	return s.settings[i].name
}

// Declared reads what a person has typed for a setting, and refuses one that is not writable.
func (s *Sensor) Declared(name, text string) (Value, error) {
	if set := s.setting(name); set != nil && set.control != nil {
		v, err := set.control.Parse(text)
		if err != nil {
			err = fmt.Errorf("the setting %s %w", name, err)
		}
		return v, err
	}
	var names []string
	for _, set := range s.settings {
		if set.control != nil {
			names = append(names, set.name)
		}
	}
	return Value{}, fmt.Errorf("the sensor has no writable setting %.60q; it has %s", name, cmp.Or(strings.Join(names, ", "), "none"))
}

// Ask notes what a person wants a setting to be, or with "" that they no longer care.
func (s *Sensor) Ask(name, desired string) error {
	set := s.setting(name)
	if set == nil {
		if set = s.addSetting(name, 2*maxSettings); set == nil {
			return fmt.Errorf("%.60q cannot be the name of a setting, or the sensor has %d settings already", name, 2*maxSettings)
		}
	}
	if set.control == nil && NamesSecret(name) && Parse(desired).Kind != Boolean {
		s.conceal(set)
	}
	if set.secret {
		desired = ""
	}
	set.ask(desired, max(time.Now().UnixMilli(), set.asked+1))
	set.reported.spent = min(set.reported.spent, at(time.Now())) // so that the answer is told at once
	s.tellSetting(set)
	s.changed()
	return nil
}

// ask leaves a drift as it is where the wish is the same, since asking again corrects nothing.
func (set *setting) ask(desired string, asked int64) {
	if !set.same(set.desired, desired) {
		set.answered, set.drifted = false, false
	}
	set.desired, set.asked = desired, asked
}

// Agrees tells whether the sensor has last reported a setting as that value.
func (s *Sensor) Agrees(name, text string) bool {
	set := s.setting(name)
	return set != nil && set.reported.trust > Stored && set.same(set.reported.value, text)
}

// ReportSetting is Report for what is no series. It is false if there is no such setting.
func (s *Sensor) ReportSetting(name string, v Value, live bool) bool {
	set := s.setting(name)
	if set == nil || set.secret || v.Kind == None || name == source.AreaSetting {
		return set != nil
	}
	text := v.String()
	if set.reported.value != "" && set.same(set.reported.value, text) {
		text = set.reported.value
	}
	set.reported.set(text, TrustOf(live))
	set.answered = set.answered || live
	s.tellSetting(set)
	return true
}

func (s *Sensor) tellSetting(set *setting) {
	before, changed := set.reported.tell()
	s.event(settingChanged, set.name, before, set.reported.told)
	if before != "" && set.desired != "" { // it may be the interval of its reports
		s.rhythm = rhythm{}
	}
	drifted := set.drifted
	if set.answered {
		drifted = set.desired != "" && !set.same(set.reported.told, set.desired)
	}
	if changed || drifted != set.drifted {
		set.drifted = drifted
		s.changed()
	}
}
