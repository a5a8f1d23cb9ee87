package enrol

import (
	"context"
	"slices"

	"warren/consensus/invite"
	"warren/internal/webproxy"
	"warren/node/fault"
	"warren/node/locate"
	"warren/node/statedir"
)

// LearnAddresses lets a member learn new controller addresses from an invite link, without using
// the invite. It stores the new addresses at which a verified controller responds and returns them
// as added. unproven holds the other new addresses.
func LearnAddresses(ctx context.Context, files statedir.Files, via *webproxy.Proxy, link invite.Link) (added, unproven []string, _ error) {
	m, key, cache, ok := openStored(files)
	if !ok {
		return nil, nil, nil
	}

	for _, c := range link.Controllers {
		if c.Node != key.ID() && !slices.Contains(locate.AddressesOf(c.Node, cache, m.Controllers), c.Address) {
			unproven = append(unproven, c.Address)
		}
	}

	found, _ := locate.Prober{Key: key, Proxy: via, Log: cache.Now().Log}.Probe(ctx, unproven)
	for _, c := range found {
		added = append(added, c.Address)
	}
	unproven = slices.DeleteFunc(unproven, func(address string) bool { return slices.Contains(added, address) })
	return added, unproven, files.AddControllers(found)
}

// LearnAddress stores an address if a verified controller responds at it. It needs no invite link,
// which only an admin could create.
func LearnAddress(ctx context.Context, files statedir.Files, via *webproxy.Proxy, address string) error {
	_, key, cache, ok := openStored(files)
	if !ok {
		return fault.New(fault.Conflict, "this machine is not a member of a mesh").Try("warren join LINK")
	}

	found, strangers := locate.Prober{Key: key, Proxy: via, Log: cache.Now().Log}.Probe(ctx, []string{address})
	switch {
	case len(strangers) > 0:
		return fault.New(fault.Denied, "the node at %s is no controller of this mesh: %s", address, fault.Of(strangers[0].Why).Message).Try("another address")
	case len(found) == 0:
		return fault.New(fault.Unavailable, "no controller answers at %s", address).Try("warren status on the controller, and check that its TCP port is open")
	}
	return files.AddControllers(found)
}
