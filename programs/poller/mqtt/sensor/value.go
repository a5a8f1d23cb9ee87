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

// The limits of one sensor. Texts make no series, and are kept only in case somebody sets them.
const (
	MaxValues = 64
	maxTexts  = 16
	// maxBatteries is how many battery values find room beyond MaxValues, since alerts depend on
	// them.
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

// Value is what a sensor reports under a name, or what is sent to it.
type Value struct {
	// Text is the value of a text, or the sensor's own word for a boolean.
	Text   string
	Number float64
	Kind   Kind
}

// Bool returns a boolean. word is what the sensor calls it, or empty for true or false.
func Bool(b bool, word string) Value {
	if b {
		return Value{Kind: Boolean, Number: 1, Text: word}
	}
	return Value{Kind: Boolean, Text: word}
}

// Parse reads true, false, or a number as JSON writes it. Anything else is a text.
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

// value is the last Value that was reported under a name, with what is known about it.
type value struct {
	Value
	name, unit string
	history    history
	// reportedAt is when a live message last had the value. It is 0 if only a retained message had
	// it.
	reportedAt unixSeconds
	// validUntil is when the value expires, and 0 once it has. resetsAt is when a boolean turns
	// false, or 0.
	validUntil, resetsAt unixSeconds
	regularity
	battery Battery
	// drained means that the value is the charge of a battery that is low.
	drained bool
}

// omissions counts the names that found no room, as a set of 1,024 bits. Names that hash to the
// same bit count once.
type omissions [16]uint64

// omit records that a name has found no room.
func (s *Sensor) omit(name string) {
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

func validName(name string) bool {
	return name != "" && len(name) <= series.MaxLabelLength && kind.Text(name) == name
}

func (s *Sensor) value(name string) *value {
	for i := range s.values {
		if s.values[i].name == name {
			return &s.values[i]
		}
	}
	return nil
}

// addValue adds an empty value, and returns nil if there is no room or the name is not valid. A
// value that has not been reported for a day is dropped to make room.
func (s *Sensor) addValue(name string, isSeries, isBattery bool) *value {
	room := MaxValues
	now := toSeconds(time.Now())
	if !isSeries {
		room = maxTexts
	} else if isBattery {
		room += maxBatteries
	}
	sameKind := 0
	stale := -1
	for i := range s.values {
		if v := &s.values[i]; v.isSeries() == isSeries {
			sameKind++
			if now.since(v.reportedAt) > defaultSilenceLimit {
				stale = i
			}
		}
	}
	full := sameKind >= room || len(s.values) >= MaxValues+maxTexts
	if !validName(name) || (full && stale < 0) {
		if isSeries {
			s.omit(name)
		}
		return nil
	}
	if full {
		s.values = slices.Delete(s.values, stale, stale+1)
		s.omitted = nil
	}
	grown := make([]value, 0, len(s.values)+1) // append would leave up to half of it unused for good
	s.values = append(append(grown, s.values...), value{name: strings.Clone(name)})
	return &s.values[len(s.values)-1]
}

// Meaning is what a dialect knows about a value.
type Meaning struct {
	Unit string
	// Expiry is how long the sensor says that the value is valid, or 0.
	Expiry time.Duration
	// OffDelay is how long a boolean stays true, or 0 if the sensor reports its end.
	OffDelay time.Duration
	Battery  Battery
}

// Report records a value, which also counts as the report of a setting with that name. A value that
// is not live never becomes a series.
func (s *Sensor) Report(name string, v Value, live bool, m Meaning) {
	isSetting := s.ReportSetting(name, v, live)
	kept := s.value(name)
	if (v.Kind == Number || v.Kind == Text) && IsSecretName(name) {
		return
	}
	if kept == nil && v.Kind != None {
		kept = s.addValue(name, v.isSeries(), m.Battery != NoBattery)
	}
	if kept == nil || (!live && kept.reportedAt != 0) {
		return
	}
	if v.Text == kept.Text {
		v.Text = kept.Text // v.Text is a slice of the payload, and would keep all of that in memory
	} else {
		v.Text = strings.Clone(kind.Text(v.Text))
	}
	if kept.unit == "" && m.Unit != "" {
		kept.unit = strings.Clone(kind.Text(m.Unit))
	}
	before := kept.Number
	kept.Value = v
	if !live {
		return
	}
	now := toSeconds(time.Now())
	if kept.reportedAt == 0 {
		kept.history.resume(s.usual, name, now)
		s.markChanged(kind.Urgent)
	}
	if v.Kind == Number && !isSetting {
		if unusualChanged := kept.history.add(name, v.Number, before, now); unusualChanged {
			s.notifyChanged()
		}
	}
	if m.OffDelay > 0 && v.Number != before { // otherwise it could be reset before it is read
		s.markChanged(kind.Urgent)
	}
	s.renew(kept, m, now)
	kept.updateBattery(m.Battery)
}

// Last returns the value that was last reported under a name.
func (s *Sensor) Last(name string) Value {
	if v := s.value(name); v != nil {
		return v.Value
	}
	return Value{}
}

// Drop forgets the values that which selects, because the sensor no longer has them.
func (s *Sensor) Drop(which func(name string) bool) {
	s.values = slices.DeleteFunc(s.values, func(v value) bool { return which(v.name) })
}
