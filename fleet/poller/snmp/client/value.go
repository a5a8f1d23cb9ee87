package client

import (
	"math"
	"net"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/gosnmp/gosnmp"

	"warren/fleet/poller/kind"
)

// maxValue bounds the bytes that are kept of one value.
const maxValue = 1 << 10

// Value is what an agent has at one OID, if anything. Agents often give another type than
// their MIB says, so each method makes the best of every type.
type Value struct {
	bytes    string
	number   uint64
	form     form
	answered bool
}

type form uint8

const (
	absent form = iota
	octets
	signed
	unsigned
	float
)

func valueOf(pdu gosnmp.SnmpPDU) Value {
	out := Value{answered: true}
	switch v := pdu.Value.(type) {
	case []byte:
		out.form, out.bytes = octets, string(v[:min(len(v), maxValue)])
	case string: // an OID or an IP address
		out.form, out.bytes = octets, strings.Clone(v[:min(len(v), maxValue)])
	case int:
		out.form, out.number = signed, uint64(v)
	case uint:
		out.form, out.number = unsigned, uint64(v)
	case uint32:
		out.form, out.number = unsigned, uint64(v)
	case uint64:
		out.form, out.number = unsigned, v
	case float32:
		out.form, out.number = float, math.Float64bits(float64(v))
	case float64:
		out.form, out.number = float, math.Float64bits(v)
	}
	return out
}

// Exists tells whether the agent has the value.
func (v Value) Exists() bool { return v.form != absent }

// Bytes is an octet string as it came, or an OID.
func (v Value) Bytes() string { return v.bytes }

// Text is safe to show. It ends before the first NUL, and what is not UTF-8 is read as Latin-1.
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

// Number is finite. It also reads a text that is a number.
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

// Int is for enumerations, which begin at 1: it is 0 where there is no number.
func (v Value) Int() int {
	n, _ := v.Number()
	return int(max(min(n, math.MaxInt32), math.MinInt32))
}

// Count is a counter or a size. One that has overflowed a signed 32-bit integer is mended.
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

// MAC is written "00:11:22:aa:bb:cc", whether it came as six bytes or as text. It is empty for
// anything else, and for zeros.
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
