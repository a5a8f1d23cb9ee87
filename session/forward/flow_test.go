package forward

import (
	"bytes"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestIdleFlowEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		socket, peer := net.Pipe()
		began := time.Now()
		time.AfterFunc(time.Minute, func() { _, _ = peer.Write([]byte("hi")) })
		got, _ := io.ReadAll(connectedFlow(socket))
		if lasted := time.Since(began); string(got) != "\x00\x02hi" || lasted != time.Minute+flowIdle {
			t.Errorf("read %q in %v", got, lasted)
		}
	})
}

// FuzzFrames: however a stream is cut, its whole frames come out as they went in.
func FuzzFrames(f *testing.F) {
	f.Add([]byte("\x00\x02hi\x00\x00\x00\x01x\xff\xffcut"), uint8(0))
	f.Add([]byte("\x00\x02hi\x00\x01x"), uint8(4))
	f.Fuzz(func(t *testing.T, stream []byte, size uint8) {
		var framed []byte
		w := newFlow(nil, func(d []byte) { framed = append(append(framed, byte(len(d)>>8), byte(len(d))), d...) }, func() {})
		defer w.Close()
		for piece := range slices.Chunk(stream, int(size)+1) {
			_, _ = w.Write(piece)
		}
		rest, ok := bytes.CutPrefix(stream, framed)
		if !ok || len(rest) >= 2 && len(rest)-2 >= int(rest[0])<<8|int(rest[1]) {
			t.Errorf("%q gave %q", stream, framed)
		}
	})
}
