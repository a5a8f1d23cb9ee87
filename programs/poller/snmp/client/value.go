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

// maxValue bounds the bytes that are kept of one value.
const maxValue = 1 << 10

// Value is what an agent has at one OID, if anything. Agents often give another type than their MIB
// says, so each method converts from every type where it can.
type Value struct {
	bytes    string
	number   uint64 // the bits of a signed, unsigned or floating-point number, as form says
	form     form
	answered bool // the agent has replied for this OID, perhaps that it has no value
}

// form says how a Value is stored.
type form uint8

const (
	absent form = iota
	octets
	signed
	unsigned
	float
)

func valueOf(pdu gosnmp.SnmpPDU) Value {
	switch v := pdu.Value.(type) {
	case []byte:
		return Value{answered: true, form: octets, bytes: string(v[:min(len(v), maxValue)])}
	case string: // an OID or an IP address
		return Value{answered: true, form: octets, bytes: strings.Clone(v[:min(len(v), maxValue)])}
	case int:
		return Value{answered: true, form: signed, number: uint64(v)}
	case uint:
		return Value{answered: true, form: unsigned, number: uint64(v)}
	case uint32:
		return Value{answered: true, form: unsigned, number: uint64(v)}
	case uint64:
		return Value{answered: true, form: unsigned, number: v}
	case float32:
		return Value{answered: true, form: float, number: math.Float64bits(float64(v))}
	case float64:
		return Value{answered: true, form: float, number: math.Float64bits(v)}
	}
	return Value{answered: true}
}

// Exists reports whether the agent has the value.
func (v Value) Exists() bool { return v.form != absent }

// Bytes returns an octet string as it came, or the text of an OID or IP address.
func (v Value) Bytes() string { return v.bytes }

// Text returns the value as text that is safe to show. It skips leading NULs and ends before the
// next one. Bytes that are not UTF-8 are read as Latin-1.
func (v Value) Text() string {
	if v.form != octets {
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

// Number returns the value as a finite number, and whether it is one. It also parses text.
func (v Value) Number() (float64, bool) {
	switch v.form {
	case signed:
		return float64(int64(v.number)), true
	case unsigned:
		return float64(v.number), true
	case float:
		return finite(math.Float64frombits(v.number))
	case octets:
		return ParseNumber(v.Text())
	default:
		return 0, false
	}
}

// ParseNumber reads a finite number.
func ParseNumber(text string) (float64, bool) {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return 0, false
	}
	return finite(n)
}

func finite(n float64) (float64, bool) {
	if math.IsNaN(n) || math.IsInf(n, 0) {
		return 0, false
	}
	return n, true
}

// Int returns the value of an enumeration. Those begin at 1, so 0 stands for a value that is not a
// number.
func (v Value) Int() int {
	n, _ := v.Number()
	return int(max(min(n, math.MaxInt32), math.MinInt32))
}

// Count returns a counter or a size, and whether the value is one. It corrects a value that has
// overflowed a signed 32-bit integer.
func (v Value) Count() (uint64, bool) {
	switch n := int64(v.number); {
	case v.form == signed && n < 0:
		return uint64(uint32(n)), n >= math.MinInt32
	case v.form == signed, v.form == unsigned:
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
