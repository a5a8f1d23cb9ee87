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
		w.acquireSlot(buffers[len(buffers)-1])
	}
	return buffers
}

func TestFullWindowWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, extra := newWindow(), [][]byte{{1}, {2}, {3}}
		enters := func(what string, buffer []byte, want time.Duration) {
			t.Helper()
			began := time.Now()
			w.acquireSlot(buffer)
			if time.Since(began) != want {
				t.Errorf("%s: entered after %s, want %s", what, time.Since(began), want)
			}
		}
		stale, inside := fill(w), fill(w)
		enters("a buffer that was dropped and is used again", inside[0], 0)

		time.AfterFunc(stallTimeout/4, func() { w.releaseAfter(stale[0], func() {}) })
		time.AfterFunc(stallTimeout/2, func() { w.releaseAfter(inside[0], func() {}) })
		enters("after one has left", extra[0], stallTimeout/2)

		const slow = 100*stallTimeout + stallTimeout/2
		go w.releaseAfter(inside[1], func() { time.Sleep(slow) })
		enters("while one is slow to leave", extra[1], slow)
		enters("after all were dropped", extra[2], stallTimeout)
	})
}
