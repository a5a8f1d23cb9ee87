package ingress

import (
	"context"
	"io"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	browserv1 "warren/api/warren/browser/v1"
	"warren/internal/testing/waittest"
	"warren/node/fault"
	"warren/node/host/hosttest"
	"warren/node/peertls"
	"warren/node/rawconn"
)

func TestStrangersAreLimited(t *testing.T) {
	w := hosttest.New(t)
	passed := make(chan peertls.Passed)
	w.Host.Passed = passed
	w.Host.Machine.Options.Ingress = "help.example"
	// The fake of the technician's node greets, and then waits for the end.
	router := &Router{Host: &w.Host, DeliverHere: func(_ context.Context, _ *browserv1.PassRequest, take rawconn.Take) error {
		conn, _ := take()
		t.Cleanup(func() { conn.Close() })
		_, err := conn.Write([]byte("!"))
		return err
	}}
	ended := make(chan error)
	go func() { ended <- router.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })

	var open []net.Conn
	reaches := func(technician string, source int) bool {
		browser, far := net.Pipe()
		passed <- peertls.Passed{Conn: far, ServerName: technician + ".help.example", Source: netip.AddrFrom4([4]byte{192, 0, 2, byte(source)})}
		open = append(open, browser)
		_, err := browser.Read(make([]byte, 1))
		return err == nil
	}
	for source := range maxConns / maxConnsPerSource {
		for i := range maxConnsPerSource {
			if !reaches("owner", source) {
				t.Fatalf("connection %d of source %d is refused", i, source)
			}
		}
		if reaches("owner", source) {
			t.Fatalf("source %d exceeds its limit", source)
		}
	}
	if reaches("owner", 99) {
		t.Fatal("all sources together exceed their limit")
	}
	for _, browser := range open {
		browser.Close()
	}
	waittest.Until(t, "all places are free", func() bool {
		router.mu.Lock()
		defer router.mu.Unlock()
		return router.openConns == 0 && len(router.connsBySource) == 0
	})
	if reaches("hub", 0) || reaches("www.owner", 0) || !reaches("owner", 0) {
		t.Error("the names that are passed on are not exactly those of technicians")
	}
}

func TestAStrangerWhoReadsNothingLosesTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		browser, toBrowser := net.Pipe()
		node, toNode := net.Pipe()
		go joinConns(toBrowser, toNode)
		go func() { _, _ = io.Copy(io.Discard, node) }()
		for range 5 {
			time.Sleep(idleTimeout / 2)
			_, _ = node.Write([]byte("x"))
			if _, err := browser.Read(make([]byte, 1)); err != nil {
				t.Fatalf("a connection in use has ended: %v", err)
			}
		}
		_, _ = node.Write([]byte("never read"))
		for range 3 {
			time.Sleep(idleTimeout / 2)
			if _, err := browser.Write([]byte("x")); err != nil {
				return
			}
		}
		t.Error("writing alone keeps the connection")
		browser.Close()
	})
}

func TestOnlyTechniciansMayAskTheIngress(t *testing.T) {
	w := hosttest.New(t)
	w.Device("till", "till")
	if _, err := (&Router{Host: &w.Host}).Describe(w.CalledBy("till"), nil); fault.KindOf(err) != fault.Denied {
		t.Errorf("a device gets %v", err)
	}
}

func TestAnIngressCannotAddLinesToTheZone(t *testing.T) {
	for _, answer := range []*browserv1.DescribeResponse{
		{Domain: "help.example. IN TXT x\nwww.example", Port: 443},
		{Domain: "help.example", Port: 443, Addresses: []string{"2001:db8::1%\nwww.example."}},
		{Domain: "help.example"},
		{Port: 443},
	} {
		if isWellFormed(answer) {
			t.Errorf("%v is accepted", answer)
		}
	}
}
