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

// Devices resolves what users of this node type, such as a name or an address, into machines. It
// reads the trust log, which has a signed record of every member of the mesh.
type Devices struct {
	View      *view.Cache
	Caller    caller.Keys
	Peers     *presence.Tracker
	Documents *documents.Client
	// Controllers is the transport to the controllers, which hold the catalogue of inventories.
	Controllers rpc.HTTPClient
	// BackupStores returns the stores for backups that this machine knows without a controller. It may
	// be nil.
	BackupStores func() []identity.NodeID

	mirrors mirrors
}

// mirrors are local copies of the controllers' inventory summaries, as of the last search that
// needed them.
type mirrors struct {
	all       search.Mirror
	agentless search.AgentlessMirror // polled devices that do not run warren
}

// visibleLog returns the trust log without the customers that are hidden from this machine, so that
// no search, count or error reveals them.
func (dir *Devices) visibleLog() trust.Shown { return dir.View.Shown(dir.Caller.Self) }

// Host returns the adopted host that name identifies, or nil. An adopted host is an address in a
// site's LAN, such as a printer, that is reached through a gateway.
func (dir *Devices) Host(name string) (*Host, error) { return FindHost(dir.visibleLog(), name) }

// Live returns the machine that name identifies, and fails if it was revoked or removed.
func (dir *Devices) Live(name string) (trust.Device, error) {
	d, err := Find(dir.visibleLog(), name)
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

// Find returns the single machine that name identifies: a plain name, NAME.MESH.internal, overlay
// address, or NodeID prefix. A live machine takes precedence over revoked machines of the same
// name.
func Find(log trust.Shown, name string) (trust.Device, error) {
	name, _ = names.Short(log, strings.TrimSpace(name)) // lower case, without the mesh's domain
	if d, ok := log.DeviceByName(name); ok {
		return d, nil
	}
	if id, err := identity.ParseNodeID(name); err == nil { // a fast path: the console sends hundreds of IDs at once
		if d, ok := log.Device(id); ok {
			return d, nil
		}
	}

	addr, err := netip.ParseAddr(name)
	isAddr := err == nil
	hasAddr := func(d trust.Device) bool { return d.IPv4 == addr || log.Mesh().Address(d.ID) == addr }
	var found []trust.Device
	for d := range log.Devices() {
		switch {
		case isAddr && !d.Revoked && hasAddr(d),
			d.ID.HasPrefix(name),
			d.Name == name:
			found = append(found, d)
		}
	}

	switch len(found) {
	case 0:
		if h, err := FindHost(log, name); err != nil {
			return trust.Device{}, err
		} else if h != nil {
			return trust.Device{}, NotForHosts(h)
		}
		if d, ok := findWithCustomerSuffix(log, name); ok {
			return d, nil
		}

		return trust.Device{}, noDeviceError(log, name, isAddr)
	case 1:
		return found[0], nil
	}

	for _, d := range found {
		if d.Name == name && !d.Revoked {
			return d, nil
		}
	}
	return trust.Device{}, fault.New(fault.Conflict, "%q matches %d devices", name, len(found)).Try("warren devices, then use more of the ID").Says(fault.ManyDevices, name, strconv.Itoa(len(found)))
}

// noDeviceError returns the error for a name that matches nothing, with the most helpful hint.
func noDeviceError(log trust.Shown, name string, isAddr bool) error {
	err := fault.New(fault.NotFound, "no device %q in this mesh", name).Says(fault.NoDevice, name)
	if d, ok := log.FormerlyNamed(name); ok {
		return err.Try("%s, which is its new name", d.Name)
	}
	if len(name) > 0 && len(name) < identity.MinNodePrefix && strings.Trim(name, "0123456789abcdef") == "" {
		return err.Try("warren devices; an ID needs at least %d characters", identity.MinNodePrefix)
	}
	if (isAddr || strings.Contains(name, ".")) && len(log.Sites()) > 0 {
		return err.Try("warren devices, or warren gateway hosts; a LAN host has to be adopted first")
	}
	return err.Try("warren devices")
}

// findWithCustomerSuffix finds the single machine that is called name followed by its customer's
// code. A machine gets that suffix if a hidden customer has already taken the name.
func findWithCustomerSuffix(log trust.Shown, name string) (found trust.Device, ok bool) {
	if hidesCustomers := log.Hides(); !hidesCustomers {
		return found, false
	}

	for d := range log.Devices() {
		if !d.Revoked && d.Customer != "" && d.Name == name+"-"+identity.CustomerCode(d.Customer) {
			if ok { // a second match makes the name ambiguous
				return found, false
			}
			found = d
			ok = true
		}
	}
	return found, ok
}

// NameOf returns a machine's name, or a label with its short ID if it has no record.
func (dir *Devices) NameOf(id identity.NodeID) string {
	if d, ok := dir.visibleLog().Device(id); ok {
		return d.Name
	}
	return "node " + id.Short()
}
