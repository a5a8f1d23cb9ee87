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

// sockets reads listening ports.
type sockets struct {
	machine
	// owners has the sockets of the last reading by inode, since finding an owner
	// means looking at every open file. It is nil before the first reading.
	owners map[string]owner
}

type owner struct {
	searched bool
	pid      int
	program  string
	// sibling tells that it runs the same file as the node. A name could be anybody's.
	sibling bool
}

type socket struct {
	protocol string
	address  netip.AddrPort
	inode    string
}

// firstSearch bounds the open files that are looked at while the node starts.
const firstSearch = 2000

// anyPort, followed by a program, names its listeners on ports that the kernel
// chose. They are different after each start.
const anyPort = "tcp/* "

func portOf(subject string) string {
	return pick(strings.HasPrefix(subject, anyPort), "a dynamic TCP port", subject)
}

func (s *sockets) read(ctx context.Context, _ request) (reading, error) {
	all, err := s.listening()
	if err != nil {
		return reading{}, err
	}
	low := uint16(32768)
	high := uint16(60999)
	_, _ = fmt.Sscan(s.text("/proc/sys/net/ipv4/ip_local_port_range"), &low, &high) // else the kernel's default
	dynamic := func(k socket) bool { return k.address.Port() >= max(low, 32768) && k.address.Port() <= high }
	// Clients' UDP sockets look like listeners.
	client := func(k socket) bool { return k.protocol == "udp" && k.address.Port() >= low && k.address.Port() <= high }

	last := s.owners
	s.owners = map[string]owner{}
	wanted := map[string]bool{}
	all = slices.DeleteFunc(all, func(k socket) bool {
		o, lasting := last[k.inode]
		s.owners[strings.Clone(k.inode)] = o
		if client(k) && !lasting {
			return true
		}
		if !o.searched {
			wanted[k.inode] = true
		}
		return false
	})
	s.findOwners(ctx, wanted, pick(last == nil, firstSearch, math.MaxInt))

	inv := &fleetv1.Inventory{}
	open := factsOf("listener")
	complete := true
	for _, k := range all {
		o, ip := s.owners[k.inode], k.address.Addr()
		inv.Listeners = append(inv.Listeners, &fleetv1.Listener{
			Protocol: k.protocol, Address: ip.String(), Port: uint32(k.address.Port()), Program: o.program, Loopback: ip.IsLoopback(),
		})
		dhcp := k.protocol == "udp" && (k.address.Port() == 68 || k.address.Port() == 546)
		switch {
		case ip.IsLoopback() || ip.IsMulticast() || o.pid == s.pid || client(k) || dhcp:
		case o.sibling && k.protocol == "udp": // another node's WireGuard and relay, as in the demo
		case !dynamic(k):
			open.values[fmt.Sprintf("%s/%d", k.protocol, k.address.Port())] = o.program
		case !o.searched:
			complete = false
		case o.program != "":
			open.values[anyPort+o.program] = o.program
		}
	}
	if !complete {
		return found(inv), nil
	}
	return found(inv, open), nil
}

// ListeningSockets returns the addresses at which programs of this Linux machine listen, by "tcp" and "udp".
func ListeningSockets() (map[string][]netip.AddrPort, error) {
	all, err := new(sockets).listening()
	byProtocol := map[string][]netip.AddrPort{}
	for _, s := range all {
		byProtocol[s.protocol] = append(byProtocol[s.protocol], s.address)
	}
	return byProtocol, err
}

// listening lists sockets by port, one for each address.
func (s *sockets) listening() (all []socket, err error) {
	for _, table := range []string{"tcp", "tcp6", "udp", "udp6"} {
		err := s.parseFile("/proc/net/"+table, func(r io.Reader) error {
			more, err := parseSockets(r, table[:3])
			all = append(all, more...)
			return err
		})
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

// parseSockets reads a table of proc_net(5).
func parseSockets(r io.Reader, protocol string) (all []socket, err error) {
	const listen, unconnected = "0A", "07"
	scanner := bufio.NewScanner(r)
	scanner.Scan() // the heading
	for scanner.Scan() {
		f := strings.Fields(scanner.Text())
		if len(f) < 10 || protocol == "udp" && f[3] != unconnected {
			continue
		}
		if protocol == "tcp" && f[3] != listen {
			break // listeners come first, and a server has very many connections
		}
		host, service, _ := strings.Cut(f[1], ":")
		raw, _ := hex.DecodeString(host)
		for i := 0; i+4 <= len(raw); i += 4 {
			binary.NativeEndian.PutUint32(raw[i:], binary.BigEndian.Uint32(raw[i:]))
		}
		ip, ok := netip.AddrFromSlice(raw)
		if port, err := strconv.ParseUint(service, 16, 16); ok && err == nil {
			all = append(all, socket{protocol, netip.AddrPortFrom(ip.Unmap(), uint16(port)), f[9]})
		}
	}
	return all, scanner.Err()
}

// findOwners looks for inodes among at most budget open files. Of processes that
// share a socket the oldest owns it, but init only if no other does.
func (s *sockets) findOwners(ctx context.Context, wanted map[string]bool, budget int) {
	if len(wanted) == 0 {
		return
	}
	pids, _ := s.names("/proc")
	pids = slices.DeleteFunc(pids, func(name string) bool { return number(name) <= 1 })
	slices.SortFunc(pids, func(a, b string) int { return cmp.Compare(number(a), number(b)) })
	for _, pid := range append(pids, "1") {
		dir := "/proc/" + pid
		files, _ := s.names(dir + "/fd") // gone, or another user's
		if budget -= len(files); budget < 0 || ctx.Err() != nil {
			return
		}
		for _, fd := range files {
			target, _ := os.Readlink(s.path(dir + "/fd/" + fd))
			if inode, ok := strings.CutPrefix(strings.TrimSuffix(target, "]"), "socket:["); ok && wanted[inode] {
				s.owners[inode] = owner{true, int(number(pid)), s.text(dir + "/comm"), s.runsOwnProgram(dir)}
				delete(wanted, inode)
				if len(wanted) == 0 {
					return
				}
			}
		}
	}
	for inode := range wanted {
		s.owners[inode] = owner{searched: true}
	}
}

// runsOwnProgram takes a process's folder in /proc.
func (s *sockets) runsOwnProgram(dir string) bool {
	own, ownErr := os.Stat(s.path("/proc/self/exe"))
	other, err := os.Stat(s.path(dir + "/exe"))
	return ownErr == nil && err == nil && os.SameFile(own, other)
}
