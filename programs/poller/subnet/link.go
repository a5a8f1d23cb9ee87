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
	// arpRounds is how many times an address is asked before it counts as silent.
	arpRounds = 3
	// Requests go out in batches with a pause after each batch, which makes 1,000 requests a
	// second.
	arpBatch = 20
	arpPause = 20 * time.Millisecond
	// arpWait is how long each round waits for its last answers.
	arpWait = 250 * time.Millisecond
	// arpHeader begins every ARP packet for Ethernet and IPv4 (RFC 826). Such a packet has
	// arpLength bytes.
	arpHeader = "\x00\x01\x08\x00\x06\x04"
	arpLength = 28
)

// link is one of the poller's Ethernet interfaces, together with one of that interface's addresses.
type link struct {
	net.Interface
	address netip.Prefix
}

// overlappingLinks returns the links whose networks overlap a subnet.
func overlappingLinks(subnet netip.Prefix) (links []link, _ error) {
	interfaces, err := net.Interfaces()
	for _, iface := range interfaces {
		if iface.Flags&net.FlagUp == 0 || iface.Flags&net.FlagBroadcast == 0 || len(iface.HardwareAddr) != 6 {
			continue
		}

		addresses, _ := iface.Addrs() // an error means that the interface has just gone
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil && p.Overlaps(subnet) {
				links = append(links, link{iface, p})
			}
		}
	}
	return links, err
}

// probeARP sends ARP requests for those of the addresses that are on the link l, and records the
// replies. It uses a packet socket, so that silent addresses take no room in the kernel's neighbour
// table.
func (s *sweep) probeARP(ctx context.Context, l link, addresses []netip.Addr) error {
	// The socket takes the protocol number in network byte order.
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

	// Record the replies until the socket is closed.
	reader.Go(func() {
		packet := make([]byte, arpLength)
		for {
			n, err := socket.Read(packet)
			if err != nil {
				return
			}
			if n == arpLength && string(packet[:8]) == arpHeader+"\x00\x02" { // a reply
				// The sender's MAC address is in bytes 8 to 13, and its IP address follows.
				s.updateHost(netip.AddrFrom4([4]byte(packet[14:])), func(h *host) {
					h.mac = slices.Clone(packet[8:14])
					h.markFoundBy("arp")
				})
			}
		}
	})

	broadcast := &unix.SockaddrLinklayer{Protocol: protocol, Ifindex: l.Index, Halen: 6, Addr: [8]byte{255, 255, 255, 255, 255, 255}}
	requestPrefix := slices.Concat([]byte(arpHeader+"\x00\x01"), l.HardwareAddr, l.address.Addr().AsSlice(), make([]byte, 6))
	for range arpRounds {
		silent := slices.DeleteFunc(slices.Clone(addresses), func(a netip.Addr) bool { return !l.address.Contains(a) || s.copyHost(a).mac != nil })
		for batch := range slices.Chunk(silent, arpBatch) {
			for _, a := range batch {
				// A full send queue only loses this request, as the network may do too.
				if err := unix.Sendto(fd, slices.Concat(requestPrefix, a.AsSlice()), 0, broadcast); err != nil && !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.ENOBUFS) {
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

// lookupKernelMAC returns the MAC address that the kernel has resolved for a, or nil.
func lookupKernelMAC(a netip.Addr) net.HardwareAddr {
	table, _ := os.ReadFile("/proc/net/arp") // without the table, hosts get no MAC address
	_, row, _ := strings.Cut(string(table), "\n"+a.String()+" ")
	row, _, _ = strings.Cut(row, "\n")

	// The remaining columns are type, flags and MAC address. The flags 0x2 mark a complete entry.
	if columns := strings.Fields(row); len(columns) > 2 && columns[1] == "0x2" {
		mac, _ := net.ParseMAC(columns[2])
		return mac
	}
	return nil
}
