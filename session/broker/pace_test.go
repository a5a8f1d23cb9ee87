package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"warren/internal/testing/linktest"
)

// These tests run real SCTP over modelled links, in virtual time. The losses follow from fixed
// seeds. The order of goroutines does not, so the bounds leave room.

const (
	ms      = time.Millisecond
	endless = 1 << 30
)

func onLink(t *testing.T, link linktest.Link, seed uint64, test func(*testing.T, shapedPair)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, newShapedPair(t, link, seed)) })
}

// Each print is 1.9 s of its link. SCTP's own congestion control takes 30 s on the bad link.
func TestAPrintFollowsTheLink(t *testing.T) {
	for name, test := range map[string]struct {
		link  linktest.Link
		limit time.Duration
	}{
		"bad":           {linktest.Bad(), 3500 * ms},
		"lossless":      {linktest.Link{RoundTrip: 150 * ms, Mbit: 10}, 2700 * ms},
		"thin":          {linktest.Link{RoundTrip: 150 * ms, Mbit: 1}, 2400 * ms},
		"far":           {linktest.Link{RoundTrip: 600 * ms, Mbit: 4, Loss: 0.02}, 8000 * ms},
		"near":          {linktest.Link{RoundTrip: 20 * ms, Mbit: 4, Loss: 0.01}, 2400 * ms},
		"bursts":        {linktest.Link{RoundTrip: 150 * ms, Mbit: 4, Loss: 0.005, LossBurst: 20 * ms}, 4500 * ms},
		"reordering":    {linktest.Link{RoundTrip: 150 * ms, Mbit: 4, Reorder: 0.05}, 7000 * ms},
		"jitter":        {linktest.Link{RoundTrip: 100 * ms, Mbit: 4, Loss: 0.01, Jitter: 50 * ms}, 4500 * ms},
		"shallow queue": {linktest.Link{RoundTrip: 150 * ms, Mbit: 4, Queue: 20 * ms}, 5000 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			var times []time.Duration
			for seed := range uint64(5) {
				onLink(t, test.link, seed, func(t *testing.T, p shapedPair) {
					times = append(times, p.openPrinter(t).timePrint(int(test.link.Mbit*200_000)))
				})
			}
			if quantile(times, 0.5) > test.limit {
				t.Errorf("the prints took %v, want a median within %s", times, test.limit)
			}
		})
	}
}

func TestAFloodLeavesADeepQueueShortWhileTheRateChanges(t *testing.T) {
	link := linktest.Link{RoundTrip: 150 * ms, Mbit: 5, Queue: 2 * time.Second}
	onLink(t, link, 1, func(t *testing.T, p shapedPair) {
		out := p.openPrinter(t)
		out.request(endless)

		for _, link.Mbit = range []float64{5, 0.5, 5} {
			p.changeLink(link)
			out.readFor(8*time.Second, link)
			share, age := out.readFor(5*time.Second, link)
			if waited := age - link.RoundTrip/2; share < 0.8 || waited > 200*ms {
				t.Errorf("at %g Mbit/s the flood uses %.2f of the link, and messages wait %s", link.Mbit, share, waited)
			}
		}
	})
}

func TestAFloodRegainsItsRateAfterAnOutage(t *testing.T) {
	const outage = 3 * time.Second
	link := linktest.Link{RoundTrip: 50 * ms, Mbit: 10}
	onLink(t, link, 1, func(t *testing.T, p shapedPair) {
		out := p.openPrinter(t)
		out.request(endless)
		out.readFor(6*time.Second, link)

		dead := link
		dead.Loss = 1
		p.changeLink(dead)
		time.AfterFunc(outage, func() { p.changeLink(link) })
		out.readFor(outage, link) // ends with the first message after the outage

		if share, _ := out.readFor(2*time.Second, link); share < 0.6 {
			t.Errorf("in the next two seconds the flood uses %.2f of the link", share)
		}
	})
}

// The shares are parts of what the download gets alone on the same link.
func TestADownloadKeepsItsShareBesideAFlood(t *testing.T) {
	for name, test := range map[string]struct {
		link  linktest.Link
		share float64
	}{
		"lossless":      {linktest.Link{RoundTrip: 150 * ms, Mbit: 2}, 1.0 / 3},
		"shallow queue": {linktest.Link{RoundTrip: 150 * ms, Mbit: 4, Queue: 15 * ms}, 1.0 / 4},
		"far":           {linktest.Link{RoundTrip: 600 * ms, Mbit: 2}, 1.0 / 3},
		"reordering":    {linktest.Link{RoundTrip: 150 * ms, Mbit: 2, Reorder: 0.01}, 1.0 / 3},
	} {
		t.Run(name, func(t *testing.T) {
			const length = 30 * time.Second
			const seeds = 2
			var alone, beside float64

			for seed := range uint64(seeds) {
				onLink(t, test.link, seed, func(t *testing.T, p shapedPair) {
					alone += p.downloadDuring(t, test.link, func() { time.Sleep(length) })

					out := p.openPrinter(t)
					out.request(endless)
					out.readFor(3*time.Second, test.link)
					beside += p.downloadDuring(t, test.link, func() {
						if ours, _ := out.readFor(length, test.link); ours < 0.1 {
							t.Errorf("the flood has %.2f of the link", ours)
						}
					})
				})
			}

			t.Logf("the download keeps %.2f", beside/alone)
			if beside < test.share*alone {
				t.Errorf("want a share of %.2f", test.share)
			}
		})
	}
}

func TestRandomLossOnAThinLinkIsNoOverflow(t *testing.T) {
	link := linktest.Link{RoundTrip: 150 * ms, Mbit: 1, Loss: 0.02}
	onLink(t, link, 0, func(t *testing.T, p shapedPair) {
		out := p.openPrinter(t)
		out.request(endless)
		if share, _ := out.readFor(30*time.Second, link); share < 0.75 {
			t.Errorf("the flood uses %.2f of the link", share)
		}
	})
}

func TestALostKeyCostsNoRoundTrip(t *testing.T) {
	link := linktest.Bad()
	onLink(t, link, 1, func(t *testing.T, p shapedPair) {
		out := p.openPrinter(t)
		var echoes []time.Duration
		for i := range 500 {
			time.Sleep(time.Duration(i%7) * 60 * ms)
			echoes = append(echoes, out.timePrint(1))
		}

		if p99 := quantile(echoes, 0.99); p99 > link.RoundTrip+60*ms || p.down.dropped.Load() == 0 {
			t.Errorf("the echo takes %s at p99, with %d packets lost", p99, p.down.dropped.Load())
		}
	})
}

func TestALostTailCostsLessThanTwoRoundTrips(t *testing.T) {
	link := linktest.Link{RoundTrip: 150 * ms, Mbit: 10}
	onLink(t, link, 1, func(t *testing.T, p shapedPair) {
		out := p.openPrinter(t)
		out.timePrint(10_000)
		time.Sleep(time.Second)

		dead := link
		dead.Loss = 1
		p.down.Change(dead)
		time.AfterFunc(link.RoundTrip/2+20*ms, func() { p.down.Change(link) })
		if took := out.timePrint(2000); took < 2*link.RoundTrip || took > 3*link.RoundTrip {
			t.Errorf("a print whose packets were all lost took %s", took)
		}
	})
}

func TestAnIdleSessionSendsOnlyKeepalives(t *testing.T) {
	onLink(t, linktest.Link{RoundTrip: 150 * ms, Mbit: 10}, 1, func(t *testing.T, p shapedPair) {
		p.openPrinter(t).timePrint(100_000)
		time.Sleep(5 * time.Second)

		before := p.up.packets.Load() + p.down.packets.Load()
		time.Sleep(time.Minute)
		// Each side sends a request every two seconds, and answers the other's.
		if sent := p.up.packets.Load() + p.down.packets.Load() - before; sent > 4*30 {
			t.Errorf("%d packets in an idle minute", sent)
		}
	})
}

// The hello and the offer do not cross the link here.
func TestTheHandshakeSurvivesLossWithoutWaiting(t *testing.T) {
	link := linktest.Bad()
	onLink(t, link, 1, func(t *testing.T, p shapedPair) {
		var times []time.Duration
		// Of fewer handshakes, a tenth can lose two packets by chance.
		for range 200 {
			began := time.Now()
			c := dial(t, p.Pair, "echo")
			times = append(times, time.Since(began))
			c.Close()
		}

		if quantile(times, 0.9) > 5*link.RoundTrip {
			t.Errorf("the handshakes took %v", times)
		}
	})
}

// Between two bursts only the repairs of the first are acknowledged: late, and at a low rate.
func TestPausesInTheOutputAreNoSlowLink(t *testing.T) {
	const burst = 100_000
	var delays []time.Duration
	for seed := range uint64(3) {
		onLink(t, linktest.Link{RoundTrip: 600 * ms, Mbit: 10, Loss: 0.03}, seed, func(t *testing.T, p shapedPair) {
			out := p.openPrinter(t)
			out.timePrint(10 * burst)

			const bursts = 15
			for range bursts {
				out.request(burst)
				time.Sleep(450 * ms)
			}
			began := time.Now()
			for left := bursts * burst; left > 0; {
				n, _ := out.receive()
				left -= n
			}
			delays = append(delays, time.Since(began))
		})
	}

	if quantile(delays, 0.5) > 1500*ms {
		t.Errorf("output at a fifth of the link's rate ended %v late", delays)
	}
}

func TestAFloodRecoversOnALongerAndLossyRoute(t *testing.T) {
	var times []time.Duration
	for seed := range uint64(3) {
		onLink(t, linktest.Link{RoundTrip: 20 * ms, Mbit: 4}, seed, func(t *testing.T, p shapedPair) {
			out := p.openPrinter(t)
			out.timePrint(500_000)

			p.changeLink(linktest.Link{RoundTrip: 150 * ms, Mbit: 4, Loss: 0.02})
			out.timePrint(3_000_000)
			times = append(times, out.timePrint(800_000))
		})
	}

	if quantile(times, 0.5) > 5*time.Second {
		t.Errorf("prints of 1.9 s of the link took %v", times)
	}
}
