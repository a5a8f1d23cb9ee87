package console

import (
	"encoding/binary"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Sizes of the messages of sock_diag(7) and offsets within them, from
// include/uapi/linux/inet_diag.h.
const (
	diagHeaderSize  = 16
	diagRequestSize = diagHeaderSize + 56
	diagStateOffset = diagHeaderSize + 1
	diagUIDOffset   = diagHeaderSize + 64
	diagReplySize   = diagHeaderSize + 72
	diagTimeout     = time.Second
)

// diagOwner asks the kernel for the UID that owns the socket that is bound to local and connected
// to remote. The query takes the same time however many sockets exist, whereas the tables in /proc
// grow with the connections that other users open and close.
func diagOwner(local, remote netip.AddrPort) (owner int, ok bool) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0, false
	}
	defer unix.Close(fd)

	timeout := unix.NsecToTimeval(int64(diagTimeout))
	if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &timeout); err != nil {
		return 0, false
	}
	if err := unix.Sendto(fd, encodeDiagRequest(local, remote), 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return 0, false
	}

	response := make([]byte, 4096)
	n, _, err := unix.Recvfrom(fd, response, 0)
	if err != nil {
		return 0, false
	}
	return parseDiagReply(response[:n])
}

func encodeDiagRequest(local, remote netip.AddrPort) []byte {
	q := make([]byte, diagRequestSize)
	binary.NativeEndian.PutUint32(q, diagRequestSize)
	binary.NativeEndian.PutUint16(q[4:], unix.SOCK_DIAG_BY_FAMILY)
	binary.NativeEndian.PutUint16(q[6:], unix.NLM_F_REQUEST)

	body := q[diagHeaderSize:]
	body[0] = unix.AF_INET6
	body[1] = unix.IPPROTO_TCP
	if local.Addr().Is4() {
		body[0] = unix.AF_INET
	}
	binary.NativeEndian.PutUint32(body[4:], ^uint32(0)) // every state
	binary.BigEndian.PutUint16(body[8:], local.Port())
	binary.BigEndian.PutUint16(body[10:], remote.Port())
	copy(body[12:], local.Addr().AsSlice())
	copy(body[28:], remote.Addr().AsSlice())
	binary.NativeEndian.PutUint64(body[48:], ^uint64(0)) // no cookie
	return q
}

// parseDiagReply returns the owner in the kernel's reply, if the socket is established.
func parseDiagReply(response []byte) (owner int, ok bool) {
	if len(response) < diagReplySize || binary.NativeEndian.Uint16(response[4:]) != unix.SOCK_DIAG_BY_FAMILY || response[diagStateOffset] != unix.BPF_TCP_ESTABLISHED {
		return 0, false
	}
	return int(binary.NativeEndian.Uint32(response[diagUIDOffset:])), true
}

// diagWorks reports whether the kernel supports sock_diag, by querying a test connection of this
// process. The result cannot change, so it is computed once.
//
//nolint:gochecknoglobals // a constant that has to be asked for
var diagWorks = sync.OnceValue(func() bool {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return false
	}
	defer l.Close()

	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return false
	}
	defer c.Close()

	local, err := netip.ParseAddrPort(c.LocalAddr().String())
	if err != nil {
		return false
	}
	remote, err := netip.ParseAddrPort(c.RemoteAddr().String())
	if err != nil {
		return false
	}

	_, ok := diagOwner(local, remote)
	return ok
})
