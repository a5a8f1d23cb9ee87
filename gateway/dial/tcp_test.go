package dial

import (
	"context"
	"net"
	"net/netip"
	"testing"
)

func TestARefusalIsAnAnswer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String()) // holds a port on which nobody listens
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, a := range []net.Addr{l.Addr(), c.LocalAddr()} {
		if to := netip.MustParseAddrPort(a.String()); !AnswersTCP(t.Context(), to) || AnswersTCP(ended, to) {
			t.Errorf("%s: want an answer, and none after the time is up", to)
		}
	}
}
