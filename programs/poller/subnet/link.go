package subnet

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"warren/internal/retry"
)

const (
	// arpRounds is how often a silent address is asked.
	arpRounds = 3
	// Requests go out in batches with a pause after each, which makes 1,000 a second.
	arpBatch = 20
	arpPause = 20 * time.Millisecond
	// arpWait is how long the last answers of a round are waited for.
	arpWait = 250 * time.Millisecond
	// arpHeader begins a packet for Ethernet and IPv4 (RFC 826), which has arpLength bytes.
	arpHeader = "\x00\x01\x08\x00\x06\x04"
	arpLength = 28
)

// link is an Ethernet interface, with one of its addresses.
type link struct {
	net.Interface
	address netip.Prefix
}

// linksIn returns the links whose networks overlap a subnet.
func linksIn(subnet netip.Prefix) (links []link, _ error) {
	all, err := net.Interfaces()
	for _, i := range all {
		if i.Flags&net.FlagUp == 0 || i.Flags&net.FlagBroadcast == 0 || len(i.HardwareAddr) != 6 {
			continue
		}
		addresses, _ := i.Addrs() // an error means that the interface has just gone
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil && p.Overlaps(subnet) {
				links = append(links, link{i, p})
			}
		}
	}
	return links, err
}

// askARP sends ARP requests for the addresses that are on a link. It uses a packet socket, so that
// silent addresses take no room in the neighbour table.
func (s *sweep) askARP(ctx context.Context, l link, addresses []netip.Addr) error {
	protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ARP))
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	socket := os.NewFile(uintptr(fd), "arp")
	var reader sync.WaitGroup
	defer reader.Wait()
	defer socket.Close()
	if err := unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: protocol, Ifindex: l.Index}); err != nil {
		return err
	}
	reader.Go(func() {
		packet := make([]byte, arpLength)
		for {
			n, err := socket.Read(packet)
			if err != nil {
				return
			}
			if n == arpLength && string(packet[:8]) == arpHeader+"\x00\x02" { // a reply
				s.updateHost(netip.AddrFrom4([4]byte(packet[14:])), func(h *host) {
					h.mac = slices.Clone(packet[8:14])
					h.addMethod("arp")
				})
			}
		}
	})
	everybody := &unix.SockaddrLinklayer{Protocol: protocol, Ifindex: l.Index, Halen: 6, Addr: [8]byte{255, 255, 255, 255, 255, 255}}
	request := slices.Concat([]byte(arpHeader+"\x00\x01"), l.HardwareAddr, l.address.Addr().AsSlice(), make([]byte, 6))
	for range arpRounds {
		silent := slices.DeleteFunc(slices.Clone(addresses), func(a netip.Addr) bool { return !l.address.Contains(a) || s.snapshot(a).mac != nil })
		for batch := range slices.Chunk(silent, arpBatch) {
			for _, a := range batch {
				// A full queue loses the request, as the wire may.
				if err := unix.Sendto(fd, slices.Concat(request, a.AsSlice()), 0, everybody); err != nil && !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.ENOBUFS) {
					return err
				}
			}
			if !retry.Pause(ctx, arpPause) {
				return ctx.Err()
			}
		}
		retry.Pause(ctx, arpWait)
	}
	return nil
}

// kernelNeighbour returns the MAC address that the kernel has resolved for a, or nil.
func kernelNeighbour(a netip.Addr) net.HardwareAddr {
	table, _ := os.ReadFile("/proc/net/arp") // without it, hosts have no MAC address
	_, row, _ := strings.Cut(string(table), "\n"+a.String()+" ")
	row, _, _ = strings.Cut(row, "\n")
	if columns := strings.Fields(row); len(columns) > 2 && columns[1] == "0x2" { // type, flags, address
		mac, _ := net.ParseMAC(columns[2])
		return mac
	}
	return nil
}
