package session

import (
	"net/netip"
	"slices"
)

// Wake is the verb that sends a host a Wake-on-LAN packet. Policies have no such
// word: any grant on the host allows it.
const Wake = "wake"

// Host is an adopted machine in a gateway's LAN.
type Host struct {
	// Name is unique in the site, whose label Site is.
	Name, Site string
	// Address is the one in the LAN.
	Address netip.Addr
	// SSH, Web and VNC are TCP ports.
	SSH, Web, VNC uint16
	// MAC is zero where none was signed.
	MAC [6]byte
}

// String gives "printer.paris".
func (h Host) String() string { return h.Name + "." + h.Site }

// Endpoint is where the sessions of a verb go: the address, and the port if the
// verb has a fixed one.
func (h Host) Endpoint(verb string) string {
	switch verb {
	case "shell":
		return netip.AddrPortFrom(h.Address, h.SSH).String()
	case "view", "control":
		return netip.AddrPortFrom(h.Address, h.VNC).String()
	}
	return h.Address.String()
}

// Host finds a host of this gateway by its name.
func (p Plan) Host(name string) (Host, bool) {
	i := slices.IndexFunc(p.Hosts, func(h Host) bool { return h.Name == name })
	if i < 0 {
		return Host{}, false
	}
	return p.Hosts[i], true
}
