package inventory

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/windows"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/winsys"
	"warren/fleet/inventory/internal/winfacts"
)

// firstDynamicPort begins the range that Windows chooses ports from.
const firstDynamicPort = 49152

type ownedSocket struct {
	protocol string
	address  netip.AddrPort
	pid      uint32
}

// socketTable is the layout of MIB_TCPROW_OWNER_PID and its three siblings.
type socketTable struct {
	protocol                string
	family                  uintptr
	row, address, port, pid int
}

func windowsListeners(context.Context, request) (reading, error) {
	var all []ownedSocket
	for _, t := range []socketTable{
		{"tcp", windows.AF_INET, 24, 4, 8, 20},
		{"tcp", windows.AF_INET6, 56, 0, 20, 52},
		{"udp", windows.AF_INET, 12, 0, 4, 8},
		{"udp", windows.AF_INET6, 28, 0, 20, 24},
	} {
		more, err := t.read()
		if err != nil && t.family == windows.AF_INET { // IPv6 may be switched off
			return reading{}, fmt.Errorf("list %s ports: %w", t.protocol, err)
		}
		all = append(all, more...)
	}
	processes, err := winsys.Processes()
	if err != nil {
		return reading{}, err
	}
	programs := map[uint32]string{}
	for _, p := range processes {
		programs[p.PID] = p.Name
	}
	return judgeListeners(all, programs, uint32(os.Getpid())), nil
}

// judgeListeners leaves out UDP sockets on dynamic ports, which are clients'.
func judgeListeners(all []ownedSocket, programs map[uint32]string, node uint32) reading {
	order := func(a, b ownedSocket) int {
		return cmp.Or(cmp.Compare(a.address.Port(), b.address.Port()), cmp.Compare(a.protocol, b.protocol), a.address.Compare(b.address))
	}
	slices.SortFunc(all, func(a, b ownedSocket) int { return cmp.Or(order(a, b), cmp.Compare(programs[a.pid], programs[b.pid])) })
	inv, open := &fleetv1.Inventory{}, factsOf("listener")
	for _, k := range slices.CompactFunc(all, func(a, b ownedSocket) bool { return order(a, b) == 0 }) {
		ip := k.address.Addr()
		port := k.address.Port()
		program := programs[k.pid]
		if k.protocol == "udp" && port >= firstDynamicPort {
			continue
		}
		inv.Listeners = append(inv.Listeners, &fleetv1.Listener{Protocol: k.protocol, Address: ip.String(), Port: uint32(port), Program: program, Loopback: ip.IsLoopback()})
		switch {
		case ip.IsLoopback() || k.pid == node || winfacts.ComesAndGoes(k.protocol, port, program):
		case port < firstDynamicPort:
			open.values[fmt.Sprintf("%s/%d", k.protocol, port)] = program
		case program != "":
			open.values[anyPort+program] = program
		}
	}
	return found(inv, open)
}

func (t socketTable) read() (all []ownedSocket, err error) {
	const tcpListeners, udpOwners = 3, 1
	get := pick(t.protocol == "tcp", getExtendedTCPTable, getExtendedUDPTable)
	class := pick[uintptr](t.protocol == "tcp", tcpListeners, udpOwners)
	table := make([]byte, 8<<10)
	for tries := 0; ; tries++ {
		size := uint32(len(table))
		failure, _, _ := get.Call(uintptr(unsafe.Pointer(&table[0])), uintptr(unsafe.Pointer(&size)), 0, t.family, class, 0)
		if failure == 0 {
			break
		}
		if windows.Errno(failure) != windows.ERROR_INSUFFICIENT_BUFFER || tries == 5 {
			return nil, windows.Errno(failure)
		}
		table = make([]byte, size+size/4)
	}
	for i := range min(int(binary.LittleEndian.Uint32(table)), (len(table)-4)/t.row) {
		row := table[4+i*t.row:]
		ip, _ := netip.AddrFromSlice(row[t.address:][:pick(t.family == windows.AF_INET, 4, 16)])
		all = append(all, ownedSocket{t.protocol, netip.AddrPortFrom(ip.Unmap(), binary.BigEndian.Uint16(row[t.port:])), binary.LittleEndian.Uint32(row[t.pid:])})
	}
	return all, nil
}
