package policy

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Grace is how long a machine's record still counts before it begins and after
// it ends. It bridges clocks that are wrong, and a renewal that found nobody
// to sign it; authority to act does not get it, see Members.
const Grace = 7 * 24 * time.Hour

// Members are the machines and technicians of log that are in force at now:
// not revoked and within their validity. Machines have Grace, and controllers
// never end, since whoever cannot meet a controller cannot be renewed.
// Technicians, clients and final records end to the second, and a client also with its gateway.
// While the clock is Behind, none of these three is a member if it has an end.
// until is when the answer changes by the passing of time alone; zero is never. Whoever keeps
// the answers of a policy calls Policy.Members.
func Members(log trust.Records, now time.Time) (dir Directory, until time.Time) {
	return members(log, now, func(trust.Device) bool { return true })
}

// members lists of the machines in force those that are to be kept.
func members(log trust.Records, now time.Time, keep func(trust.Device) bool) (dir Directory, until time.Time) {
	next := func(t time.Time) {
		if t.After(now) && (until.IsZero() || t.Before(until)) {
			until = t
		}
	}
	dir.Clock = ClockOf(log, now)
	next(dir.Clock.caughtUp())
	behind := dir.Clock.Behind()
	expiryTime := expiryTimeOf(log, dir.Clock)
	lasts := func(end time.Time) bool {
		next(end)
		return dir.Clock.lasts(end)
	}

	var kept []*Device // pointers sort several times faster than devices
	var gateways []trust.Device
	controllers := log.Controllers()
	overlay := log.Mesh().Prefix()
	for d := range log.DevicesByID() {
		if d.Gone() || d.Client != nil && !lasts(d.Client.Expires) {
			continue
		}
		controller := slices.Contains(controllers, d.ID)
		begins := d.NotBefore
		if behind { // Signed would not do, since a manager's approval does not raise it
			begins = time.Time{}
		}
		if !controller && !within(expiryTime, begins, d.NotAfter, Grace, next) {
			continue
		}
		if d.Final && !controller && !lasts(d.NotAfter) {
			continue
		}
		if !keep(d) {
			continue
		}
		kept = append(kept, new(member(overlay, d, controller)))
		if d.IsGateway() {
			gateways = append(gateways, d)
		}
	}
	slices.SortFunc(kept, func(a, b *Device) int { return strings.Compare(a.Name, b.Name) })
	dir.Devices = slices.Grow(dir.Devices, len(kept))
	for _, d := range kept {
		dir.Devices = append(dir.Devices, *d)
	}
	dir.attach(gateways, log.Sites())
	for _, t := range log.Technicians() {
		if !t.Revoked {
			next(t.NotBefore)
			next(t.NotAfter)
		}
		if Admits(log, t, now) {
			dir.Technicians = append(dir.Technicians, Technician{Name: t.Name, Key: t.Key, Admin: t.Admin, Node: t.Node, Manages: t.Managed()})
		}
	}
	return dir, until
}

// expiryTimeOf returns the time by which memberships expire. A clock that is behind gives way to the
// newest renewal, and to any signed time if it is before all memberships. So one signer whose clock
// is ahead does not take the mesh down.
func expiryTimeOf(log trust.Records, clock Clock) time.Time {
	if !clock.Behind() {
		return clock.Now
	}

	known := clock.Now
	anyHasBegun := false
	for d := range log.DevicesByID() {
		anyHasBegun = anyHasBegun || !clock.Now.Before(d.NotBefore.Add(-Grace))
		if d.Epoch > 0 && d.LifeBegan().After(known) {
			known = d.LifeBegan()
		}
	}
	if !anyHasBegun {
		return clock.Signed
	}
	return sooner(known, clock.Signed)
}

// Admits tells whether Members would list a technician. A record without an end begins by the signed
// time too, so that its owner can enter a machine to set its clock.
func Admits(log trust.Records, t trust.Technician, now time.Time) bool {
	clock := ClockOf(log, now)
	if t.NotAfter.IsZero() && InForce(t, clock.Signed) {
		return true
	}
	return InForce(t, now) && clock.lasts(t.NotAfter)
}

// InForce tells whether a technician's record is valid at a time.
func InForce(t trust.Technician, now time.Time) bool {
	return !t.Revoked && within(now, t.NotBefore, t.NotAfter, 0, func(time.Time) {})
}

// attach adds what the gateways in force lead to, and drops the clients of others.
func (d *Directory) attach(gateways []trust.Device, sites []trust.Site) {
	slices.SortStableFunc(gateways, func(a, b trust.Device) int { return cmp.Compare(a.Sequence, b.Sequence) })
	bySite := map[string][]identity.NodeID{}
	inForce := map[identity.NodeID]bool{}
	for _, g := range gateways {
		label := trust.SiteLabel(g.Site)
		bySite[label] = append(bySite[label], g.ID)
		inForce[g.ID] = true
	}
	d.Devices = slices.DeleteFunc(d.Devices, func(m Device) bool { return m.Client != nil && !inForce[m.Client.Gateway] })
	d.Resources = resources(sites, bySite)
}

// within reports whether now lies in [from-grace, to+grace), and tells next
// when that may change. A zero to is no end.
func within(now, from, to time.Time, grace time.Duration, next func(time.Time)) bool {
	from = from.Add(-grace)
	next(from)
	if !to.IsZero() {
		to = to.Add(grace)
		next(to)
	}
	return !now.Before(from) && (to.IsZero() || now.Before(to))
}

// member takes over a record. Who is a controller stands in the log beside the
// record's roles, and the log is right.
func member(overlay netip.Prefix, d trust.Device, controller bool) Device {
	address := overlay.Addr().As16() // as MeshID.Address has it, without a hash for each device
	copy(address[overlay.Bits()/8:], d.ID[:])
	out := Device{
		ID: d.ID, Name: d.Name, Tags: d.Tags, Roles: d.Roles, Ownership: d.Ownership, Support: d.Support,
		Site: d.Site, Customer: d.Customer, Sequence: d.Sequence, Client: d.Client, Unconfirmed: d.Unconfirmed, Approver: d.Approver,
		Addresses: append(make([]netip.Addr, 0, 2), netip.AddrFrom16(address)),
	}
	if listed := slices.Contains(d.Roles, trust.RoleController); listed != controller {
		out.Roles = slices.DeleteFunc(slices.Clone(d.Roles), func(r string) bool { return r == trust.RoleController })
		if controller {
			out.Roles = append(out.Roles, trust.RoleController)
		}
	}
	if d.IPv4.IsValid() {
		out.Addresses = append(out.Addresses, d.IPv4)
	}
	return out
}
