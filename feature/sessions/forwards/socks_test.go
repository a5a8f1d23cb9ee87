package forwards

import (
	"bytes"
	"io"
	"testing"
)

const greeting = "\x05\x02\x02\x00"

func TestSOCKSReplies(t *testing.T) {
	w := newWorld(t)
	open := server(t, echo)
	closed := closedPort(t)
	denied := server(t, echo)
	w.grant(only(open), only(closed))
	f := w.hold(SOCKS, "0")
	ask := func(command, address string, port int) string {
		return greeting + "\x05" + command + "\x00" + address + string([]byte{byte(port >> 8), byte(port)})
	}
	reply := func(code string) string { return "\x05\x00\x05" + code + "\x00\x01\x00\x00\x00\x00\x00\x00" }
	const ipv4, ipv6 = "\x01\x7f\x00\x00\x01", "\x04\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xff\xff\x7f\x00\x00\x01"
	for name, c := range map[string][2]string{
		"IPv4, early data": {ask("\x01", ipv4, open) + "hi", reply("\x00") + "hi"},
		"IPv6":             {ask("\x01", ipv6, open), reply("\x00")},
		"name":             {ask("\x01", "\x03\x09localhost", open), reply("\x00")},
		"policy":           {ask("\x01", ipv4, denied), reply("\x02")},
		"no such name":     {ask("\x01", "\x03\x04a..b", open), reply("\x04")}, // fails without a query
		"not a name":       {ask("\x01", "\x03\x02\x1b\n", open), reply("\x01")},
		"refused":          {ask("\x01", ipv4, closed), reply("\x05")},
		"BIND":             {ask("\x02", ipv4, open), reply("\x07")},
		"address type":     {greeting + "\x05\x01\x00\x09", reply("\x08")},
		"password only":    {"\x05\x01\x02", "\x05\xff"},
	} {
		t.Run(name, func(t *testing.T) { exchange(t, dial(t, "tcp", f.GetPort()), c[0], c[1]) })
	}
}

// FuzzSOCKS: a handshake reads all that it needs and nothing more.
func FuzzSOCKS(f *testing.F) {
	for _, seed := range []string{greeting + "\x05\x01\x00\x03\x02db\x00\x50GET", greeting + "\x05\x01\x00\x04\x00", "\x04\x01", ""} {
		f.Add([]byte(seed))
	}
	handshake := func(input []byte) (used int, err error) {
		r := bytes.NewReader(input)
		_, err = socksHandshake(struct {
			io.Reader
			io.Writer
		}{r, io.Discard})
		return len(input) - r.Len(), err
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		if used, err := handshake(input); err == nil {
			if _, err := handshake(input[:used-1]); err == nil {
				t.Errorf("it read %d bytes, and needs fewer", used)
			}
		}
	})
}
