//go:build linux

package main

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/gateway/clients/clientstest"
)

// benchClients uses fake phones, which speak real WireGuard from a socket each.
func benchClients() scenario {
	return scenario{
		id: "bench-clients", about: "the memory of a gateway whose 500 phones all send at once", limit: 10 * time.Minute, bench: true,
		run: func(t *runner) {
			c1 := t.found("c1")
			gateway := t.enrol(c1, "gw1", t.internet(), "--role", "gateway", "--site", "paris")
			gateway.up()
			c1.applyPolicy(`{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["ping"]}, ` + packets("tag:phones", "c1", "icmp") + `]}`)
			street := t.machine("street", t.internet())
			phones := make([]*clientstest.Phone, t.scaled(500, 20))
			for i := range phones {
				added := want[addedClient](c1, "gateway", "clients", "add", fmt.Sprint("phone-", i), "--tag", "phones")
				p, err := clientstest.Import(added.Config)
				t.check(err)
				p.Conn, err = inNamespace(street.name, func() (net.Conn, error) { return new(net.Dialer).DialContext(t.ctx, "udp", p.Endpoint) })
				t.check(err)
				phones[i] = p
			}
			t.pause(time.Duration(t.scaled(5, 0)) * time.Second) // the work of adding them is not what is measured
			for _, p := range phones {
				t.check(p.Handshake(time.Now(), verbTime))
			}
			t.figure("clients", len(phones))
			member := netip.MustParseAddr(c1.overlayIPv4())
			peak, rate := gateway.carriesEchoes(phones, member, 100*time.Millisecond)
			t.figure("gateway_mb", peak)
			t.figure("echoes_per_second", rate)
			peak, rate = gateway.carriesEchoes(phones, member, time.Microsecond)
			t.figure("saturated_mb", peak)
			t.figure("saturated_echoes_per_second", rate)
		},
	}
}

// carriesEchoes has every phone ping a member with full packets, one at a time. It gives
// the gateway's highest resident memory in MB, and the replies in a second.
func (m *machine) carriesEchoes(phones []*clientstest.Phone, member netip.Addr, every time.Duration) (peak, rate float64) {
	length := time.Duration(m.t.scaled(8, 2)) * time.Second
	end := time.Now().Add(length)
	payload := bytes.Repeat([]byte("warren"), 200)
	var total atomic.Int64
	var g errgroup.Group
	for i, p := range phones {
		g.Go(func() error {
			err := fmt.Errorf("phone %d got no reply", i)
			<-time.After(every * time.Duration(i) / time.Duration(len(phones)))
			for tick := time.Tick(every); time.Now().Before(end); <-tick {
				_ = p.Send(clientstest.Echo(p.Address, member, payload)) // counts as a loss
				if reply, _ := p.Receive(2 * time.Second); bytes.Contains(reply, payload) {
					total.Add(1)
					err = nil
				}
			}
			return err
		})
	}
	for ; time.Now().Before(end); m.t.pause(50 * time.Millisecond) {
		peak = max(peak, m.resident())
	}
	m.t.check(g.Wait())
	return peak, float64(total.Load()) / length.Seconds()
}

// resident is all resident memory of the node in MB, its program's pages included.
func (m *machine) resident() float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.cmd.Process.Pid))
	m.t.check(err)
	_, rest, _ := strings.Cut(string(status), "VmRSS:")
	var kib float64
	_, err = fmt.Sscan(rest, &kib)
	m.t.check(err)
	return kib * 1024 / mb
}
