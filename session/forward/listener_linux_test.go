package forward

import (
	"context"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
)

func TestAnswersLeaveFromTheAddressThatWasAsked(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	netnstest.Sh(t, "ip addr add 2001:db8::2/128 dev lo nodad")
	for _, c := range []struct{ bind, client, asked, answers string }{
		{AllAddresses, "127.0.0.1", "127.0.0.2", "127.0.0.2"},
		{"0.0.0.0", "127.0.0.1", "127.0.0.2", "127.0.0.2"},
		{AllAddresses, "::1", "2001:db8::2", "2001:db8::2"},
		{AllAddresses, "127.0.0.1", "127.255.255.255", "127.0.0.1"},
	} {
		l, err := Network{}.Listen(true, Address{Host: c.bind})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var serving sync.WaitGroup
		serving.Go(func() {
			l.Serve(ctx, func(flow io.ReadWriteCloser, _ netip.AddrPort) { _, _ = io.Copy(flow, flow) }, func() {})
		})
		client, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(c.client)})
		if err != nil {
			t.Fatal(err)
		}
		_ = client.SetDeadline(time.Now().Add(waittest.Patience))
		// One port of the client asks two addresses.
		for _, step := range [][2]string{{c.client, c.client}, {c.asked, c.answers}} {
			if _, err := client.WriteToUDPAddrPort([]byte("?"), netip.AddrPortFrom(netip.MustParseAddr(step[0]), l.Port())); err != nil {
				t.Fatal(err)
			}
			if _, from, err := client.ReadFromUDPAddrPort(make([]byte, 1)); err != nil || from.Addr().String() != step[1] {
				t.Errorf("on %s, %s was asked and %s answered: %v", c.bind, step[0], from, err)
			}
		}
		client.Close()
		stop()
		serving.Wait()
	}
}
