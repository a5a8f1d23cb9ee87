package clients

import (
	"testing"
	"testing/synctest"
	"time"
)

// fill enters as many new buffers as a window holds.
func fill(w *window) (buffers [][]byte) {
	for range windowSize {
		buffers = append(buffers, make([]byte, 1))
		w.enter(buffers[len(buffers)-1])
	}
	return buffers
}

func TestFullWindowWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, extra := newWindow(), [][]byte{{1}, {2}, {3}}
		enters := func(what string, buffer []byte, want time.Duration) {
			t.Helper()
			began := time.Now()
			w.enter(buffer)
			if time.Since(began) != want {
				t.Errorf("%s: entered after %s, want %s", what, time.Since(began), want)
			}
		}
		stale, inside := fill(w), fill(w)
		enters("a buffer that was dropped and is used again", inside[0], 0)

		time.AfterFunc(stallTime/4, func() { w.leave(stale[0], func() {}) })
		time.AfterFunc(stallTime/2, func() { w.leave(inside[0], func() {}) })
		enters("after one has left", extra[0], stallTime/2)

		const slow = 100*stallTime + stallTime/2
		go w.leave(inside[1], func() { time.Sleep(slow) })
		enters("while one is slow to leave", extra[1], slow)
		enters("after all were dropped", extra[2], stallTime)
	})
}
