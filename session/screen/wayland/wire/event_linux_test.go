package wire

import (
	"encoding/binary"
	"testing"
)

// The whole package runs against Debian's compositors in the tests of package wayland.

func FuzzEvent(f *testing.F) {
	f.Add("wl_output", int32(-7), []byte{255, 255, 255, 255, 'a'})
	f.Fuzz(func(t *testing.T, text string, number int32, rest []byte) {
		body := append(binary.NativeEndian.AppendUint32(nil, uint32(len(text)+1)), text...)
		body = append(body, make([]byte, 4-len(text)%4)...)
		e := &Event{body: append(binary.NativeEndian.AppendUint32(body, uint32(number)), rest...)}
		if e.Text() != text || e.Int() != int(number) || e.err != nil {
			t.Errorf("%q and %d do not come back: %v", text, number, e.err)
		}
		for range len(rest) + 1 {
			e.Text()
		}
		if e.err == nil {
			t.Error("more arguments were read than there are bytes")
		}
	})
}
