//go:build linux

package main

import (
	"crypto/rand"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"
)

const echoPort = 7

// echoServer returns UDP datagrams, and counts them by their text.
type echoServer struct {
	mu   sync.Mutex
	seen map[string]int
}

func (m *machine) echoServer() *echoServer {
	conn, err := inNamespace(m.name, func() (*net.UDPConn, error) { return net.ListenUDP("udp", &net.UDPAddr{Port: echoPort}) })
	m.t.check(err)
	s := &echoServer{seen: map[string]int{}}
	go func() { // ends with the scenario's process
		buffer := make([]byte, 1<<16)
		for {
			n, from, err := conn.ReadFromUDPAddrPort(buffer)
			if err != nil {
				return
			}
			s.mu.Lock()
			s.seen[string(buffer[:n])]++
			s.mu.Unlock()
			_, _ = conn.WriteToUDPAddrPort(buffer[:n], from) // a spoofed source may have no route
		}
	}()
	return s
}

func (s *echoServer) count(text string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seen[text]
}

// dialUDP leaves an empty source address to the kernel.
func (m *machine) dialUDP(from, to string, port int) *net.UDPConn {
	conn, err := inNamespace(m.name, func() (*net.UDPConn, error) {
		return net.DialUDP("udp", &net.UDPAddr{IP: net.ParseIP(from)}, &net.UDPAddr{IP: net.ParseIP(to), Port: port})
	})
	m.t.check(err)
	return conn
}

// echoed reports whether a datagram of that size comes back from an [echoServer].
func echoed(conn net.Conn, size int) bool {
	sent := make([]byte, size)
	got := make([]byte, size+1)
	_, _ = rand.Read(sent)
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	_, err := conn.Write(sent)
	for n := 0; err == nil && string(got[:n]) != string(sent); {
		n, err = conn.Read(got)
	}
	return err == nil
}

func (m *machine) pingable(address string) bool {
	return m.t.program(m.name, "ping", "-n", "-c", "1", "-W", "1", address).Run() == nil
}

// connects reports whether a new connection to port 80 is accepted at once.
func (m *machine) connects(address string) bool {
	conn, err := inNamespace(m.name, func() (*net.TCPConn, error) {
		dialer := net.Dialer{Timeout: 100 * time.Millisecond}
		return dialer.DialTCP(m.t.ctx, "tcp", netip.AddrPort{}, netip.AddrPortFrom(netip.MustParseAddr(address), 80))
	})
	return err == nil && conn.Close() == nil
}

// tunnels reports whether the kernel would send to an address through the mesh.
func (m *machine) tunnels(address string) bool {
	out, _ := m.t.program(m.name, "ip", "route", "get", address).Output() // fails without a route
	return strings.Contains(string(out), " dev warren0 ")
}

func (m *machine) mustNotTunnel(addresses ...string) {
	for _, address := range addresses {
		if m.tunnels(address) {
			m.t.fail("%s routes %s through the mesh", m.name, address)
		}
	}
}

const catPort = 7001

// services starts what [machine.exchanges] talks to, and a [counter].
func (h *host) services() *host {
	h.echoServer()
	h.t.serve(h.name, catPort, "cat")
	h.t.serve(h.name, counterPort, counter)
	return h.nginx()
}

// exchanges checks a page, 2 MB each way, UDP below and above the MTU, and ping
// at each address of a host.
func (m *machine) exchanges(h *host, addresses ...string) {
	t := m.t
	_, text := t.textFile(2 * mb)
	for _, address := range addresses {
		m.fetches(httpURL(address, 80), h.name)
		conn, err := t.dial(m.name, address, catPort)
		t.check(err)
		t.check(conn.SetDeadline(time.Now().Add(verbTime)))
		go func() { _, _ = conn.Write(text) }() // what is not written is missed below
		t.receive(conn, text)
		t.check(conn.Close())
		udp := m.dialUDP("", address, echoPort)
		for _, size := range []int{100, 3000} {
			t.until(10*time.Second, fmt.Sprintf("%s echoes %d bytes of UDP", address, size), func() bool { return echoed(udp, size) })
		}
		t.check(udp.Close())
		t.until(10*time.Second, address+" answers ping", func() bool { return m.pingable(address) })
	}
}

// cut checks that nothing more is answered.
func (s *shell) cut() {
	fmt.Fprintln(s.in, "too late") // fails where the connection was reset
	select {
	case line, open := <-s.lines:
		if open {
			s.t.fail("the %s still answers: %q", s.what, line)
		}
	case <-time.After(2 * time.Second):
	}
}
