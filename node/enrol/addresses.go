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

// LearnAddresses stores those addresses of a link that are new to the member of h, and at which a
// verified controller answers. unproven are the other new ones. The invite is not used.
func LearnAddresses(ctx context.Context, h statedir.Files, via *webproxy.Proxy, link invite.Link) (added, unproven []string, _ error) {
	m, key, cache, ok := openStored(h)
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
	return added, unproven, h.AddControllers(found)
}

// LearnAddress is LearnAddresses without a link, which only an admin could make.
func LearnAddress(ctx context.Context, h statedir.Files, via *webproxy.Proxy, address string) error {
	_, key, cache, ok := openStored(h)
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
	return h.AddControllers(found)
}
