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

// maxAddresses bounds the IP addresses that are listed for one device.
const maxAddresses = 1000

// readAddresses reads the device's IP addresses into p.addresses. An address that is in both tables
// is taken from the old one.
func (p *Poll) readAddresses(ctx context.Context) error {
	return p.readOncePerRenewal("addresses", func() error {
		rows, err := p.client.Walk(ctx, append(columnOIDs(ipAddrEntry, 2, 3), columnOIDs(ipAddressEntry, 3, 4, 5)...)...)
		// After a failed walk, the addresses of an earlier poll are kept. Without any, the partial
		// result is used.
		if err != nil && p.addresses != nil {
			return err
		}

		p.addresses = map[string][]string{}
		seen := map[netip.Addr]bool{}
		// Go through the rows twice: first for the old table, and then for the new one.
		for _, oldTable := range []bool{true, false} {
			for _, row := range rows {
				ifIndex := row.Cells[0]
				mask := row.Cells[1]
				newTableIfIndex := row.Cells[2]
				addressType := row.Cells[3]
				prefixOID := row.Cells[4]

				var address netip.Addr
				var prefixLength int
				if oldTable && ifIndex.Exists() {
					address, _ = netip.AddrFromSlice(indexBytes(row.Index))
					prefixLength = maskLength(mask)
				} else if !oldTable && newTableIfIndex.Exists() && addressType.Int() != 3 { // 3 is a broadcast address
					ifIndex = newTableIfIndex
					address = parseInetAddress(indexBytes(row.Index))
					// prefixOID points to a row of another table, and the last number of that OID
					// is the prefix length.
					prefixLength, _ = strconv.Atoi(prefixOID.Text()[strings.LastIndex(prefixOID.Text(), ".")+1:])
				}

				if prefixLength < 1 || prefixLength > address.BitLen() {
					prefixLength = address.BitLen()
				}
				if address.IsGlobalUnicast() && !seen[address] {
					seen[address] = true
					p.addresses[ifIndex.Text()] = append(p.addresses[ifIndex.Text()], netip.PrefixFrom(address, prefixLength).String())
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

// indexBytes returns the numbers of an index as bytes, or nil if one of the numbers does not fit
// into a byte.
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

// parseInetAddress decodes an IP address that is preceded by a family byte (1 for IPv4, 2 for IPv6)
// and a length byte. Some agents leave out the length. It returns the zero Addr for anything else.
func parseInetAddress(b []byte) (a netip.Addr) {
	if len(b) > 0 {
		if size := map[byte]int{1: 4, 2: 16}[b[0]]; size > 0 && (len(b) == size+1 || len(b) == size+2) {
			a, _ = netip.AddrFromSlice(b[len(b)-size:])
		}
	}
	return a
}

// finishAddresses adds the interfaces that have an IP address to the inventory. If the agent gives
// no addresses and the device has few ports, it adds the physical ports instead, since switches
// know the device by the MAC addresses of those ports.
func (p *Poll) finishAddresses() {
	ports := p.portsByIndex()
	remaining := maxAddresses
	addInterface := func(pt *port, addresses []string) {
		p.reading.Inventory.Interfaces = append(p.reading.Inventory.Interfaces,
			&fleetv1.NetworkInterface{Name: pt.name, Mac: pt.mac, Up: pt.wasUp, Addresses: addresses})
	}

	for _, index := range slices.SortedFunc(maps.Keys(p.addresses), client.Compare) {
		all := p.addresses[index]
		kept := all[:min(len(all), remaining)]
		remaining -= len(kept)
		if len(kept) < len(all) {
			p.reading.Omitted["address"] += len(all) - len(kept)
		}
		if len(kept) > 0 {
			addInterface(cmp.Or(ports[index], &port{name: index, wasUp: true}), slices.Clone(kept))
		}
	}

	if len(p.addresses) == 0 && len(p.ports) <= 16 {
		for _, pt := range p.ports {
			if pt.physical && pt.mac != "" {
				addInterface(pt, nil)
			}
		}
	}
}
