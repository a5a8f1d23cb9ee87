package rawconn

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
)

func TestPipeIsHalfClosed(t *testing.T) {
	a, b := net.Pipe()
	near, far := withHalfClose(a), withHalfClose(b)
	sent := bytes.Repeat([]byte("0123456"), maxChunk/2)
	var both sync.WaitGroup
	defer both.Wait()
	defer near.Close()
	both.Go(func() { // answers only after the end
		defer far.Close()
		if all, err := io.ReadAll(far); err == nil {
			_, _ = far.Write(all)
		}
	})
	_, empty := near.Write(nil)
	_, err := near.Write(sent)
	if err := errors.Join(empty, err, near.CloseWrite()); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(near); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes came back: %v", len(got), len(sent), err)
	}
	if _, err := near.Write([]byte("late")); err == nil {
		t.Error("wrote after the end")
	}
}

func TestHalfAChunkIsNoEnd(t *testing.T) {
	a, b := net.Pipe()
	go func() {
		defer b.Close()
		for _, c := range []byte("\x00\x00\x00\x05abc") {
			_, _ = b.Write([]byte{c})
		}
	}()
	if got, err := io.ReadAll(withHalfClose(a)); string(got) != "abc" || !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("%q, %v", got, err)
	}
}
