package session

import (
	"net/netip"
	"slices"
)

// Wake is the verb that sends a host a Wake-on-LAN packet. Policies do not name this verb: any
// grant on the host allows it.
const Wake = "wake"

// Host is a machine in a gateway's LAN that the gateway has adopted, so that technicians can reach
// it by name.
type Host struct {
	// Name is unique within the site. Site is the site's label.
	Name, Site string
	// Address is the host's address in the LAN.
	Address netip.Addr
	// SSH, Web and VNC are TCP ports.
	SSH, Web, VNC uint16
	// MAC is zero if no MAC address was signed.
	MAC [6]byte
}

// String returns the name and the site, as in "printer.paris".
func (h Host) String() string { return h.Name + "." + h.Site }

// Endpoint returns the destination of a verb's sessions: the address, with the port if the verb
// has a fixed one.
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
