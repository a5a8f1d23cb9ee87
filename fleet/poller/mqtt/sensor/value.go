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

	"warren/fleet/poller/kind"
	"warren/fleet/series"
)

// The limits of one sensor. Texts are no series, and are kept in case somebody sets them.
const (
	MaxValues = 64
	maxTexts  = 16
	// maxBatteries find room beyond MaxValues, since alerts depend on them.
	maxBatteries = 4
)

// Kind is the type of a value.
type Kind uint8

// The kinds. None is of a value that is null, or cannot be read.
const (
	None Kind = iota
	Number
	Boolean
	Text
)

// Value is what a sensor reports under a name, or what is sent to it.
type Value struct {
	// Text is that of a text, or the sensor's own word for a boolean.
	Text   string
	Number float64
	Kind   Kind
}

// Bool is a boolean that the sensor calls word, or else true or false.
func Bool(b bool, word string) Value {
	if b {
		return Value{Kind: Boolean, Number: 1, Text: word}
	}
	return Value{Kind: Boolean, Text: word}
}

// Parse reads a number as JSON writes it, true or false. All else is a text.
func Parse(text string) Value {
	if text == "true" || text == "false" {
		return Bool(text == "true", "")
	}
	if n, err := strconv.ParseFloat(text, 64); err == nil && json.Valid([]byte(text)) {
		return Value{Kind: Number, Number: n}
	}
	return Value{Kind: Text, Text: text}
}

// String is the value as people type it.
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

// value is the last Value of a name.
type value struct {
	Value
	name, unit string
	history    history
	// reported is 0 where only a retained message had it.
	reported seconds
	// until is how long it holds, and 0 once it has ended. resets is when it turns false, or 0.
	until, resets seconds
	attendance
	battery Battery
	// drained tells that it is the charge of a battery that is low.
	drained bool
}

// omissions count the names that found no room. Names that share a bit count once.
type omissions [16]uint64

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

// addValue returns nil where there is no room. A name that has been unused for a day makes room.
func (s *Sensor) addValue(name string, isSeries, isBattery bool) *value {
	room, now := MaxValues, at(time.Now())
	if !isSeries {
		room = maxTexts
	} else if isBattery {
		room += maxBatteries
	}
	alike, stale := 0, -1
	for i := range s.values {
		if v := &s.values[i]; v.isSeries() == isSeries {
			alike++
			if now.since(v.reported) > unlearnt {
				stale = i
			}
		}
	}
	if full := alike >= room || len(s.values) >= MaxValues+maxTexts; !validName(name) || full && stale < 0 {
		if isSeries {
			s.omit(name)
		}
		return nil
	} else if full {
		s.values, s.omitted = slices.Delete(s.values, stale, stale+1), nil
	}
	grown := make([]value, 0, len(s.values)+1) // append would leave up to half of it unused for good
	s.values = append(append(grown, s.values...), value{name: strings.Clone(name)})
	return &s.values[len(s.values)-1]
}

// Meaning is what a dialect knows about a value.
type Meaning struct {
	Unit string
	// Expiry is how long the value holds by the sensor's own word, or 0.
	Expiry time.Duration
	// OffDelay is how long a boolean stays true, or 0 if the sensor reports its end.
	OffDelay time.Duration
	Battery  Battery
}

// Report takes a value, which is also the report of a setting of that name. One that is not live
// never becomes a series.
func (s *Sensor) Report(name string, v Value, live bool, m Meaning) {
	isSetting := s.ReportSetting(name, v, live)
	kept := s.value(name)
	if (v.Kind == Number || v.Kind == Text) && NamesSecret(name) {
		return
	}
	if kept == nil && v.Kind != None {
		kept = s.addValue(name, v.isSeries(), m.Battery != NoBattery)
	}
	if kept == nil || !live && kept.reported != 0 {
		return
	}
	if v.Text == kept.Text {
		v.Text = kept.Text // which is no part of a payload, and so does not keep one in memory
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
	now := at(time.Now())
	if kept.reported == 0 {
		kept.history.resume(s.usual, name, now)
		s.news(kind.Urgent)
	}
	if v.Kind == Number && !isSetting && kept.history.add(name, v.Number, before, now) {
		s.changed()
	}
	if m.OffDelay > 0 && v.Number != before { // or it could be reset before it is read
		s.news(kind.Urgent)
	}
	s.renew(kept, m, now)
	kept.noteBattery(m.Battery)
}

// Last is the value that was last reported under a name.
func (s *Sensor) Last(name string) Value {
	if v := s.value(name); v != nil {
		return v.Value
	}
	return Value{}
}

// Drop forgets the values that the sensor no longer has.
func (s *Sensor) Drop(which func(name string) bool) {
	s.values = slices.DeleteFunc(s.values, func(v value) bool { return which(v.name) })
}
