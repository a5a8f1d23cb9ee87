package platform

import (
	"net/netip"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// SystemName returns the operating system's name and version, such as "macOS 15.6".
func SystemName() string {
	version, _ := unix.Sysctl("kern.osproductversion") // the name alone will do
	return strings.TrimSpace("macOS " + version)
}

// Routes would return the IPv4 networks to which this machine has a route. On macOS it returns
// none.
func Routes() []netip.Prefix { return nil }

// Program returns the path with which this binary can start another copy of itself.
func Program() string {
	path, _ := os.Executable() // with an empty path, the start fails and reports an error
	return path
}
