package mib

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/poller/snmp/client"
)

// IP-MIB (RFC 4293) has an old table for IPv4, and a new table for both families.
const (
	ipAddrEntry    = ".1.3.6.1.2.1.4.20.1"
	ipAddressEntry = ".1.3.6.1.2.1.4.34.1"
)

// maxAddresses bounds a device's own addresses.
const maxAddresses = 1000

// readAddresses reads the device's IP addresses into p.addresses. An address that is in both tables
// is taken from the old one.
func (p *Poll) readAddresses(ctx context.Context) error {
	return p.readOnce("addresses", func() error {
		rows, err := p.client.Walk(ctx, append(columns(ipAddrEntry, 2, 3), columns(ipAddressEntry, 3, 4, 5)...)...)
		if err != nil && p.addresses != nil {
			return err
		}
		p.addresses = map[string][]string{}
		seen := map[netip.Addr]bool{}
		for _, oldTable := range []bool{true, false} {
			for _, row := range rows {
				index := row.Cells[0]
				mask := row.Cells[1]
				newIndex := row.Cells[2]
				addressType := row.Cells[3]
				prefix := row.Cells[4]
				var address netip.Addr
				var length int
				if oldTable && index.Exists() {
					address, _ = netip.AddrFromSlice(indexBytes(row.Index))
					length = maskLength(mask)
				} else if !oldTable && newIndex.Exists() && addressType.Int() != 3 { // 3 is a broadcast address
					index = newIndex
					address = inetAddress(indexBytes(row.Index))
					// The prefix is the OID of a row in another table, whose index ends in the length.
					length, _ = strconv.Atoi(prefix.Text()[strings.LastIndex(prefix.Text(), ".")+1:])
				}
				if length < 1 || length > address.BitLen() {
					length = address.BitLen()
				}
				if address.IsGlobalUnicast() && !seen[address] {
					seen[address] = true
					p.addresses[index.Text()] = append(p.addresses[index.Text()], netip.PrefixFrom(address, length).String())
				}
			}
		}
		return err
	})
}

// maskLength returns the length of the prefix that an IPv4 netmask stands for.
func maskLength(v client.Value) (length int) {
	mask, _ := netip.ParseAddr(v.Text())
	for _, b := range mask.AsSlice() {
		for ; b&0x80 != 0; b <<= 1 {
			length++
		}
	}
	return length
}

// indexBytes returns the numbers of an index as bytes, or nil if one of them is no byte.
func indexBytes(index string) (octets []byte) {
	for part := range strings.SplitSeq(index, ".") {
		n, err := strconv.ParseUint(part, 10, 8)
		if err != nil {
			return nil
		}
		octets = append(octets, byte(n))
	}
	return octets
}

// inetAddress decodes a family (1 for IPv4, 2 for IPv6), a length, which some agents leave out, and
// an address. It returns the zero Addr for anything else.
func inetAddress(b []byte) (a netip.Addr) {
	if len(b) > 0 {
		if size := map[byte]int{1: 4, 2: 16}[b[0]]; size > 0 && (len(b) == size+1 || len(b) == size+2) {
			a, _ = netip.AddrFromSlice(b[len(b)-size:])
		}
	}
	return a
}

// finishAddresses lists the interfaces that have an address in the inventory. If the agent gives no
// addresses, it lists the physical ports of a small device instead, since switches know the device
// by their MAC addresses.
func (p *Poll) finishAddresses() {
	ports := p.portsByIndex()
	room := maxAddresses
	add := func(pt *port, addresses []string) {
		p.reading.Inventory.Interfaces = append(p.reading.Inventory.Interfaces,
			&fleetv1.NetworkInterface{Name: pt.name, Mac: pt.mac, Up: pt.wasUp, Addresses: addresses})
	}
	for _, index := range slices.SortedFunc(maps.Keys(p.addresses), client.Compare) {
		all := p.addresses[index]
		kept := all[:min(len(all), room)]
		room -= len(kept)
		if len(kept) < len(all) {
			p.reading.Omitted["address"] += len(all) - len(kept)
		}
		if len(kept) > 0 {
			add(cmp.Or(ports[index], &port{name: index, wasUp: true}), slices.Clone(kept))
		}
	}
	if len(p.addresses) == 0 && len(p.ports) <= 16 {
		for _, pt := range p.ports {
			if pt.physical && pt.mac != "" {
				add(pt, nil)
			}
		}
	}
}
