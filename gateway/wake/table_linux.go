package wake

import (
	"encoding/binary"
	"net/netip"
	"syscall"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// SystemTable returns the kernel's neighbour table, which maps IP addresses to MAC addresses. It
// skips the entries of links that are not Ethernet, and returns nil if the table cannot be read.
func SystemTable() map[netip.Addr][6]byte {
	dump, err := syscall.NetlinkRIB(unix.RTM_GETNEIGH, unix.AF_UNSPEC)
	if err != nil {
		return nil
	}
	messages, _ := syscall.ParseNetlinkMessage(dump)

	seen := macTable{}
	for _, m := range messages {
		const stateOffset = 8 // in struct ndmsg
		// Skip anything but complete neighbour entries, and the entries that need no ARP
		// (NUD_NOARP), such as those of multicast addresses.
		if m.Header.Type != unix.RTM_NEWNEIGH || len(m.Data) < unix.SizeofNdMsg || binary.NativeEndian.Uint16(m.Data[stateOffset:])&unix.NUD_NOARP != 0 {
			continue
		}

		attributes, _ := netlink.UnmarshalAttributes(m.Data[unix.SizeofNdMsg:])
		var ip, mac []byte
		for _, a := range attributes {
			switch a.Type {
			case unix.NDA_DST:
				ip = a.Data
			case unix.NDA_LLADDR:
				mac = a.Data
			}
		}
		if address, ok := netip.AddrFromSlice(ip); ok && len(mac) == 6 {
			seen[address] = [6]byte(mac)
		}
	}

	return seen
}
