package console

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"io"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// socketOwner returns the UID that owns the client socket of a loopback connection, or noOwner if
// the kernel does not reveal it. It uses sock_diag(7) if available, and otherwise /proc/net/tcp and
// tcp6; see proc_net(5).
func socketOwner(from, to netip.AddrPort) int {
	if diagWorks() {
		if owner, ok := diagOwner(from, to); ok {
			return owner
		}
		return noOwner
	}

	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		f, err := os.Open(table)
		if err != nil {
			continue
		}
		owner, ok := findOwner(f, from, to)
		f.Close()
		if ok {
			return owner
		}
	}
	return noOwner
}

// established is TCP_ESTABLISHED as /proc/net/tcp prints it.
const established = "01"

// findOwner returns the owner of the socket in table that is bound to local and connected to
// remote.
func findOwner(table io.Reader, local, remote netip.AddrPort) (owner int, ok bool) {
	for s := bufio.NewScanner(table); s.Scan(); {
		// sl local_address rem_address st tx:rx tr:when retrnsmt uid ...
		field := strings.Fields(s.Text())
		if len(field) < 8 {
			continue
		}

		address, ok := parseTableAddress(field[1])
		if !ok || address != local {
			continue
		}
		if address, ok = parseTableAddress(field[2]); !ok || address != remote {
			continue
		}

		// A socket that no process holds any more is listed as root's.
		if field[3] != established {
			return 0, false
		}
		uid, err := strconv.ParseUint(field[7], 10, 31)
		if err != nil {
			return 0, false
		}
		return int(uid), true
	}
	return 0, false
}

// parseTableAddress parses an address such as "0100007F:1E64": hexadecimal 32-bit words in native
// byte order, and then the port. It converts an IPv4-mapped IPv6 address to IPv4.
func parseTableAddress(text string) (netip.AddrPort, bool) {
	host, port, ok := strings.Cut(text, ":")
	raw, err := hex.DecodeString(host)
	n, err2 := strconv.ParseUint(port, 16, 16)
	isParsed := ok && err == nil && err2 == nil
	if !isParsed || len(raw)%4 != 0 {
		return netip.AddrPort{}, false
	}

	for i := 0; i < len(raw); i += 4 {
		binary.NativeEndian.PutUint32(raw[i:], binary.BigEndian.Uint32(raw[i:]))
	}
	a, ok := netip.AddrFromSlice(raw)
	return netip.AddrPortFrom(a.Unmap(), uint16(n)), ok
}
