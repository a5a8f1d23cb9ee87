package console

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/node/platform"
)

// otherOwner stands for the owner of a connection whose process this process may not inspect. That
// owner is some other user, and is treated as unknown to the node.
const otherOwner = -2

// socketOwner returns the user whose process owns the client socket of a loopback connection, or
// noOwner if Windows does not reveal it.
func socketOwner(from, to netip.AddrPort) int {
	for _, family := range []tcpFamily{
		{id: windows.AF_INET, row: 24, address: 4, local: 4, remote: 12, port: 4, state: 0, pid: 20},
		{id: windows.AF_INET6, row: 56, address: 16, local: 0, remote: 24, port: 20, state: 48, pid: 52},
	} {
		pid, ok := family.findProcess(family.readTable(), from, to)
		if !ok || pid == 0 {
			continue
		}

		if uid, err := platform.ProcessUID(pid); err == nil {
			return uid
		}
		return otherOwner
	}
	return noOwner
}

// tcpFamily is the layout of MIB_TCPROW_OWNER_PID or MIB_TCP6ROW_OWNER_PID, in bytes.
type tcpFamily struct {
	id            uintptr
	row, address  int // sizes
	local, remote int // offsets of the addresses in a row
	port          int // offset of a port from its address
	state, pid    int // offsets in a row
}

// readTable returns the rows of all connections from GetExtendedTcpTable, or nil on failure.
func (f tcpFamily) readTable() []byte {
	get := windows.NewLazySystemDLL("iphlpapi.dll").NewProc("GetExtendedTcpTable")
	if get.Find() != nil {
		return nil
	}

	const connections = 4 // TCP_TABLE_OWNER_PID_CONNECTIONS
	size := uint32(16 << 10)
	for range 4 { // the table may grow between two calls
		size += size / 4
		table := make([]byte, size)
		code, _, _ := get.Call(uintptr(unsafe.Pointer(&table[0])), uintptr(unsafe.Pointer(&size)), 0, f.id, connections, 0)
		if code == 0 {
			return table[4:min(len(table), 4+f.row*int(binary.LittleEndian.Uint32(table)))]
		}
		if windows.Errno(code) != windows.ERROR_INSUFFICIENT_BUFFER {
			break
		}
	}
	return nil
}

// findProcess returns the process whose socket is bound to local and connected to remote.
func (f tcpFamily) findProcess(rows []byte, local, remote netip.AddrPort) (pid uint32, ok bool) {
	const established = 5 // MIB_TCP_STATE_ESTAB
	parseEndpoint := func(b []byte) netip.AddrPort {
		a, _ := netip.AddrFromSlice(b[:f.address])
		return netip.AddrPortFrom(a.Unmap(), binary.BigEndian.Uint16(b[f.port:]))
	}

	for row := range slices.Chunk(rows, f.row) {
		isMatch := len(row) == f.row && parseEndpoint(row[f.local:]) == local && parseEndpoint(row[f.remote:]) == remote
		if isMatch && binary.LittleEndian.Uint32(row[f.state:]) == established {
			return binary.LittleEndian.Uint32(row[f.pid:]), true
		}
	}
	return 0, false
}
