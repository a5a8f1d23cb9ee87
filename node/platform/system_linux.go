package platform

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"io"
	"math/bits"
	"net/netip"
	"os"
	"strings"
)

// SystemName returns the distribution's name from os-release(5), such as "Debian GNU/Linux 12
// (bookworm)". It is empty if unknown.
func SystemName() string {
	f, err := os.Open("/etc/os-release")
	if err != nil {
		return ""
	}
	defer f.Close()
	return prettyName(f)
}

func prettyName(r io.Reader) string {
	for s := bufio.NewScanner(r); s.Scan(); {
		if v, ok := strings.CutPrefix(s.Text(), "PRETTY_NAME="); ok {
			return strings.Trim(v, `"'`)
		}
	}
	return ""
}

// Routes returns the IPv4 networks to which this machine has a route, except for the default route
// (proc(5), /proc/net/route).
func Routes() []netip.Prefix {
	f, err := os.Open("/proc/net/route")
	if err != nil {
		return nil
	}
	defer f.Close()
	return parseRoutes(f)
}

// parseRoutes reads the destination and the mask from columns 2 and 8, which are hexadecimal in the
// machine's byte order. It skips lines that it cannot parse, such as the heading.
func parseRoutes(r io.Reader) []netip.Prefix {
	var out []netip.Prefix
	for s := bufio.NewScanner(r); s.Scan(); {
		fields := strings.Fields(s.Text())
		if len(fields) < 8 {
			continue
		}

		dst, ok := parseHexAddr(fields[1])
		mask, mok := parseHexAddr(fields[7])
		if !ok || !mok || mask == [4]byte{} {
			continue
		}

		ones := bits.OnesCount32(binary.BigEndian.Uint32(mask[:]))
		out = append(out, netip.PrefixFrom(netip.AddrFrom4(dst), ones).Masked())
	}
	return out
}

func parseHexAddr(s string) (out [4]byte, ok bool) {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != 4 {
		return out, false
	}
	binary.NativeEndian.PutUint32(out[:], binary.BigEndian.Uint32(b))
	return out, true
}

// Program returns the path with which this binary can start another copy of itself, even after an
// upgrade has replaced its file.
func Program() string { return "/proc/self/exe" }
