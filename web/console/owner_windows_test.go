package console

import (
	"net"
	"net/netip"
	"testing"

	"warren/node/platform"
)

func TestTheOwnerOfAConnectionIsItsProcesssUser(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
		if err != nil {
			t.Logf("not tried: %v", err)
			continue
		}
		defer l.Close()
		browser, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer browser.Close()
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if got := connOwner(c); got == noOwner && address[0] == '[' {
			t.Log("no process is known for IPv6, as under Wine")
		} else if got != platform.OwnUID() {
			t.Errorf("%s: owner %d, want %d", address, got, platform.OwnUID())
		}
	}
	if nowhere := netip.MustParseAddrPort("127.0.0.1:1"); socketOwner(nowhere, nowhere) != noOwner {
		t.Error("a connection that is not there has an owner")
	}
}

func TestABearerHoldsAWindowsUser(t *testing.T) {
	t.Parallel()
	for _, uid := range []int{platform.CallerUID(), 0, noOwner, otherOwner} {
		if got := readUID(appendUID(nil, uid)); got != uid {
			t.Errorf("%d came back as %d", uid, got)
		}
	}
}
