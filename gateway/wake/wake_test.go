package wake

import (
	"context"
	"io"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestBroadcastAddresses(t *testing.T) {
	for subnet, want := range map[string]string{"192.0.2.5/24": "192.0.2.255", "192.0.2.70/26": "192.0.2.127", "2001:db8::5/64": "ff02::1%lan0"} {
		if got := broadcastAddress(netip.MustParsePrefix(subnet), "lan0"); got.String() != want {
			t.Errorf("%s: %s", subnet, got)
		}
	}
}

func TestNeighboursOutlastTheTableAndARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := netip.MustParseAddr("192.0.2.1")
		stranger := netip.MustParseAddr("192.0.2.2")
		mac := [6]byte{2, 1}
		var reads, writes atomic.Int32
		saved := make(chan []byte, 1000)
		fakeTable := func() macTable {
			if reads.Add(1) == 3 { // the host is on for a moment
				return macTable{host: mac, stranger: mac}
			}
			return nil
		}
		n := NewNeighbours([]byte("damaged"), func(data []byte) error {
			if writes.Add(1) == 1 {
				return io.ErrShortWrite
			}
			saved <- data
			return nil
		})
		n.readSystemTable = fakeTable
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = n.Run(ctx) }()
		time.Sleep(time.Hour)
		if reads.Load() > 0 {
			t.Fatal("the table was read without hosts")
		}
		n.Apply([]netip.Addr{host})
		time.Sleep(time.Hour)
		if len(saved) != 1 {
			t.Fatalf("saved %d times", len(saved))
		}
		restarted := NewNeighbours(<-saved, nil)
		restarted.readSystemTable = fakeTable
		restarted.Apply([]netip.Addr{host, stranger})
		if restarted.MAC(host) != mac || restarted.MAC(stranger) == mac {
			t.Errorf("remembered %v", restarted.known)
		}
	})
}
