package mib

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"warren/fleet/poller/snmp/client"
)

// BRIDGE-MIB (RFC 4188) and Q-BRIDGE-MIB (RFC 4363).
const (
	dot1dBasePortIfIndex = ".1.3.6.1.2.1.17.1.4.1.2"
	dot1dTpFdbPort       = ".1.3.6.1.2.1.17.4.3.1.2"
	dot1qTpFdbPort       = ".1.3.6.1.2.1.17.7.1.2.2.1.2"
)

const (
	// keepLearnt is far longer than a switch keeps the address of a quiet device.
	keepLearnt = 24 * time.Hour
	maxLearnt  = 4096
)

// learnt is where a MAC address was last seen.
type learnt struct {
	port string
	at   time.Time
}

func (p *Poll) readBridgePorts(ctx context.Context) error {
	return p.once("bridge ports", func() error {
		rows, err := p.client.Walk(ctx, dot1dBasePortIfIndex)
		if err == nil {
			p.bridgePorts = map[string]string{}
			for _, row := range rows {
				p.bridgePorts[row.Index] = row.Cells[0].Text()
			}
		}
		return err
	})
}

func (p *Poll) readBridge(ctx context.Context) error {
	if err := p.readBridgePorts(ctx); err != nil || !slices.ContainsFunc(p.ports, func(pt *port) bool { return pt.described }) {
		return err
	}
	return p.once("learnt", func() error {
		rows, err := p.client.Walk(ctx, dot1qTpFdbPort)
		if err == nil && len(rows) == 0 {
			rows, err = p.client.Walk(ctx, dot1dTpFdbPort)
		}
		p.learn(rows)
		return err
	})
}

// learn keeps the addresses that are on sockets other than uplinks.
func (p *Poll) learn(rows []client.Row) {
	now := p.now()
	ports := p.portsByIndex()
	own := map[string]bool{}
	for _, pt := range p.ports {
		own[pt.mac] = true
	}
	for _, row := range rows {
		// The index ends in the address, after a VLAN's number or a length.
		parts := strings.Split(row.Index, ".")
		address := octetsOf(strings.Join(parts[max(len(parts)-6, 0):], "."))
		mac, number := net.HardwareAddr(address).String(), row.Cells[0].Text()
		switch pt := ports[cmp.Or(p.bridgePorts[number], number)]; {
		case len(address) != 6 || address[0]&1 != 0 || own[mac] || pt == nil:
		case pt.physical && !p.isUplink(pt):
			p.learnt[mac] = learnt{pt.name, now}
		case !p.learnt[mac].at.Equal(now): // it has moved away
			delete(p.learnt, mac)
		}
	}
	maps.DeleteFunc(p.learnt, func(_ string, l learnt) bool { return now.Sub(l.at) > keepLearnt })
	if p.unlearnt = max(len(p.learnt)-maxLearnt, 0); p.unlearnt > 0 {
		// An address on a crowded port tells least about where its device is.
		crowd := map[string]int{}
		for _, l := range p.learnt {
			crowd[l.port]++
		}
		macs := slices.SortedFunc(maps.Keys(p.learnt), func(a, b string) int {
			return cmp.Or(cmp.Compare(crowd[p.learnt[a].port], crowd[p.learnt[b].port]), cmp.Compare(a, b))
		})
		for _, mac := range macs[maxLearnt:] {
			delete(p.learnt, mac)
		}
	}
}

func (p *Poll) learntByPort() map[string][]string {
	out := map[string][]string{}
	for mac, l := range p.learnt {
		out[l.port] = append(out[l.port], mac)
	}
	for _, macs := range out {
		slices.Sort(macs)
	}
	if p.unlearnt > 0 {
		p.reading.Omitted["learnt address"] = p.unlearnt
	}
	return out
}
