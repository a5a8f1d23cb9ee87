package directory

import (
	"net/netip"
	"strconv"
	"strings"

	"warren/consensus/trust"
	"warren/fleet/search"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/names"
	"warren/node/presence"
	"warren/node/view"
)

// Devices looks up machines on behalf of this node's local callers.
type Devices struct {
	View      *view.Cache
	Caller    caller.Keys
	Peers     *presence.Tracker
	Documents *documents.Client
	// Controllers is the transport to the controllers, which hold the catalogue of inventories.
	Controllers rpc.HTTPClient

	mirrors mirrors
}

// mirrors have the catalogue's summaries as of the last search that needed them.
type mirrors struct {
	all       search.Mirror
	agentless search.AgentlessMirror
}

// visibleLog returns the trust log without the customers that are hidden from this machine, so that
// no search, count or error reveals them.
func (x *Devices) visibleLog() trust.Shown { return x.View.Shown(x.Caller.Self) }

// Host returns the adopted host that word names, or nil.
func (x *Devices) Host(word string) (*Host, error) { return FindHost(x.visibleLog(), word) }

// Live is like Find, but fails if the machine was revoked or removed.
func (x *Devices) Live(word string) (trust.Device, error) {
	d, err := Find(x.visibleLog(), word)
	if err != nil {
		return d, err
	}

	if d.Revoked {
		return d, fault.New(fault.Denied, "device %q was revoked", d.Name).Because("revoked").Try("a new invite, to let it join again").Says(fault.DeviceRevoked, d.Name)
	}
	if d.Removed {
		return d, fault.New(fault.Denied, "a manager has removed device %q", d.Name).Because("revoked").Try("a new invite, to let it join again").Says(fault.DeviceRevoked, d.Name)
	}
	return d, nil
}

// Find returns the single machine that word identifies: by name, NAME.MESH.internal, overlay
// address, or NodeID prefix. A live machine takes precedence over revoked machines of the same
// name.
func Find(log trust.Shown, word string) (trust.Device, error) {
	word, _ = names.Short(log, strings.TrimSpace(word))
	if d, ok := log.DeviceByName(word); ok {
		return d, nil
	}
	if id, err := identity.ParseNodeID(word); err == nil { // a fast path: the console sends hundreds of IDs at once
		if d, ok := log.Device(id); ok {
			return d, nil
		}
	}

	addr, err := netip.ParseAddr(word)
	isAddr := err == nil
	hasAddr := func(d trust.Device) bool { return d.IPv4 == addr || log.Mesh().Address(d.ID) == addr }
	var found []trust.Device
	for d := range log.Devices() {
		switch {
		case isAddr && !d.Revoked && hasAddr(d),
			d.ID.HasPrefix(word),
			d.Name == word:
			found = append(found, d)
		}
	}

	switch len(found) {
	case 0:
		if h, err := FindHost(log, word); err != nil {
			return trust.Device{}, err
		} else if h != nil {
			return trust.Device{}, NotForHosts(h)
		}
		if d, ok := findWithCustomerSuffix(log, word); ok {
			return d, nil
		}

		err := fault.New(fault.NotFound, "no device %q in this mesh", word).Says(fault.NoDevice, word)
		if d, ok := log.FormerlyNamed(word); ok {
			return trust.Device{}, err.Try("%s, which is its new name", d.Name)
		}
		if len(word) > 0 && len(word) < identity.MinNodePrefix && strings.Trim(word, "0123456789abcdef") == "" {
			return trust.Device{}, err.Try("warren devices; an ID needs at least %d characters", identity.MinNodePrefix)
		}
		if (isAddr || strings.Contains(word, ".")) && len(log.Sites()) > 0 {
			return trust.Device{}, err.Try("warren devices, or warren gateway hosts; a LAN host has to be adopted first")
		}
		return trust.Device{}, err.Try("warren devices")
	case 1:
		return found[0], nil
	}

	for _, d := range found {
		if d.Name == word && !d.Revoked {
			return d, nil
		}
	}
	return trust.Device{}, fault.New(fault.Conflict, "%q matches %d devices", word, len(found)).Try("warren devices, then use more of the ID").Says(fault.ManyDevices, word, strconv.Itoa(len(found)))
}

// findWithCustomerSuffix finds the single machine that is called name followed by its customer's
// code. A machine gets that suffix if a hidden customer has already taken the name.
func findWithCustomerSuffix(log trust.Shown, name string) (found trust.Device, ok bool) {
	if !log.Hides() {
		return found, false
	}

	for d := range log.Devices() {
		if !d.Revoked && d.Customer != "" && d.Name == name+"-"+identity.CustomerCode(d.Customer) {
			if ok {
				return found, false
			}
			found = d
			ok = true
		}
	}
	return found, ok
}

// NameOf returns a machine's name, or a label with its short ID if it has no record.
func (x *Devices) NameOf(id identity.NodeID) string {
	if d, ok := x.visibleLog().Device(id); ok {
		return d.Name
	}
	return "node " + id.Short()
}
