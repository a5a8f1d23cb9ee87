package forward

import (
	"errors"
	"net/netip"
	"testing"

	"warren/session"
	"warren/session/sessiontest"
)

func TestOnlyTheHostsOwnNamesMeanIt(t *testing.T) {
	k := ForHosts(Network{}, func(netip.Addr) netip.Addr { return netip.MustParseAddr("198.51.100.9") })
	host := &session.Host{Name: "nas", Site: "paris", Address: netip.MustParseAddr("192.0.2.9")}
	for _, name := range []string{"localhost", "127.0.0.1", "::1", "NAS", "nas.paris", "nas.paris.home.internal.", "192.0.2.9", "198.51.100.9"} {
		if to, err := k.resolveOnHost(host, Address{name, 80}); err != nil || to.String() != "192.0.2.9:80" {
			t.Errorf("%s: %v, %v", name, to, err)
		}
	}
	for _, name := range []string{"192.0.2.1", "127.0.0.2", "0.0.0.0", "nas.lyon", "nas.paris.example", "gw.home.internal"} {
		if _, err := k.resolveOnHost(host, Address{name, 80}); !errors.Is(err, HostOnly) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSSHTakesNoCommand(t *testing.T) {
	p := sessiontest.NewGateway(t, session.Host{Name: "nas"}, SSH{})
	if _, err := p.Dial(t.Context(), "shell", "anna", []byte("id")); !errors.Is(err, session.ErrInvalid) {
		t.Errorf("got %v", err)
	}
}
