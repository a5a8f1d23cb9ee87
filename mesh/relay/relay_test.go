package relay

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"testing"

	"tailscale.com/types/key"
	"tailscale.com/types/views"
)

// TestRelayHoldsSoManyPairs leaves the rate out: it bounds how fast, not how
// many. So it does the library's clock: half a minute is short on a busy machine.
func TestRelayHoldsSoManyPairs(t *testing.T) {
	r := openFreeRelay(t)
	r.server.SetStaticAddrPorts(views.SliceOf([]netip.AddrPort{netip.AddrPortFrom(netip.IPv6Loopback(), r.cfg.Relay())}))
	if way, err := r.allocatePair([32]byte{255}, key.NewDisco().Public(), key.NewDisco().Public()); err != nil || !r.sessionVNIs()[way.VNI] {
		t.Fatalf("pair %d is not among those served: %v", way.VNI, err)
	}
	clear(r.pairs)
	gone := map[uint32]bool{}
	r.liveVNIs = func() map[uint32]bool {
		live := map[uint32]bool{}
		for _, h := range r.pairs {
			live[h.vni] = !gone[h.vni]
		}
		return live
	}
	r.requests.Interval = 0
	ask := func(from byte, a, b key.DiscoPublic) error {
		_, err := r.allocatePair([32]byte{from}, a, b)
		return err
	}
	// Most of a member's pairs are made without asking, which is quicker.
	fill := func(from byte, made int) (got int, first key.DiscoPublic) {
		self := key.NewDisco().Public()
		for got < made {
			other := key.NewDisco().Public()
			way, err := r.server.AllocateEndpoint(self, other)
			if err != nil {
				t.Fatal(err)
			}
			r.pairs[key.NewSortedPairOfDiscoPublic(self, other)] = allocation{way.VNI, [32]byte{from}}
			got++
			first = other
		}
		for range maxPairsPerMember + 10 - made {
			other := key.NewDisco().Public()
			if ask(from, self, other) == nil {
				got++
				first = other
			}
		}
		if err := ask(from, self, first); got == maxPairsPerMember && err != nil {
			t.Errorf("a pair that is there already: %v", err)
		}
		return got, first
	}
	for from := range byte(maxPairs / maxPairsPerMember) {
		if got, _ := fill(from, maxPairsPerMember-2); got != maxPairsPerMember {
			t.Fatalf("member %d got %d pairs, want %d", from, got, maxPairsPerMember)
		}
	}
	if got, _ := fill(200, 0); got != 0 {
		t.Errorf("%d pairs beyond all", got)
	}
	// What the library has let go makes room.
	for _, h := range r.pairs {
		gone[h.vni] = true
		break
	}
	if err := ask(201, key.NewDisco().Public(), key.NewDisco().Public()); err != nil {
		t.Errorf("no room where a pair has ended: %v", err)
	}
}

func openFreeRelay(t *testing.T) *packetRelay {
	t.Helper()
	for range 50 {
		c, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		port := c.LocalAddr().(*net.UDPAddr).AddrPort().Port()
		c.Close()
		cfg := Config{Port: port - 3, Loopback: true, Log: slog.New(slog.DiscardHandler)}
		r, err := openPacketRelay(cfg)
		if errors.Is(err, ErrPortTaken) {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(r.close)
		return r
	}
	t.Fatal("no port is free")
	return nil
}
