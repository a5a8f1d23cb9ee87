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

// maxSettings bounds the settings that a sensor declares. Together with the undeclared settings
// that people set, a sensor may have twice as many.
const maxSettings = 64

// Control describes the values that a writable setting accepts.
type Control struct {
	Kind Kind
	// On and Off are the sensor's words for the two values of a boolean.
	On, Off string
	// Choices, if there are any, are the only texts that the setting accepts.
	Choices []string
	// Min and Max bound a number, unless they are equal.
	Min, Max float64
	// Secret means that the sensor marks the setting as a password. Its value can be sent, but is
	// not kept.
	Secret bool
}

// Parse parses a value that a person has typed for the setting. The error says which values the
// setting accepts, and is meant to follow the setting's name.
func (c *Control) Parse(text string) (Value, error) {
	switch c.Kind {
	case Boolean:
		isAny := func(words ...string) bool {
			return slices.ContainsFunc(words, func(word string) bool { return strings.EqualFold(word, text) })
		}
		switch {
		case isAny(c.On), !isAny(c.Off) && isAny("true", "on", "1"):
			// The sensor's own words take precedence over the common ones.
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
	desired  string // the value that a person has set, or ""
	// desiredAtMs is when desired was last set, in Unix milliseconds, or 0 if it never was.
	desiredAtMs int64
	// answered is true if the sensor has reported the setting live since desired changed. drifted
	// is true if that report differs from desired.
	answered, drifted bool
	// secret is true for a password. reported is then always source.SecretValue, and desired is
	// always empty.
	secret bool
}

// isSameValue reports whether two texts mean the same value of the setting, such as "ON" and
// "true".
func (set *setting) isSameValue(a, b string) bool {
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

func (s *Sensor) searchSettings(name string) (int, bool) {
	return slices.BinarySearchFunc(s.settings, name, func(set *setting, name string) int { return strings.Compare(set.name, name) })
}

func (s *Sensor) findSetting(name string) *setting {
	if i, found := s.searchSettings(name); found {
		return s.settings[i]
	}
	return nil
}

// findOrAddSetting returns the named setting, and adds it if it is new. It returns nil for a new
// setting if the sensor already has limit settings, or if the name is not valid.
func (s *Sensor) findOrAddSetting(name string, limit int) *setting {
	i, found := s.searchSettings(name)
	if !found {
		if len(s.settings) >= limit || !isValidName(name) {
			return nil
		}

		set := &setting{name: strings.Clone(name)}
		// A value of the same name becomes the setting's reported value.
		if v := s.findValue(name); v != nil && v.Kind != None {
			set.reported.set(v.String(), TrustOf(v.reportedAt != 0))
			set.reported.publish()
			v.history = history{}
		}

		s.settings = slices.Insert(s.settings, i, set)
		s.notifyChanged()
	}
	return s.settings[i]
}

// DeclareSetting makes a setting writable, and adds it if it is new. c describes the values that
// the setting accepts.
func (s *Sensor) DeclareSetting(name string, c *Control) {
	// The name source.AreaSetting is reserved for the area that people give a sensor, which is
	// never sent to it.
	if name == source.AreaSetting {
		return
	}
	set := s.findOrAddSetting(name, maxSettings)
	if set == nil {
		s.recordOmission(name)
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

// makeSecret makes a setting secret, and forgets its desired value, its reported value and its
// events.
func (s *Sensor) makeSecret(set *setting) {
	if set.secret {
		return
	}

	if set.desired != "" {
		set.setDesired("", set.desiredAtMs+1)
	}
	set.secret = true
	set.reported = fact{value: source.SecretValue, published: source.SecretValue}

	s.events = slices.DeleteFunc(s.events, func(e *fleetv1.Event) bool { return e.GetSubject() == set.name })
	s.DropValues(func(name string) bool { return name == set.name })
	s.notifyChanged()
}

// IsSecretSetting reports whether a setting is a password, because the sensor marks it as one or
// because of its name.
func (s *Sensor) IsSecretSetting(name string) bool {
	set := s.findSetting(name)
	return set != nil && set.secret
}

// UndeclareSettings undoes DeclareSetting for the settings whose names match. A setting that a
// person has set is kept, but is not writable afterwards.
func (s *Sensor) UndeclareSettings(match func(name string) bool) {
	s.settings = slices.DeleteFunc(s.settings, func(set *setting) bool {
		if set.control == nil || !match(set.name) {
			return false
		}
		set.control = nil
		s.notifyChanged()
		return set.desiredAtMs == 0
	})
}

// SettingName returns the exact name of a declared setting, given a name that a person may have
// typed in another letter case. If no declared setting matches, it returns name unchanged.
func (s *Sensor) SettingName(name string) string {
	i := slices.IndexFunc(s.settings, func(set *setting) bool { return set.control != nil && strings.EqualFold(set.name, name) })
	if i < 0 || s.findSetting(name) != nil {
		return name
	}
	return s.settings[i].name
}

// ParseSetting parses a value that a person has typed for a setting. It refuses a setting that is
// not writable.
func (s *Sensor) ParseSetting(name, text string) (Value, error) {
	if set := s.findSetting(name); set != nil && set.control != nil {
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

// SetDesired records the value that a person wants a setting to have. An empty text clears the
// desired value.
func (s *Sensor) SetDesired(name, desired string) error {
	set := s.findSetting(name)
	if set == nil {
		set = s.findOrAddSetting(name, 2*maxSettings)
	}
	if set == nil {
		return fmt.Errorf("%.60q cannot be the name of a setting, or the sensor has %d settings already", name, 2*maxSettings)
	}

	// A setting that the sensor has not declared is secret if its name suggests a password, unless
	// its value is a boolean.
	if set.control == nil && IsSecretName(name) && Parse(desired).Kind != Boolean {
		s.makeSecret(set)
	}
	if set.secret {
		desired = ""
	}

	set.setDesired(desired, max(time.Now().UnixMilli(), set.desiredAtMs+1))
	// Reset the rate limit, so that the sensor's answer is published at once.
	set.reported.limitedUntil = min(set.reported.limitedUntil, toUnixSeconds(time.Now()))
	s.publishSetting(set)
	s.notifyChanged()
	return nil
}

// setDesired stores a desired value. If the value is the same as before, an existing drift stays,
// because asking again does not by itself correct the sensor.
func (set *setting) setDesired(desired string, desiredAtMs int64) {
	if !set.isSameValue(set.desired, desired) {
		set.answered = false
		set.drifted = false
	}
	set.desired = desired
	set.desiredAtMs = desiredAtMs
}

// SettingEquals reports whether the sensor's last report of a setting has the value text. A
// retained message does not count as a report.
func (s *Sensor) SettingEquals(name, text string) bool {
	set := s.findSetting(name)
	return set != nil && set.reported.trust > Cached && set.isSameValue(set.reported.value, text)
}

// ReportSetting records the value of a setting. Unlike ReportValue, it does not make a series of
// the value. It reports whether the sensor has such a setting.
func (s *Sensor) ReportSetting(name string, v Value, live bool) bool {
	set := s.findSetting(name)
	if set == nil || set.secret || v.Kind == None || name == source.AreaSetting {
		return set != nil
	}

	text := v.String()
	// Keep the previous spelling of an unchanged value.
	if set.reported.value != "" && set.isSameValue(set.reported.value, text) {
		text = set.reported.value
	}
	set.reported.set(text, TrustOf(live))
	set.answered = set.answered || live
	s.publishSetting(set)
	return true
}

// publishSetting publishes a setting's reported value if the rate limit allows it, and works out
// whether the setting has drifted.
func (s *Sensor) publishSetting(set *setting) {
	before, changed := set.reported.publish()
	s.addChangeEvent(settingChanged, set.name, before, set.reported.published)
	// The changed setting may be the interval between reports, so the rhythm is learnt again.
	if before != "" && set.desired != "" {
		s.rhythm = rhythm{}
	}

	drifted := set.drifted
	if set.answered {
		drifted = set.desired != "" && !set.isSameValue(set.reported.published, set.desired)
	}
	if changed || drifted != set.drifted {
		set.drifted = drifted
		s.notifyChanged()
	}
}
