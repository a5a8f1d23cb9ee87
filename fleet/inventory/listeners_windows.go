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

// firstDynamicPort is the start of the range from which Windows chooses ports by itself.
const firstDynamicPort = 49152

type ownedSocket struct {
	protocol string
	address  netip.AddrPort
	pid      uint32
}

// socketTable describes the layout of MIB_TCPROW_OWNER_PID, or of its counterparts for UDP and
// IPv6. The size of a row and the offsets within it are in bytes.
type socketTable struct {
	protocol                                      string
	family                                        uintptr
	rowSize, addressOffset, portOffset, pidOffset int
}

func readWindowsListeners(context.Context, readRequest) (reading, error) {
	var all []ownedSocket
	for _, t := range []socketTable{
		{"tcp", windows.AF_INET, 24, 4, 8, 20},
		{"tcp", windows.AF_INET6, 56, 0, 20, 52},
		{"udp", windows.AF_INET, 12, 0, 4, 8},
		{"udp", windows.AF_INET6, 28, 0, 20, 24},
	} {
		more, err := t.listSockets()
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
	return listenersReading(all, programs, uint32(os.Getpid())), nil
}

// listenersReading lists the sockets, except UDP sockets on dynamic ports, which belong to clients.
// programs maps a process ID to its program's name. Sockets that other hosts can reach are also
// facts, except for the node's own and for transient ones.
func listenersReading(all []ownedSocket, programs map[uint32]string, nodePID uint32) reading {
	order := func(a, b ownedSocket) int {
		return cmp.Or(cmp.Compare(a.address.Port(), b.address.Port()), cmp.Compare(a.protocol, b.protocol), a.address.Compare(b.address))
	}
	slices.SortFunc(all, func(a, b ownedSocket) int { return cmp.Or(order(a, b), cmp.Compare(programs[a.pid], programs[b.pid])) })

	inv, openPorts := &fleetv1.Inventory{}, newFactSet("listener")
	for _, sock := range slices.CompactFunc(all, func(a, b ownedSocket) bool { return order(a, b) == 0 }) {
		ip := sock.address.Addr()
		port := sock.address.Port()
		program := programs[sock.pid]
		if sock.protocol == "udp" && port >= firstDynamicPort {
			continue
		}

		inv.Listeners = append(inv.Listeners, &fleetv1.Listener{Protocol: sock.protocol, Address: ip.String(), Port: uint32(port), Program: program, Loopback: ip.IsLoopback()})
		// A local or transient socket, or one of the node's own, is no fact. Any other socket is a
		// fact under its port or, if the port is dynamic, under its program.
		switch {
		case ip.IsLoopback() || sock.pid == nodePID || winfacts.IsTransientPort(sock.protocol, port, program):
		case port < firstDynamicPort:
			openPorts.values[fmt.Sprintf("%s/%d", sock.protocol, port)] = program
		case program != "":
			openPorts.values[dynamicPortPrefix+program] = program
		}
	}
	return newReading(inv, openPorts)
}

// listSockets fetches the table from Windows. The table starts with the number of rows in four
// bytes.
func (t socketTable) listSockets() (all []ownedSocket, err error) {
	const tcpListeners, udpOwners = 3, 1
	getTable := ifElse(t.protocol == "tcp", getExtendedTCPTable, getExtendedUDPTable)
	class := ifElse[uintptr](t.protocol == "tcp", tcpListeners, udpOwners)

	table := make([]byte, 8<<10)
	for tries := 0; ; tries++ {
		size := uint32(len(table))
		errno, _, _ := getTable.Call(uintptr(unsafe.Pointer(&table[0])), uintptr(unsafe.Pointer(&size)), 0, t.family, class, 0)
		if errno == 0 {
			break
		}
		if windows.Errno(errno) != windows.ERROR_INSUFFICIENT_BUFFER || tries == 5 {
			return nil, windows.Errno(errno)
		}
		table = make([]byte, size+size/4)
	}

	for i := range min(int(binary.LittleEndian.Uint32(table)), (len(table)-4)/t.rowSize) {
		row := table[4+i*t.rowSize:]
		ip, _ := netip.AddrFromSlice(row[t.addressOffset:][:ifElse(t.family == windows.AF_INET, 4, 16)])
		all = append(all, ownedSocket{t.protocol, netip.AddrPortFrom(ip.Unmap(), binary.BigEndian.Uint16(row[t.portOffset:])), binary.LittleEndian.Uint32(row[t.pidOffset:])})
	}
	return all, nil
}
