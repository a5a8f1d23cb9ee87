package subnet

import (
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
)

func TestTheTableReturnsAfterItsNftIsKilled(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- AnswerDirectly(ctx, "tunnel0") }()
	// owner is the child that holds the table, or 0.
	owner := func() int {
		if !strings.Contains(netnstest.Sh(t, "nft list tables"), "warren-exit") {
			return 0
		}
		lists, _ := filepath.Glob("/proc/self/task/*/children")
		for _, list := range lists {
			children, _ := os.ReadFile(list)
			if pid, err := strconv.Atoi(strings.TrimSpace(string(children))); err == nil {
				return pid
			}
		}
		return 0
	}
	var first int
	waittest.Until(t, "the table is loaded", func() bool {
		first = owner()
		return first != 0
	})
	if err := syscall.Kill(first, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "the table is loaded again", func() bool {
		next := owner()
		return len(ended) > 0 || next != 0 && next != first
	})
	stop()
	if err := waittest.Next(t, "the end", ended); err != nil {
		t.Error(err)
	}
}

func TestServersAnswerPastTheExit(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	netnstest.Wire(t, "wan0", "internet", "203.0.113.%d/24", "2001:db8::%d/64")
	netnstest.Wire(t, "tunnel0", "exit", "10.99.0.%d/24", "fd99::%d/64")
	// As the engine routes: what has no source yet takes the exit.
	netnstest.Sh(t, `
		for ns in internet exit; do ip -n $ns addr add 198.51.100.7/32 dev lo; ip -n $ns addr add 2001:db8:7::7/128 dev lo nodad; done
		ip addr add 203.0.113.2/24 dev wan0; ip addr add 2001:db8::2/64 dev wan0 nodad
		for ip in "ip -4" "ip -6"; do
			$ip route add default dev wan0; $ip route add default dev tunnel0 table 9; $ip rule add priority 9 iif lo table 9
		done
		ip -4 rule add priority 8 from 203.0.113.0/24 table main; ip -6 rule add priority 8 from 2001:db8::/64 table main`)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- AnswerDirectly(ctx, "tunnel0") }()
	waittest.Until(t, "the table is loaded", func() bool { return len(ended) > 0 || netnstest.Sh(t, "nft list tables") != "" })
	netnstest.Sh(t, "nft flush ruleset")

	listen := func(namespace, address string, port int) *net.UDPConn {
		c, err := netnstest.In(namespace, func() (*net.UDPConn, error) {
			return net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(address), Port: port})
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	pass := func(from, to *net.UDPConn, address string, port uint16, size int) string {
		t.Helper()
		_ = to.SetDeadline(time.Now().Add(waittest.Patience))
		if _, err := from.WriteToUDPAddrPort(make([]byte, size), netip.AddrPortFrom(netip.MustParseAddr(address), port)); err != nil {
			t.Fatal(err)
		}
		n, source, err := to.ReadFromUDPAddrPort(make([]byte, size))
		if err != nil || n != size {
			t.Fatalf("%d of %d bytes arrived at %s: %v", n, size, address, err)
		}
		return source.Addr().Unmap().String()
	}
	server := listen("", "", 53)
	for _, c := range []struct{ far, own, overlay string }{{"198.51.100.7", "203.0.113.", "10.99.0.1"}, {"2001:db8:7::7", "2001:db8::", "fd99::1"}} {
		client, other := listen("internet", c.far, 1000), listen("exit", c.far, 1001)
		for _, asked := range []string{c.own + "2", c.own + "1"} {
			pass(client, server, asked, 53, 100)
			for _, size := range []int{100, 3000} {
				if from := pass(server, client, c.far, 1000, size); from != asked {
					t.Errorf("%s was asked, and %s answered", asked, from)
				}
			}
		}
		if from := pass(server, other, c.far, 1001, 100); from != c.overlay {
			t.Errorf("a flow that the machine begins comes from %s", from)
		}
	}
	stop()
	if err := waittest.Next(t, "the end", ended); err != nil || strings.Contains(netnstest.Sh(t, "nft list tables"), "warren") {
		t.Errorf("it failed or has left its table: %v", err)
	}
}
