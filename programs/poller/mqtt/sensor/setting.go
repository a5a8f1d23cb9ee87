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

// maxSettings bounds the settings that a sensor declares. With those that people add, it may have
// twice as many.
const maxSettings = 64

// Control describes a setting that a dialect declares as writable.
type Control struct {
	Kind Kind
	// On and Off are the sensor's words for a boolean.
	On, Off string
	// Choices are the only texts that the setting takes, if there are any.
	Choices []string
	// Min and Max bound a number, unless they are equal.
	Min, Max float64
	// Secret means that the sensor marks the setting as a password. It can be sent, but its value
	// is not kept.
	Secret bool
}

// Parse reads what a person has typed. The error says what the setting takes.
func (c *Control) Parse(text string) (Value, error) {
	switch c.Kind {
	case Boolean:
		isAny := func(words ...string) bool {
			return slices.ContainsFunc(words, func(word string) bool { return strings.EqualFold(word, text) })
		}
		switch {
		case isAny(c.On), !isAny(c.Off) && isAny("true", "on", "1"): // the sensor's own words take precedence
			return Bool(true, c.On), nil
		case isAny(c.Off, "false", "off", "0"):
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

// setting is a setting that the sensor declares, or that somebody has set.
type setting struct {
	name     string
	control  *Control // nil unless the sensor declares it as writable
	reported fact
	desired  string // what a person has asked for, or ""
	// askedAt is when desired was last set, in Unix milliseconds, or 0.
	askedAt int64
	// answered means that a live report has come since desired changed. drifted means that the
	// reported value differs from it.
	answered, drifted bool
	// secret means that reported is always source.SecretValue, and desired is always empty.
	secret bool
}

// same reports whether two texts mean the same value of the setting, such as "ON" and "true".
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

// addSetting returns the setting with a name, and adds it if it is new. It returns nil if the
// sensor already has limit settings, or if the name is not valid.
func (s *Sensor) addSetting(name string, limit int) *setting {
	i, found := s.findSetting(name)
	if !found {
		if len(s.settings) >= limit || !validName(name) {
			return nil
		}
		set := &setting{name: strings.Clone(name)}
		if v := s.value(name); v != nil && v.Kind != None {
			set.reported.set(v.String(), TrustOf(v.reportedAt != 0))
			set.reported.publish()
			v.history = history{}
		}
		s.settings = slices.Insert(s.settings, i, set)
		s.notifyChanged()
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
	if c.isSecret(name) {
		s.makeSecret(set)
	} else if set.secret {
		set.secret = false
		set.reported = fact{}
		s.notifyChanged()
	}
}

// makeSecret makes a setting secret, and forgets all that was known about its value.
func (s *Sensor) makeSecret(set *setting) {
	if set.secret {
		return
	}
	if set.desired != "" {
		set.setDesired("", set.askedAt+1)
	}
	set.secret = true
	set.reported = fact{value: source.SecretValue, published: source.SecretValue}
	s.events = slices.DeleteFunc(s.events, func(e *fleetv1.Event) bool { return e.GetSubject() == set.name })
	s.Drop(func(name string) bool { return name == set.name })
	s.notifyChanged()
}

// Secret reports whether a setting is a password, by the sensor's mark or by its name.
func (s *Sensor) Secret(name string) bool {
	set := s.setting(name)
	return set != nil && set.secret
}

// Undeclare undoes Declare for the settings that which selects. A setting that people have set is
// kept, but is no longer writable.
func (s *Sensor) Undeclare(which func(name string) bool) {
	s.settings = slices.DeleteFunc(s.settings, func(set *setting) bool {
		if set.control == nil || !which(set.name) {
			return false
		}
		set.control = nil
		s.notifyChanged()
		return set.askedAt == 0
	})
}

// SettingName returns the name of the declared setting that a person means, who may have typed it
// in another case. If there is none, it returns name.
func (s *Sensor) SettingName(name string) string {
	i := slices.IndexFunc(s.settings, func(set *setting) bool { return set.control != nil && strings.EqualFold(set.name, name) })
	if i < 0 || s.setting(name) != nil {
		return name
	}
	return s.settings[i].name
}

// ParseSetting parses what a person has typed for a setting. It refuses a setting that is not
// writable.
func (s *Sensor) ParseSetting(name, text string) (Value, error) {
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

// SetDesired records what a person wants a setting to be. An empty text means that they no longer
// care.
func (s *Sensor) SetDesired(name, desired string) error {
	set := s.setting(name)
	if set == nil {
		set = s.addSetting(name, 2*maxSettings)
	}
	if set == nil {
		return fmt.Errorf("%.60q cannot be the name of a setting, or the sensor has %d settings already", name, 2*maxSettings)
	}
	if set.control == nil && IsSecretName(name) && Parse(desired).Kind != Boolean {
		s.makeSecret(set)
	}
	if set.secret {
		desired = ""
	}
	set.setDesired(desired, max(time.Now().UnixMilli(), set.askedAt+1))
	set.reported.limitedUntil = min(set.reported.limitedUntil, toSeconds(time.Now())) // so that the sensor's answer is published at once
	s.publishSetting(set)
	s.notifyChanged()
	return nil
}

// setDesired stores a wish. If the wish is the same as before, a drift stays, since asking again
// corrects nothing.
func (set *setting) setDesired(desired string, askedAt int64) {
	if !set.same(set.desired, desired) {
		set.answered = false
		set.drifted = false
	}
	set.desired = desired
	set.askedAt = askedAt
}

// Agrees reports whether the sensor has last reported a setting with the value text. A retained
// message does not count.
func (s *Sensor) Agrees(name, text string) bool {
	set := s.setting(name)
	return set != nil && set.reported.trust > Stored && set.same(set.reported.value, text)
}

// ReportSetting records the value of a setting without making a series of it, as Report would. It
// returns false if there is no such setting.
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
	s.publishSetting(set)
	return true
}

// publishSetting publishes a setting's reported value if it may, and works out whether it has
// drifted.
func (s *Sensor) publishSetting(set *setting) {
	before, changed := set.reported.publish()
	s.addChangeEvent(settingChanged, set.name, before, set.reported.published)
	if before != "" && set.desired != "" { // the setting may be the interval of the reports, so that is learnt again
		s.rhythm = rhythm{}
	}
	drifted := set.drifted
	if set.answered {
		drifted = set.desired != "" && !set.same(set.reported.published, set.desired)
	}
	if changed || drifted != set.drifted {
		set.drifted = drifted
		s.notifyChanged()
	}
}
