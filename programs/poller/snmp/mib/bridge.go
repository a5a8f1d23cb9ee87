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
	// learntRetention is how long a MAC address that the switch has learnt is remembered. It is far
	// longer than the switch itself keeps the address of a quiet device.
	learntRetention = 24 * time.Hour
	// maxLearnt bounds the learnt MAC addresses that are remembered for one switch.
	maxLearnt = 4096
)

// sighting records on which port a MAC address was last seen, and when.
type sighting struct {
	portName string
	seenAt   time.Time
}

// readBridgePorts reads the ifIndex that each of the bridge's port numbers stands for.
func (p *Poll) readBridgePorts(ctx context.Context) error {
	return p.readOncePerRenewal("bridge ports", func() error {
		rows, err := p.client.Walk(ctx, dot1dBasePortIfIndex)
		if err == nil {
			p.ifIndexByBridgePort = map[string]string{}
			for _, row := range rows {
				p.ifIndexByBridgePort[row.Index] = row.Cells[0].Text()
			}
		}
		return err
	})
}

// readBridge reads the switch's forwarding table, which says on which port the switch has seen each
// MAC address. It skips the table as long as no port's description has been read, since it is then
// not known which ports are physical.
func (p *Poll) readBridge(ctx context.Context) error {
	if err := p.readBridgePorts(ctx); err != nil {
		return err
	}
	if !slices.ContainsFunc(p.ports, func(pt *port) bool { return pt.described }) {
		return nil
	}

	return p.readOncePerRenewal("learnt", func() error {
		rows, err := p.client.Walk(ctx, dot1qTpFdbPort)
		if err == nil && len(rows) == 0 {
			rows, err = p.client.Walk(ctx, dot1dTpFdbPort)
		}
		p.updateLearnt(rows)
		return err
	})
}

// updateLearnt records the MAC addresses that the rows of the forwarding table show on physical
// ports other than uplinks. It forgets the addresses that have moved away, are too old or exceed
// maxLearnt.
func (p *Poll) updateLearnt(rows []client.Row) {
	now := p.now()
	ports := p.portsByIndex()
	ownMACs := map[string]bool{}
	for _, pt := range p.ports {
		ownMACs[pt.mac] = true
	}

	for _, row := range rows {
		// The index ends in the MAC address, which may follow a VLAN's number or a length.
		parts := strings.Split(row.Index, ".")
		address := indexBytes(strings.Join(parts[max(len(parts)-6, 0):], "."))
		mac := net.HardwareAddr(address).String()
		bridgePort := row.Cells[0].Text()

		// The first case ignores an address that is malformed, multicast, the switch's own, or on
		// an unknown port.
		switch pt := ports[cmp.Or(p.ifIndexByBridgePort[bridgePort], bridgePort)]; {
		case len(address) != 6 || address[0]&1 != 0 || ownMACs[mac] || pt == nil:
		case pt.physical && !p.isUplink(pt):
			p.learnt[mac] = sighting{pt.name, now}
		case !p.learnt[mac].seenAt.Equal(now): // the address has moved to an uplink or a virtual port
			delete(p.learnt, mac)
		}
	}

	maps.DeleteFunc(p.learnt, func(_ string, seen sighting) bool { return now.Sub(seen.seenAt) > learntRetention })
	p.learntOmitted = max(len(p.learnt)-maxLearnt, 0)
	if p.learntOmitted > 0 {
		// Drop the addresses on the most crowded ports, since they say least about where their
		// devices are.
		countByPort := map[string]int{}
		for _, seen := range p.learnt {
			countByPort[seen.portName]++
		}
		macs := slices.SortedFunc(maps.Keys(p.learnt), func(a, b string) int {
			return cmp.Or(cmp.Compare(countByPort[p.learnt[a].portName], countByPort[p.learnt[b].portName]), cmp.Compare(a, b))
		})
		for _, mac := range macs[maxLearnt:] {
			delete(p.learnt, mac)
		}
	}
}

// learntByPort maps a port's name to the sorted MAC addresses that were learnt on that port.
func (p *Poll) learntByPort() map[string][]string {
	byPort := map[string][]string{}
	for mac, seen := range p.learnt {
		byPort[seen.portName] = append(byPort[seen.portName], mac)
	}
	for _, macs := range byPort {
		slices.Sort(macs)
	}
	return byPort
}
