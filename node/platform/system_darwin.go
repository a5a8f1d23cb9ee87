package platform

import (
	"net/netip"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// SystemName is the system's name and version, such as "macOS 15.6".
func SystemName() string {
	version, _ := unix.Sysctl("kern.osproductversion") // the name alone will do
	return strings.TrimSpace("macOS " + version)
}

// Routes are the IPv4 networks this machine has a route to, as far as this
// system tells.
func Routes() []netip.Prefix { return nil }

// Program is the path by which this program starts itself anew.
func Program() string {
	path, _ := os.Executable() // without it, starting fails and says so
	return path
}
