package client

import (
	"math"
	"net"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/gosnmp/gosnmp"

	"warren/programs/poller/kind"
)

// maxValueBytes is the length to which a value is truncated.
const maxValueBytes = 1 << 10

// Value is an agent's value at one OID, and may be absent. Agents often give a different type from
// the one in their MIB, so each method converts from any type that it can.
type Value struct {
	bytes    string
	number   uint64 // the bits of a signed, unsigned or floating-point number, as form says
	form     form
	answered bool // the agent has replied for this OID, even if only to say that it has no value
}

// form says how a Value is stored.
type form uint8

const (
	formAbsent form = iota
	formOctets
	formSigned
	formUnsigned
	formFloat
)

func newValue(pdu gosnmp.SnmpPDU) Value {
	switch v := pdu.Value.(type) {
	case []byte:
		return Value{answered: true, form: formOctets, bytes: string(v[:min(len(v), maxValueBytes)])}
	case string: // an OID or an IP address
		return Value{answered: true, form: formOctets, bytes: strings.Clone(v[:min(len(v), maxValueBytes)])}
	case int:
		return Value{answered: true, form: formSigned, number: uint64(v)}
	case uint:
		return Value{answered: true, form: formUnsigned, number: uint64(v)}
	case uint32:
		return Value{answered: true, form: formUnsigned, number: uint64(v)}
	case uint64:
		return Value{answered: true, form: formUnsigned, number: v}
	case float32:
		return Value{answered: true, form: formFloat, number: math.Float64bits(float64(v))}
	case float64:
		return Value{answered: true, form: formFloat, number: math.Float64bits(v)}
	}
	return Value{answered: true}
}

// Exists reports whether the agent has the value.
func (v Value) Exists() bool { return v.form != formAbsent }

// Bytes returns an octet string unchanged, or the text of an OID or IP address.
func (v Value) Bytes() string { return v.bytes }

// Text returns the value as text that is safe to show. It skips leading NUL bytes and stops at the
// next NUL. Text that is not valid UTF-8 is read as Latin-1.
func (v Value) Text() string {
	if v.form != formOctets {
		if n, ok := v.Number(); ok {
			return strconv.FormatFloat(n, 'f', -1, 64)
		}
		return ""
	}

	s, _, _ := strings.Cut(strings.TrimLeft(v.bytes, "\x00"), "\x00")
	if !utf8.ValidString(s) {
		runes := make([]rune, len(s))
		for i := range runes {
			runes[i] = rune(s[i])
		}
		s = string(runes)
	}
	return kind.Text(s)
}

// Number returns the value as a finite number, and reports whether the value is such a number. It
// also parses numbers that have come as text.
func (v Value) Number() (float64, bool) {
	switch v.form {
	case formSigned:
		return float64(int64(v.number)), true
	case formUnsigned:
		return float64(v.number), true
	case formFloat:
		return checkFinite(math.Float64frombits(v.number))
	case formOctets:
		return ParseNumber(v.Text())
	default:
		return 0, false
	}
}

// ParseNumber parses text, and reports whether it is a finite number.
func ParseNumber(text string) (float64, bool) {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return 0, false
	}
	return checkFinite(n)
}

func checkFinite(n float64) (float64, bool) {
	if math.IsNaN(n) || math.IsInf(n, 0) {
		return 0, false
	}
	return n, true
}

// Int returns the value as an integer, or 0 if it is not a number. It is meant for enumerations,
// whose values begin at 1.
func (v Value) Int() int {
	n, _ := v.Number()
	return int(max(min(n, math.MaxInt32), math.MinInt32))
}

// Count returns the value as a counter or a size, and reports whether the value is such a count. It
// corrects a value that has overflowed a signed 32-bit integer.
func (v Value) Count() (uint64, bool) {
	switch n := int64(v.number); {
	case v.form == formSigned && n < 0:
		return uint64(uint32(n)), n >= math.MinInt32
	case v.form == formSigned, v.form == formUnsigned:
		return v.number, true
	}
	n, err := strconv.ParseUint(v.Text(), 10, 64)
	return n, err == nil
}

// MAC returns a MAC address in the form "00:11:22:aa:bb:cc", whether it came as six bytes or as
// text. It returns "" for anything else, and for an address of zeros.
func (v Value) MAC() string {
	mac := net.HardwareAddr(v.bytes)
	if len(mac) != 6 {
		mac, _ = net.ParseMAC(strings.ReplaceAll(v.Text(), " ", ":"))
	}
	if len(mac) != 6 || [6]byte(mac) == [6]byte{} {
		return ""
	}
	return mac.String()
}
