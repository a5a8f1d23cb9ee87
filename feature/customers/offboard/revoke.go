package offboard

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/fault"
)

const (
	// batch is how many revocations one command carries, and orderWait how long controllers
	// have for it.
	batch, orderWait = trust.MaxFolds, 5 * time.Second
	// singly is how many are revoked at a time where no controller takes a batch.
	singly = 32
)

// Revoke implements OffboardingService.
func (s service) Revoke(ctx context.Context, req *customerv1.RevokeGroupRequest) (*customerv1.Offboarding, error) {
	a, err := s.admin(ctx)
	if err != nil {
		return nil, err
	}
	members, err := a.group(req.GetSelector())
	if err != nil {
		return nil, err
	}
	if !identity.ValidText(req.GetReason(), trust.MaxReason) {
		return nil, fault.New(fault.Invalid, "the reason must be one line of at most %d bytes", trust.MaxReason).Try("a shorter one")
	}
	found := &step{}
	all := a.revocable(members, found)
	out := &customerv1.Offboarding{Items: found.items, Left: found.left, Shown: found.digest()}
	if len(found.items) == 0 {
		return nil, fault.New(fault.Conflict, "%.80q stands only for controllers and machines of admins, which are revoked one by one", req.GetSelector()).
			Try("warren revoke %s --reason TEXT", members[0].Name)
	}
	if err := found.isAsShown(req.GetShown()); err != nil || req.GetDryRun() {
		return out, err
	}
	entered, err := a.revoke(ctx, all, req.GetReason())
	out.Outcome = "spreading"
	if entered {
		out.Outcome = "entered"
	}
	return out, err
}

// group gives the members of a tag, a site or a customer that are not revoked. A site's name
// that several customers have is refused.
func (a *admin) group(word string) (members []trust.Device, _ error) {
	in := search.Group(word)
	if kind, name, _ := strings.Cut(word, ":"); in == nil || strings.TrimSpace(name) == "" || kind == "customer" && identity.CustomerCode(name) == "" {
		return nil, fault.New(fault.Invalid, "%.80q names no tag, site or customer", word).Try("tag:T, site:S or customer:C")
	}
	for d := range a.log().Devices() {
		if d.Revoked || !in(&fleetv1.DeviceRecord{Tags: d.Tags, Site: d.Site, Customer: d.Customer}) {
			continue
		}
		if members = append(members, d); strings.HasPrefix(word, "site:") && d.Site != members[0].Site {
			return nil, fault.New(fault.Conflict, "%.80q stands for several sites", word).Try("%q or %q", "site:"+members[0].Site, "site:"+d.Site)
		}
	}
	if len(members) == 0 {
		return nil, fault.New(fault.NotFound, "no machine matches %.80q", word).Try("warren devices")
	}
	return members, nil
}

// spared says why a machine is revoked only by its name, since the mesh depends on it. It is
// empty for any other.
func (a *admin) spared(id identity.NodeID) string {
	switch t, _ := a.log().TechnicianOfNode(id); {
	case a.log().IsController(id):
		return "controller"
	case id == a.caller.Self:
		return "own"
	case t.Admin && !t.Revoked:
		return "admin"
	}
	return ""
}

// targets are revoked together.
type targets struct {
	members     []trust.Device
	technicians []trust.Technician
}

// revocable lists machines with their WireGuard clients, and the technicians who work from them.
func (a *admin) revocable(members []trust.Device, s *step) (out targets) {
	log, goes := a.log(), map[identity.NodeID]bool{}
	for _, d := range members {
		why := a.spared(d.ID)
		goes[d.ID] = why == ""
		if why != "" && !d.Revoked {
			s.left = append(s.left, &item{Kind: "machine", Name: d.Name, Id: d.ID.String(), Note: why})
		}
	}
	for d := range log.Devices() {
		kind := "machine"
		if d.Client != nil {
			kind = "client"
			goes[d.ID] = goes[d.ID] || goes[d.Client.Gateway]
		}
		if goes[d.ID] && !d.Revoked {
			out.members = append(out.members, d)
			s.add(&item{Kind: kind, Name: d.Name, Id: d.ID.String()}, nil)
		}
	}
	for _, t := range log.Technicians() {
		if goes[t.Node] && !t.Revoked && !t.Admin {
			out.technicians = append(out.technicians, t)
			s.add(&item{Kind: "technician", Name: t.Name}, nil)
		}
	}
	return out
}

// revoke orders revocations in batches. Where no controller takes those, because it is down or
// older, they go one by one and by gossip too. entered tells that controllers have them all.
func (a *admin) revoke(ctx context.Context, t targets, reason string) (entered bool, err error) {
	var all []*warrenv1.Statement
	sign := func(kind warrenv1.RevocationKind, target []byte) {
		signed, failed := trust.SignRevocation(a.log().Mesh(), kind, target, reason, time.Now(), a.key)
		all = append(all, signed)
		err = errors.Join(err, failed)
	}
	for _, one := range t.technicians {
		sign(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, one.Key)
	}
	for _, d := range t.members {
		sign(warrenv1.RevocationKind_REVOCATION_KIND_NODE, d.ID[:])
	}
	if err != nil {
		return false, err
	}
	for part := range slices.Chunk(all, batch) {
		bounded, cancel := context.WithTimeout(ctx, orderWait)
		_, err := a.records.Propose(bounded, &warrenv1.Revoked{Revocation: part[0], More: part[1:]})
		cancel()
		if err != nil {
			return a.revokeSingly(ctx, t, reason)
		}
	}
	return true, nil
}

func (a *admin) revokeSingly(ctx context.Context, t targets, reason string) (entered bool, _ error) {
	var g errgroup.Group
	var spreading atomic.Bool
	g.SetLimit(singly)
	revoke := func(req *warrenv1.RevokeRequest) {
		g.Go(func() error {
			r, err := a.needs.Nodes.Revoke(ctx, req)
			if r.GetOutcome() == "spreading" {
				spreading.Store(true)
			}
			if fault.KindOf(err) == fault.Conflict { // it has gone with its gateway, its machine or a batch
				return nil
			}
			return err
		})
	}
	for _, one := range t.technicians {
		revoke(&warrenv1.RevokeRequest{Target: one.Name, Technician: true, Reason: reason})
	}
	for _, d := range t.members {
		revoke(&warrenv1.RevokeRequest{Target: d.ID.String(), Reason: reason})
	}
	err := g.Wait()
	return !spreading.Load(), err
}
