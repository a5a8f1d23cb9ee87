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

// The trust log has a signed record of everybody who ever joined. This file works out who is a
// member now, without fully trusting the machine's clock. Clock.Signed is the time of the log's
// newest entry. A clock that shows a clearly earlier time is "behind", and cannot tell whether
// something has ended.

// Grace is how long a machine's record counts before it begins and after it ends. It bridges wrong
// clocks, and a renewal that found no controller to sign it. A technician's authority has no such
// grace; see Members.
const Grace = 7 * 24 * time.Hour

// Members returns the machines and technicians of log that are in force at now: not revoked, and
// within their validity. Machines have Grace. Controllers never expire, since a machine that cannot
// reach a controller cannot be renewed. Technicians, stock WireGuard clients and final (not
// renewable) records end exactly on time, and a client also ends with its gateway. While the clock
// is behind, none of these three is a member if it has an end.
//
// until is when the result changes through time alone, or zero for never. A caller that caches a
// policy's decisions uses Policy.Members instead.
func Members(log trust.Records, now time.Time) (dir Directory, until time.Time) {
	return filteredMembers(log, now, func(trust.Device) bool { return true })
}

// filteredMembers is Members with only the machines for which keep returns true.
func filteredMembers(log trust.Records, now time.Time, keep func(trust.Device) bool) (dir Directory, until time.Time) {
	// noteChange lowers until to the earliest future time that it is given.
	noteChange := func(t time.Time) {
		if t.After(now) && (until.IsZero() || t.Before(until)) {
			until = t
		}
	}

	dir.Clock = ClockOf(log, now)
	noteChange(dir.Clock.caughtUp())
	behind := dir.Clock.Behind()
	expiryTime := expiryTimeOf(log, dir.Clock)
	notEnded := func(end time.Time) bool {
		noteChange(end)
		return dir.Clock.surelyBefore(end)
	}

	// Select the machines.
	var members []*Device // pointers sort several times faster than devices
	var gateways []trust.Device
	controllers := log.Controllers()
	overlay := log.Mesh().Prefix()
	technicians := log.Technicians()
	techniciansAt := techniciansByNode(technicians)
	for d := range log.DevicesByID() {
		isRevokedOrRemoved := d.Gone()
		isStockClient := d.Client != nil
		if isRevokedOrRemoved || (isStockClient && !notEnded(d.Client.Expires)) {
			continue
		}

		controller := slices.Contains(controllers, d.ID)
		begins := d.NotBefore
		// A clock that is behind cannot judge the start. Nor can Clock.Signed, which does not
		// advance when a customer's manager admits a machine.
		if behind {
			begins = time.Time{}
		}
		if !controller && !inValidity(expiryTime, begins, d.NotAfter, Grace, noteChange) {
			continue
		}
		if d.Final && !controller && !notEnded(d.NotAfter) {
			continue
		}
		if !keep(d) {
			continue
		}

		member := deviceFromRecord(overlay, d, controller)
		member.Technicians = techniciansAt[d.ID]
		members = append(members, &member)
		if d.IsGateway() {
			gateways = append(gateways, d)
		}
	}

	slices.SortFunc(members, func(a, b *Device) int { return strings.Compare(a.Name, b.Name) })
	dir.Devices = slices.Grow(dir.Devices, len(members))
	for _, d := range members {
		dir.Devices = append(dir.Devices, *d)
	}
	dir.attachSites(gateways, log.Sites())

	// Select the technicians.
	for _, t := range technicians {
		if !t.Revoked {
			noteChange(t.NotBefore)
			noteChange(t.NotAfter)
		}
		if Admits(log, t, now) {
			dir.Technicians = append(dir.Technicians, Technician{Name: t.Name, Key: t.Key, Admin: t.Admin, Node: t.Node, Manages: t.Managed(), ServiceAccount: t.ServiceAccount})
		} else {
			dir.Former = append(dir.Former, t.Name)
		}
	}
	return dir, until
}

// expiryTimeOf returns the time against which memberships expire. A clock that is behind the log is
// advanced only to the newest renewal, or to the log's signed time if it is before all memberships.
// So one signer whose clock is ahead does not take the mesh down.
func expiryTimeOf(log trust.Records, clock Clock) time.Time {
	if !clock.Behind() {
		return clock.Now
	}

	latest := clock.Now
	anyHasBegun := false
	for d := range log.DevicesByID() {
		anyHasBegun = anyHasBegun || !clock.Now.Before(d.NotBefore.Add(-Grace))
		wasRenewed := d.Epoch > 0
		if wasRenewed && d.LifeBegan().After(latest) { // LifeBegan is the time of the last renewal
			latest = d.LifeBegan()
		}
	}
	if !anyHasBegun {
		return clock.Signed
	}
	return earlierOf(latest, clock.Signed)
}

// Admits reports whether Members would list a technician. A record without an end also counts if it
// has begun by the log's signed time, so that the technician can log in to a machine to set its
// clock.
func Admits(log trust.Records, t trust.Technician, now time.Time) bool {
	clock := ClockOf(log, now)
	if t.NotAfter.IsZero() && InForce(t, clock.Signed) {
		return true
	}
	return InForce(t, now) && clock.surelyBefore(t.NotAfter)
}

// InForce reports whether a technician's record is valid at a time.
func InForce(t trust.Technician, now time.Time) bool {
	return !t.Revoked && inValidity(now, t.NotBefore, t.NotAfter, 0, func(time.Time) {})
}

// attachSites adds the sites' routes, hosts and exits with their current gateways, and drops the
// stock WireGuard clients whose gateway is not among gateways.
func (d *Directory) attachSites(gateways []trust.Device, sites []trust.Site) {
	slices.SortStableFunc(gateways, func(a, b trust.Device) int { return cmp.Compare(a.Sequence, b.Sequence) })
	bySite := map[string][]identity.NodeID{}
	inForce := map[identity.NodeID]bool{}
	for _, g := range gateways {
		label := trust.SiteLabel(g.Site)
		bySite[label] = append(bySite[label], g.ID)
		inForce[g.ID] = true
	}

	d.Devices = slices.DeleteFunc(d.Devices, func(m Device) bool { return m.Client != nil && !inForce[m.Client.Gateway] })
	d.Resources = resourcesOf(sites, bySite)
}

// inValidity reports whether now lies in [from-grace, to+grace), and passes the times at which that
// may change to noteChange. A zero to means no end.
func inValidity(now, from, to time.Time, grace time.Duration, noteChange func(time.Time)) bool {
	from = from.Add(-grace)
	noteChange(from)
	if !to.IsZero() {
		to = to.Add(grace)
		noteChange(to)
	}
	return !now.Before(from) && (to.IsZero() || now.Before(to))
}

// deviceFromRecord converts a record of the trust log. controller says whether the log lists the
// machine as a controller, which overrides the record's roles.
func deviceFromRecord(overlay netip.Prefix, d trust.Device, controller bool) Device {
	address := overlay.Addr().As16() // the result of MeshID.Address, without a hash for each device
	copy(address[overlay.Bits()/8:], d.ID[:])
	out := Device{
		ID: d.ID, Name: d.Name, Tags: d.Tags, Roles: d.Roles, Ownership: d.Ownership, Support: d.Support,
		Site: d.Site, Customer: d.Customer, Sequence: d.Sequence, Client: d.Client, Unconfirmed: d.Unconfirmed, Approver: d.Approver,
		Addresses: append(make([]netip.Addr, 0, 2), netip.AddrFrom16(address)),
	}

	if listed := slices.Contains(d.Roles, trust.RoleController); listed != controller {
		out.Candidate = listed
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
