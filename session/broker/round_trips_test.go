package broker_test

import (
	"context"
	"crypto/ed25519"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/linktest"
	"warren/session/broker"
)

// distantSignal delays the hello and the offer by a round trip each.
type distantSignal struct {
	broker.Signal

	roundTrip   time.Duration
	answerDelay time.Duration // in addition
}

func (s distantSignal) Hello(ctx context.Context, r *warrenv1.HelloRequest) (*warrenv1.HelloResponse, error) {
	time.Sleep(s.roundTrip)
	return s.Signal.Hello(ctx, r)
}

func (s distantSignal) Open(ctx context.Context, r *warrenv1.OpenRequest) (*warrenv1.OpenResponse, error) {
	time.Sleep(s.roundTrip / 2)
	response, err := s.Signal.Open(ctx, r)
	time.Sleep(s.roundTrip/2 + s.answerDelay)
	return response, err
}

func (p shapedPair) sendHello(t *testing.T) *broker.EarlyHello {
	t.Helper()
	hello, err := p.TechnicianHub.SendHello(p.DeviceHub.Address(), p.TechnicianKey.Public().(ed25519.PublicKey))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(hello.Close)
	return hello
}

// The count ends when the channel arrives, which the device's first message can accompany.
func TestRoundTripsToOpenASession(t *testing.T) {
	link := linktest.Link{RoundTrip: 150 * ms, Mbit: 100}
	dead := link
	dead.Loss = 1

	for name, test := range map[string]struct {
		signal distantSignal
		outage time.Duration // of the datagrams, from the start
		want   int
	}{
		"current":         {want: 5},
		"hello lost once": {outage: 5 * ms, want: 5},
		"hello lost":      {outage: 100 * ms, want: 6},
		"answer late":     {signal: distantSignal{answerDelay: 2 * link.RoundTrip}, want: 7},
	} {
		t.Run(name, func(t *testing.T) {
			onLink(t, link, 1, func(t *testing.T, p shapedPair) {
				if test.outage > 0 {
					p.up.Change(dead)
					time.AfterFunc(test.outage, func() { p.up.Change(link) })
				}
				signal := test.signal
				signal.Signal = p.Pair
				signal.roundTrip = link.RoundTrip

				began := time.Now()
				cfg := p.Config("echo", "guest", nil)
				cfg.Signal = signal
				cfg.Hello = p.sendHello(t)
				time.Sleep(link.RoundTrip) // the ping and TCP
				c, err := broker.Dial(t.Context(), cfg)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()

				if took := time.Since(began); took.Round(link.RoundTrip) != time.Duration(test.want)*link.RoundTrip {
					t.Errorf("opened in %s, want %d round trips of %s", took, test.want, link.RoundTrip)
				}
			})
		})
	}
}

func TestEarlyHellosEvictNoNonce(t *testing.T) {
	link := linktest.Link{RoundTrip: 150 * ms, Mbit: 100}
	onLink(t, link, 1, func(t *testing.T, p shapedPair) {
		cfg := p.Config("echo", "guest", nil)
		cfg.Hello = p.sendHello(t)
		for range 200 {
			time.Sleep(ms)
			p.sendHello(t).Close()
		}
		time.Sleep(link.RoundTrip)

		c, err := broker.Dial(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
	})
}
