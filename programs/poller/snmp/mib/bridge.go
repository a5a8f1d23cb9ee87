package mib

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"warren/programs/poller/snmp/client"
)

// BRIDGE-MIB (RFC 4188) and Q-BRIDGE-MIB (RFC 4363).
const (
	dot1dBasePortIfIndex = ".1.3.6.1.2.1.17.1.4.1.2"
	dot1dTpFdbPort       = ".1.3.6.1.2.1.17.4.3.1.2"
	dot1qTpFdbPort       = ".1.3.6.1.2.1.17.7.1.2.2.1.2"
)

const (
	// keepLearnt is how long a learnt MAC address is remembered. It is far longer than a switch
	// keeps the address of a quiet device.
	keepLearnt = 24 * time.Hour
	maxLearnt  = 4096
)

// sighting is the port on which a MAC address was last seen, and when.
type sighting struct {
	port   string
	seenAt time.Time
}

// readBridgePorts reads which interface each of the bridge's port numbers stands for.
func (p *Poll) readBridgePorts(ctx context.Context) error {
	return p.readOnce("bridge ports", func() error {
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

// readBridge reads the switch's forwarding table, once the ports have been described.
func (p *Poll) readBridge(ctx context.Context) error {
	if err := p.readBridgePorts(ctx); err != nil {
		return err
	}
	if !slices.ContainsFunc(p.ports, func(pt *port) bool { return pt.described }) {
		return nil
	}
	return p.readOnce("learnt", func() error {
		rows, err := p.client.Walk(ctx, dot1qTpFdbPort)
		if err == nil && len(rows) == 0 {
			rows, err = p.client.Walk(ctx, dot1dTpFdbPort)
		}
		p.updateLearnt(rows)
		return err
	})
}

// updateLearnt records the MAC addresses that the forwarding table has on physical ports other than
// uplinks. It forgets addresses that have moved, are too old or exceed maxLearnt.
func (p *Poll) updateLearnt(rows []client.Row) {
	now := p.now()
	ports := p.portsByIndex()
	ownMACs := map[string]bool{}
	for _, pt := range p.ports {
		ownMACs[pt.mac] = true
	}
	for _, row := range rows {
		// The index ends in the address, after a VLAN's number or a length.
		parts := strings.Split(row.Index, ".")
		address := indexBytes(strings.Join(parts[max(len(parts)-6, 0):], "."))
		mac := net.HardwareAddr(address).String()
		number := row.Cells[0].Text()
		switch pt := ports[cmp.Or(p.bridgePorts[number], number)]; {
		case len(address) != 6 || address[0]&1 != 0 || ownMACs[mac] || pt == nil: // malformed, multicast, the switch's own, or on an unknown port
		case pt.physical && !p.isUplink(pt):
			p.learnt[mac] = sighting{pt.name, now}
		case !p.learnt[mac].seenAt.Equal(now): // it has moved away
			delete(p.learnt, mac)
		}
	}
	maps.DeleteFunc(p.learnt, func(_ string, seen sighting) bool { return now.Sub(seen.seenAt) > keepLearnt })
	p.learntOmitted = max(len(p.learnt)-maxLearnt, 0)
	if p.learntOmitted > 0 {
		// An address on a crowded port tells least about where its device is.
		countByPort := map[string]int{}
		for _, seen := range p.learnt {
			countByPort[seen.port]++
		}
		macs := slices.SortedFunc(maps.Keys(p.learnt), func(a, b string) int {
			return cmp.Or(cmp.Compare(countByPort[p.learnt[a].port], countByPort[p.learnt[b].port]), cmp.Compare(a, b))
		})
		for _, mac := range macs[maxLearnt:] {
			delete(p.learnt, mac)
		}
	}
}

// learntByPort returns the sorted MAC addresses that were learnt on each port, by the port's name.
func (p *Poll) learntByPort() map[string][]string {
	byPort := map[string][]string{}
	for mac, seen := range p.learnt {
		byPort[seen.port] = append(byPort[seen.port], mac)
	}
	for _, macs := range byPort {
		slices.Sort(macs)
	}
	return byPort
}
