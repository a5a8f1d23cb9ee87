package sensor

import (
	"cmp"
	"encoding/json"
	"hash/crc32"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"

	"warren/fleet/series"
	"warren/programs/poller/kind"
)

// The limits on the values of one sensor. Texts do not become series. They are kept only in case
// somebody later sets a setting of that name.
const (
	MaxValues = 64
	maxTexts  = 16
	// maxBatteries is how many battery values a sensor may have beyond MaxValues. They get extra
	// room because alerts depend on them.
	maxBatteries = 4
)

// Kind is the type of a value.
type Kind uint8

// The kinds of values. None is the kind of a value that is null or cannot be read.
const (
	None Kind = iota
	Number
	Boolean
	Text
)

// Value is a number, boolean or text that a sensor reports or that is sent to a sensor. A boolean's
// Number is 1 or 0.
type Value struct {
	// Text is the value of a text, or the sensor's own word for a boolean.
	Text   string
	Number float64
	Kind   Kind
}

// Bool returns a boolean Value. word is the sensor's spelling of it, such as "ON", or empty if the
// sensor uses true and false.
func Bool(b bool, word string) Value {
	if b {
		return Value{Kind: Boolean, Number: 1, Text: word}
	}
	return Value{Kind: Boolean, Text: word}
}

// Parse parses true, false, or a number as JSON writes it. Anything else is a text.
func Parse(text string) Value {
	if text == "true" || text == "false" {
		return Bool(text == "true", "")
	}
	if n, err := strconv.ParseFloat(text, 64); err == nil && json.Valid([]byte(text)) {
		return Value{Kind: Number, Number: n}
	}
	return Value{Kind: Text, Text: text}
}

// String returns the value as people type it.
func (v Value) String() string {
	switch v.Kind {
	case Number:
		return strconv.FormatFloat(v.Number, 'f', -1, 64)
	case Boolean:
		return cmp.Or(v.Text, strconv.FormatBool(v.Number != 0))
	default:
		return v.Text
	}
}

func (v Value) isSeries() bool { return v.Kind == Number || v.Kind == Boolean }

// trackedValue is the last Value that a sensor has reported under a name, together with its history
// and expiry.
type trackedValue struct {
	Value
	name, unit string
	history    history
	// reportedAt is when a live message last contained the value. It is 0 if only retained messages
	// have contained it.
	reportedAt unixSeconds
	// validUntil is when the value expires, or 0 once it has expired. resetsAt is when a boolean
	// turns false by itself, or 0 if it does not.
	validUntil, resetsAt unixSeconds
	regularity
	battery Battery
	// isLowBattery is true if the value is the charge of a battery that is low.
	isLowBattery bool
}

// omissions counts the distinct names of the values and settings for which a sensor had no room. It
// is a set of 1,024 bits, so names that hash to the same bit count once.
type omissions [16]uint64

// recordOmission records that the sensor had no room for the named value or setting.
func (s *Sensor) recordOmission(name string) {
	if s.omitted == nil {
		s.omitted = &omissions{}
	}
	bit := crc32.ChecksumIEEE([]byte(name)) % 1024
	s.omitted[bit/64] |= 1 << (bit % 64)
}

func (o *omissions) count() (n int) {
	for i := 0; o != nil && i < len(o); i++ {
		n += bits.OnesCount64(o[i])
	}
	return n
}

func isValidName(name string) bool {
	return name != "" && len(name) <= series.MaxLabelLength && kind.Text(name) == name
}

func (s *Sensor) findValue(name string) *trackedValue {
	for i := range s.values {
		if s.values[i].name == name {
			return &s.values[i]
		}
	}
	return nil
}

// addValue adds an empty value. If the sensor is full, a value that has not been reported for a day
// is dropped to make room. addValue returns nil if there is no room, or if the name is not valid.
func (s *Sensor) addValue(name string, isSeries, isBattery bool) *trackedValue {
	limit := MaxValues
	now := toUnixSeconds(time.Now())
	if !isSeries {
		limit = maxTexts
	} else if isBattery {
		limit += maxBatteries
	}

	sameKindCount := 0
	staleIndex := -1
	for i := range s.values {
		if v := &s.values[i]; v.isSeries() == isSeries {
			sameKindCount++
			if now.since(v.reportedAt) > defaultSilenceLimit {
				staleIndex = i
			}
		}
	}

	full := sameKindCount >= limit || len(s.values) >= MaxValues+maxTexts
	if !isValidName(name) || (full && staleIndex < 0) {
		if isSeries {
			s.recordOmission(name)
		}
		return nil
	}
	if full {
		s.values = slices.Delete(s.values, staleIndex, staleIndex+1)
		s.omitted = nil
	}

	// Grow by exactly one element, since append would leave up to half of the array unused for
	// good.
	grown := make([]trackedValue, 0, len(s.values)+1)
	s.values = append(append(grown, s.values...), trackedValue{name: strings.Clone(name)})
	return &s.values[len(s.values)-1]
}

// ValueTraits describe a value, as far as its dialect knows them.
type ValueTraits struct {
	Unit string
	// Expiry is how long the sensor says that the value is valid, or 0.
	Expiry time.Duration
	// OffDelay is how long a boolean stays true, or 0 if the sensor itself reports when it turns
	// false.
	OffDelay time.Duration
	Battery  Battery
}

// ReportValue records a value. If the sensor has a setting of the same name, the value also counts
// as that setting's report. A value that is not live never becomes a series.
func (s *Sensor) ReportValue(name string, v Value, live bool, traits ValueTraits) {
	isSetting := s.ReportSetting(name, v, live)
	tracked := s.findValue(name)
	// A password or a PIN code is not kept as a value.
	if (v.Kind == Number || v.Kind == Text) && IsSecretName(name) {
		return
	}

	if tracked == nil && v.Kind != None {
		tracked = s.addValue(name, v.isSeries(), traits.Battery != NoBattery)
	}
	// A retained value must not replace one that has been reported live.
	if tracked == nil || (!live && tracked.reportedAt != 0) {
		return
	}

	if v.Text == tracked.Text {
		// v.Text is a slice of the payload, and storing it would keep the whole payload in memory.
		v.Text = tracked.Text
	} else {
		v.Text = strings.Clone(kind.Text(v.Text))
	}
	if tracked.unit == "" && traits.Unit != "" {
		tracked.unit = strings.Clone(kind.Text(traits.Unit))
	}
	previous := tracked.Number
	tracked.Value = v
	if !live {
		return
	}

	// Only a live value affects the history, the expiry and the state of the battery.
	now := toUnixSeconds(time.Now())
	if tracked.reportedAt == 0 {
		tracked.history.resumeFrom(s.usualRanges, name, now)
		s.markChanged(kind.Urgent)
	}
	if v.Kind == Number && !isSetting {
		if unusualChanged := tracked.history.addSample(name, v.Number, previous, now); unusualChanged {
			s.notifyChanged()
		}
	}
	// Have the change read at once, or the boolean could be reset before it is read.
	if traits.OffDelay > 0 && v.Number != previous {
		s.markChanged(kind.Urgent)
	}

	s.renewValue(tracked, traits, now)
	tracked.updateBattery(traits.Battery)
}

// LastValue returns the value that was last reported under a name. Its kind is None if there is no
// such value.
func (s *Sensor) LastValue(name string) Value {
	if v := s.findValue(name); v != nil {
		return v.Value
	}
	return Value{}
}

// DropValues forgets the values whose names match, because the sensor no longer has them.
func (s *Sensor) DropValues(match func(name string) bool) {
	s.values = slices.DeleteFunc(s.values, func(v trackedValue) bool { return match(v.name) })
}
