package shell

import (
	"bytes"
	"context"
	"strconv"
	"testing"
	"time"

	"warren/internal/testing/waittest"
	"warren/session"
)

// fakeLink is a stream with a fixed pace. It takes no output beyond the offset stallAt, if that is set.
type fakeLink struct {
	session.Stream

	pace    session.Pace
	stallAt uint64
}

func (l fakeLink) Pace() session.Pace { return l.pace }

func (l fakeLink) Send(ctx context.Context, message []byte) error {
	if f, _ := decodeFrame(message); f.kind == frameStdout && l.stallAt > 0 && f.offset >= l.stallAt {
		<-ctx.Done()
		return context.Cause(ctx)
	}
	return l.Stream.Send(ctx, message)
}

// awaitPause waits until the terminal's program has printed least bytes and may print no more. It
// returns how many it has printed.
func (d *holdingDevice) awaitPause(a *attachment, least uint64) uint64 {
	w := d.holding.get(a.at.GetTerminal()).bridge.sendWindows[Stdout]
	waittest.Until(d.t, "the program is paused", func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.sent >= least && w.freeBytes() <= 0
	})
	return w.totalSent()
}

func TestOutputDoesNotPileUpBeforeAThinLink(t *testing.T) {
	d := newHoldingDevice(t, limits{})
	d.link = &fakeLink{pace: session.Pace{Rate: 100e3, RoundTrip: 150 * time.Millisecond}, stallAt: 2 * Window}
	a := d.start("yes")
	d.running.Go(func() { _, _ = a.Run(t.Context()) })

	if waiting := d.awaitPause(a, d.link.stallAt) - d.link.stallAt; waiting > 4*minBatch {
		t.Errorf("%d bytes wait for a link of 100 kB/s", waiting)
	}
}

func TestAWideWindowIsReplayedWhole(t *testing.T) {
	const lines = 200_000
	d := newHoldingDevice(t, limits{})
	d.link = &fakeLink{pace: session.Pace{Rate: 1e6, RoundTrip: time.Hour}}
	first := d.start("seq " + strconv.Itoa(lines))

	// The client reads and acknowledges some output. What follows is lost on the way.
	for first.output.Len() < Window {
		if f := must(first.receiveFrame(t.Context())); f.kind == frameStdout {
			if err := first.deliverOutput(f); err != nil {
				t.Fatal(err)
			}
		}
	}
	for lost := 0; lost < 2*Window; {
		lost += len(must(first.receiveFrame(waittest.Context(t))).data)
	}
	first.cut()

	second := d.resume(first, first.at.GetGeneration(), uint64(first.output.Len()))
	must(second.Run(waittest.Context(t)))
	var want []byte
	for n := range int64(lines) {
		want = append(strconv.AppendInt(want, n+1, 10), "\r\n"...)
	}
	if got := append(first.output.Bytes(), second.output.Bytes()...); !bytes.Equal(got, want) {
		t.Errorf("%d of %d bytes arrived, or they differ", len(got), len(want))
	}
}
