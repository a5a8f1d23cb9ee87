package inventory

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// socketReader reads the listening ports of a Linux machine.
type socketReader struct {
	machine
	// owners caches the owners of the last reading's sockets by inode, since finding an owner means
	// looking at every open file. It is nil before the first reading.
	owners map[string]socketOwner
}

// socketOwner is the process that has a socket open.
type socketOwner struct {
	// searched is true once a search has found the owner, or has finished without one.
	searched bool
	pid      int
	program  string
	// isWarren is true if the process runs the same executable file as this node. Its name would
	// prove nothing, since any process can take that name.
	isWarren bool
}

type socket struct {
	protocol string
	address  netip.AddrPort
	inode    string
}

// firstSearchLimit bounds the open files that the first reading looks at, while the node starts.
const firstSearchLimit = 2000

// dynamicPortPrefix, followed by a program's name, is the subject for that program's listeners on
// ports that the kernel chose. The port is left out because it differs after each start.
const dynamicPortPrefix = "tcp/* "

// describePort returns the words for a listener's subject in an event summary.
func describePort(subject string) string {
	return ifElse(strings.HasPrefix(subject, dynamicPortPrefix), "a dynamic TCP port", subject)
}

// readListeners lists the listening sockets with their programs. Those that other hosts can reach
// are also facts, except for warren's own sockets and those of clients.
func (s *socketReader) readListeners(ctx context.Context, _ readRequest) (reading, error) {
	all, err := s.listSockets()
	if err != nil {
		return reading{}, err
	}

	low := uint16(32768)
	high := uint16(60999)
	// If the range cannot be read, the kernel's defaults above apply.
	_, _ = fmt.Sscan(s.readText("/proc/sys/net/ipv4/ip_local_port_range"), &low, &high)
	// The kernel picks a port from low to high for a program that asks for no particular one. Such
	// a port is called dynamic here, but a port below 32768 never is, even if the range starts
	// lower.
	isDynamic := func(sock socket) bool { return sock.address.Port() >= max(low, 32768) && sock.address.Port() <= high }
	// UDP has no listening state, so a client's unconnected socket looks like a server's. Any UDP
	// socket with a port in the kernel's range may therefore be a client's.
	mayBeClient := func(sock socket) bool {
		return sock.protocol == "udp" && sock.address.Port() >= low && sock.address.Port() <= high
	}

	// This pass does three things. It copies the known owners of the sockets that are still open
	// into a fresh cache. It drops a possible client that was not open at the last reading, but
	// caches its inode, so that the next reading lists it if it is still open. And it collects in
	// ownerless the remaining sockets whose owner has yet to be searched for.
	previousOwners := s.owners
	s.owners = map[string]socketOwner{}
	ownerless := map[string]bool{}
	all = slices.DeleteFunc(all, func(sock socket) bool {
		owner, wasOpen := previousOwners[sock.inode]
		s.owners[strings.Clone(sock.inode)] = owner
		if mayBeClient(sock) && !wasOpen {
			return true
		}
		if !owner.searched {
			ownerless[sock.inode] = true
		}
		return false
	})
	s.findOwners(ctx, ownerless, ifElse(previousOwners == nil, firstSearchLimit, math.MaxInt))

	inv := &fleetv1.Inventory{}
	openPorts := newFactSet("listener")
	factsComplete := true
	for _, sock := range all {
		owner, ip := s.owners[sock.inode], sock.address.Addr()
		inv.Listeners = append(inv.Listeners, &fleetv1.Listener{
			Protocol: sock.protocol, Address: ip.String(), Port: uint32(sock.address.Port()), Program: owner.program, Loopback: ip.IsLoopback(),
		})

		isDHCPClient := sock.protocol == "udp" && (sock.address.Port() == 68 || sock.address.Port() == 546)
		// Every socket is listed in the inventory above, but only some become facts in openPorts,
		// which are compared between readings to yield events. The first two cases are empty
		// because their sockets are not facts.
		switch {
		case ip.IsLoopback() || ip.IsMulticast() || owner.pid == s.pid || mayBeClient(sock) || isDHCPClient:
		case owner.isWarren && sock.protocol == "udp": // another node's WireGuard and relay, as in the demo
		// A fixed port is recorded under its protocol and number, such as "tcp/22".
		case !isDynamic(sock):
			openPorts.values[fmt.Sprintf("%s/%d", sock.protocol, sock.address.Port())] = owner.program
		// The port is dynamic, and the search ended before it found the owner.
		case !owner.searched:
			factsComplete = false
		// A dynamic port differs after each start, so it is recorded under its program's name. If
		// the search finished without finding a program, the port is left out.
		case owner.program != "":
			openPorts.values[dynamicPortPrefix+owner.program] = owner.program
		}
	}

	// A dynamic port is named after its program. While an owner is still unknown, report no facts.
	if !factsComplete {
		return newReading(inv), nil
	}
	return newReading(inv, openPorts), nil
}

// ListeningSockets returns the addresses on which this Linux machine's programs listen. The map's
// keys are "tcp" and "udp".
func ListeningSockets() (map[string][]netip.AddrPort, error) {
	all, err := new(socketReader).listSockets()
	byProtocol := map[string][]netip.AddrPort{}
	for _, s := range all {
		byProtocol[s.protocol] = append(byProtocol[s.protocol], s.address)
	}
	return byProtocol, err
}

// listSockets returns the listening sockets sorted by port, with one entry for each protocol and
// address.
func (s *socketReader) listSockets() (all []socket, err error) {
	for _, table := range []string{"tcp", "tcp6", "udp", "udp6"} {
		err := s.parseFile("/proc/net/"+table, func(r io.Reader) error {
			more, err := parseSockets(r, table[:3])
			all = append(all, more...)
			return err
		})
		// Only the table for TCP over IPv4 must exist.
		if err != nil && (table == "tcp" || !errors.Is(err, fs.ErrNotExist)) {
			return nil, err
		}
	}

	order := func(a, b socket) int {
		return cmp.Or(cmp.Compare(a.address.Port(), b.address.Port()), cmp.Compare(a.protocol, b.protocol), a.address.Compare(b.address))
	}
	slices.SortStableFunc(all, order)
	return slices.CompactFunc(all, func(a, b socket) bool { return order(a, b) == 0 }), nil
}

// parseSockets returns the listening sockets from a table of proc_net(5).
func parseSockets(r io.Reader, protocol string) (all []socket, err error) {
	const stateListen, stateUnconnected = "0A", "07"
	scanner := bufio.NewScanner(r)
	scanner.Scan() // the heading
	for scanner.Scan() {
		fields := strings.Fields(scanner.Text())
		if len(fields) < 10 || protocol == "udp" && fields[3] != stateUnconnected {
			continue
		}
		if protocol == "tcp" && fields[3] != stateListen {
			break // listeners come first, and a server has very many connections
		}

		// The kernel prints an address as 32-bit words in the machine's byte order.
		hexAddress, hexPort, _ := strings.Cut(fields[1], ":")
		raw, _ := hex.DecodeString(hexAddress)
		for i := 0; i+4 <= len(raw); i += 4 {
			binary.NativeEndian.PutUint32(raw[i:], binary.BigEndian.Uint32(raw[i:]))
		}
		ip, ok := netip.AddrFromSlice(raw)
		if port, err := strconv.ParseUint(hexPort, 16, 16); ok && err == nil {
			all = append(all, socket{protocol, netip.AddrPortFrom(ip.Unmap(), uint16(port)), fields[9]})
		}
	}
	return all, scanner.Err()
}

// findOwners looks for the wanted socket inodes among at most maxFiles open files, and records
// their owners in s.owners. If several processes share a socket, the one with the lowest ID is the
// owner, but init only if no other process has it open.
func (s *socketReader) findOwners(ctx context.Context, wanted map[string]bool, maxFiles int) {
	if len(wanted) == 0 {
		return
	}

	pids, _ := s.listFolder("/proc")
	pids = slices.DeleteFunc(pids, func(name string) bool { return parseNumber(name) <= 1 })
	slices.SortFunc(pids, func(a, b string) int { return cmp.Compare(parseNumber(a), parseNumber(b)) })
	for _, pid := range append(pids, "1") {
		dir := "/proc/" + pid
		files, _ := s.listFolder(dir + "/fd") // the process may have ended, or belong to another user
		if maxFiles -= len(files); maxFiles < 0 || ctx.Err() != nil {
			return
		}

		for _, fd := range files {
			target, _ := os.Readlink(s.fullPath(dir + "/fd/" + fd))
			if inode, ok := strings.CutPrefix(strings.TrimSuffix(target, "]"), "socket:["); ok && wanted[inode] {
				s.owners[inode] = socketOwner{true, int(parseNumber(pid)), s.readText(dir + "/comm"), s.runsSameExecutable(dir)}
				delete(wanted, inode)
				if len(wanted) == 0 {
					return
				}
			}
		}
	}

	for inode := range wanted {
		s.owners[inode] = socketOwner{searched: true}
	}
}

// runsSameExecutable reports whether the process with the given folder in /proc runs the same file
// as this node.
func (s *socketReader) runsSameExecutable(procDir string) bool {
	own, ownErr := os.Stat(s.fullPath("/proc/self/exe"))
	other, err := os.Stat(s.fullPath(procDir + "/exe"))
	return ownErr == nil && err == nil && os.SameFile(own, other)
}
