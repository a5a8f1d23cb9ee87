package broker_test

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"warren/internal/testing/linktest"
	"warren/session"
	"warren/session/sessiontest"
)

const (
	// tunnelHeaders is what the overlay and WireGuard add to a packet of a gate.
	tunnelHeaders = 108
	// payloadShare is the part of a link's rate that is left for the bytes of long messages.
	payloadShare = 0.855
)

// delayLine carries the packets of one direction through a shaper.
type delayLine struct {
	*linktest.Shaper

	packets, dropped atomic.Int64
}

// carry calls arrive when a packet of this size has crossed the link, if it does.
func (l *delayLine) carry(size int, arrive func()) {
	number := l.packets.Add(1)
	arrival, ok := l.Admit(time.Now(), size+tunnelHeaders)
	if !ok {
		l.dropped.Add(1)
		return
	}
	// Timers of the same instant fire in any order, so each packet is a nanosecond later.
	time.AfterFunc(time.Until(arrival)+time.Duration(number), arrive)
}

// shapedPair is a technician and a device with a link between them, in virtual time.
type shapedPair struct {
	*sessiontest.Pair

	up, down *delayLine // down leads to the technician
}

func newShapedPair(t *testing.T, link linktest.Link, seed uint64) shapedPair {
	t.Helper()
	pair, gates := gated(t, 0, echo{}, printer{})
	p := shapedPair{
		Pair: pair,
		up:   &delayLine{Shaper: linktest.NewShaper(link, 2*seed)},
		down: &delayLine{Shaper: linktest.NewShaper(link, 2*seed+1)},
	}
	gates[0].line.Store(p.up)
	gates[1].line.Store(p.down)
	return p
}

func (p shapedPair) changeLink(link linktest.Link) {
	p.up.Change(link)
	p.down.Change(link)
}

// printer is a kind that sends as many bytes as each message asks for. Like a terminal, it cuts its
// messages to the pace. Each begins with the time at which it was sent.
type printer struct{}

func (printer) Verb() string { return "printer" }

func (printer) Serve(ctx context.Context, s session.Stream, _ session.Request) error {
	buffer := make([]byte, session.MaxMessage)
	for {
		request, err := s.Receive(ctx)
		if err != nil {
			return err
		}

		for left := int(binary.BigEndian.Uint32(request)); left > 0; {
			size := min(max(s.(session.Paced).Pace().BytesIn(20*time.Millisecond), 2<<10), len(buffer), max(left, 8))
			binary.BigEndian.PutUint64(buffer, uint64(time.Now().UnixNano()))
			if err := s.Send(ctx, buffer[:size]); err != nil {
				return err
			}
			left -= size
		}
	}
}

// printout is the technician's side of a printer.
type printout struct {
	t      *testing.T
	stream session.Stream
}

func (p shapedPair) openPrinter(t *testing.T) printout {
	t.Helper()
	out := printout{t, dial(t, p.Pair, "printer").Stream()}
	time.Sleep(2 * time.Second)
	return out
}

func (p printout) request(size int) {
	if err := p.stream.Send(p.t.Context(), binary.BigEndian.AppendUint32(nil, uint32(size))); err != nil {
		p.t.Fatal(err)
	}
}

func (p printout) receive() (size int, age time.Duration) {
	message, err := p.stream.Receive(p.t.Context())
	if err != nil {
		p.t.Fatal(err)
	}
	return len(message), time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(message))))
}

// timePrint returns how long size bytes take from their request.
func (p printout) timePrint(size int) time.Duration {
	began := time.Now()
	p.request(size)
	for size > 0 {
		n, _ := p.receive()
		size -= n
	}
	return time.Since(began)
}

// readFor reads a flood. It returns the share of the link that the flood used, and the median age
// of its messages.
func (p printout) readFor(d time.Duration, link linktest.Link) (share float64, age time.Duration) {
	began := time.Now()
	total := 0
	var ages []time.Duration
	for time.Since(began) < d {
		n, age := p.receive()
		total += n
		ages = append(ages, age)
	}
	return shareOf(link, total, time.Since(began)) / payloadShare, quantile(ages, 0.5)
}

func shareOf(link linktest.Link, size int, took time.Duration) float64 {
	return float64(size) * 8 / took.Seconds() / (link.Mbit * 1e6)
}

func quantile(values []time.Duration, q float64) time.Duration {
	slices.Sort(values)
	return values[int(q*float64(len(values)-1))]
}

// downloadDuring runs a download until wait returns, and returns its share of the link.
func (p shapedPair) downloadDuring(t *testing.T, link linktest.Link, wait func()) float64 {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()

	began := time.Now()
	download := &fakeCubic{shaper: p.down.Shaper, roundTrip: link.RoundTrip, window: 10}
	download.fillWindow(ctx)
	wait()
	return shareOf(link, int(download.delivered.Load()), time.Since(began))
}

// fakeCubic is a model of a TCP download with CUBIC (RFC 9438). The lab measures real ones.
type fakeCubic struct {
	shaper    *linktest.Shaper
	roundTrip time.Duration
	delivered atomic.Int64 // bytes

	mu                   sync.Mutex
	inFlight             float64 // packets
	window, windowAtLoss float64
	lossAt               time.Time
}

func (c *fakeCubic) fillWindow(ctx context.Context) {
	const packetSize = 1500
	c.mu.Lock()
	defer c.mu.Unlock()

	for ; c.inFlight < c.window && ctx.Err() == nil; c.inFlight++ {
		sentAt := time.Now()
		arrival, arrives := c.shaper.Admit(sentAt, packetSize)
		noticedAfter := c.roundTrip * 3 / 2
		if arrives {
			c.delivered.Add(packetSize)
			noticedAfter = time.Until(arrival) + c.roundTrip/2
		}
		time.AfterFunc(noticedAfter, func() {
			c.adjustWindow(sentAt, arrives)
			c.fillWindow(ctx)
		})
	}
}

func (c *fakeCubic) adjustWindow(sentAt time.Time, arrived bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inFlight--

	switch {
	case sentAt.Before(c.lossAt):
	case !arrived:
		c.lossAt = time.Now()
		c.windowAtLoss = c.window
		c.window = max(0.7*c.window, 2)
	case c.lossAt.IsZero():
		c.window++
	default:
		x := time.Since(c.lossAt).Seconds() - math.Cbrt(c.windowAtLoss*0.3/0.4)
		c.window += max(c.windowAtLoss+0.4*x*x*x-c.window, 0.53) / c.window
	}
}
