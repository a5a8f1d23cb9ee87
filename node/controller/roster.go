package controller

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/view"
)

// unheard is how long a controller waits for a first sign of a machine that has
// been up before, until it takes it for offline.
const unheard = 40 * time.Second

// expiredSilence is how long an expired machine may go without a report until it counts as offline.
const expiredSilence = 5 * time.Minute

// Presence is read again for each request, but in a large roster only after a pause of restForFew
// for every fewMachines machines.
const fewMachines, restForFew = 100, 20 * time.Millisecond

// Mesh is what a roster is made of, at one moment.
type Mesh struct {
	Name string
	View view.Now
	// Heard lists the peers, sorted by ID. It may be nil.
	Heard func() []gossip.Member
	// WasUp tells whether a machine has ever said where it is.
	WasUp func(identity.NodeID) bool
	// LastSeen is when a machine reported last; zero is never.
	LastSeen func(node string) time.Time
	// Chassis is the one that a machine has reported. It may be nil.
	Chassis   func(node string) string
	Documents []*fleetv1.Document
	// Overloaded tells that this controller is too busy to hear its machines, so that
	// their silence means nothing.
	Overloaded bool
}

// rosters makes one roster after the other, in which whatever has not changed is the same
// pointer. It is for one goroutine at a time.
type rosters struct {
	self  identity.NodeID
	last  *fleetv1.Roster
	moves moves

	// These fields are derived from log and policy, and are valid up to until.
	log         *trust.Log
	policy      *policy.Policy
	until       time.Time
	rows        []row // sorted by ID, as Mesh.Heard is
	readers     []*fleetv1.Reader
	controllers []string

	// judged is when presence was last looked at.
	judged time.Time
}

// row is one machine of the roster.
type row struct {
	id identity.NodeID
	// at is its position among the roster's machines.
	at int
	// awaited is since when this controller has waited to hear of it, or zero.
	awaited time.Time
	// recordEnds is zero for a record without an end.
	recordEnds time.Time
}

// reportsWhileExpired tells that a machine is running, but has lost the tunnels by which gossip would hear it.
func (row *row) reportsWhileExpired(m *Mesh, now time.Time) bool {
	expired := !row.recordEnds.IsZero() && now.Sub(row.recordEnds) >= trust.RenewalGrace
	return expired && now.Sub(m.LastSeen(row.id.String())) < expiredSilence
}

// next gives the last roster again if nothing has changed. moved has the addresses that machines
// have newly reported from.
func (r *rosters) next(m Mesh, moved map[identity.NodeID]string, now time.Time) *fleetv1.Roster {
	was := r.last
	machines := was.GetMachines()
	clockWentBack := now.Round(0).Before(r.judged)
	listed := clockWentBack || m.View.Log != r.log || m.View.Policy != r.policy || !r.until.IsZero() && !now.Before(r.until)
	if listed {
		machines = r.list(m, now)
	}
	rest := min(time.Duration(len(machines)/fewMachines)*restForFew, lookEvery)
	if listed || len(moved) > 0 || m.Overloaded != was.GetOverloaded() || now.Sub(r.judged).Abs() >= rest {
		machines = r.judge(machines, m, moved, now)
	}
	var leader string
	if m.View.Leader != (identity.NodeID{}) {
		leader = m.View.Leader.String()
	}
	if was == nil || was.GetMesh() != m.Name || was.GetLeader() != leader || was.GetOverloaded() != m.Overloaded || !slices.Equal(was.GetControllers(), r.controllers) ||
		!same(was.GetMachines(), machines) || !same(was.GetReaders(), r.readers) || !same(was.GetDocuments(), m.Documents) {
		r.last = &fleetv1.Roster{
			Mesh: m.Name, Self: r.self.String(), Leader: leader, Controllers: r.controllers, Overloaded: m.Overloaded,
			Machines: machines, Readers: r.readers, Documents: m.Documents,
		}
	}
	return r.last
}

// same is slices.Equal, which does not read a list to compare it with itself.
func same[T comparable](a, b []T) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b))
}

// list rebuilds the rows and readers from a new log or policy. The machines keep their last presence.
func (r *rosters) list(m Mesh, now time.Time) []*fleetv1.Machine {
	v := m.View
	log := v.Log
	members, until := v.Policy.Members(log, now)
	r.log = log
	r.policy = v.Policy
	r.until = until
	r.controllers = nil
	all := readers(v.Policy, members)
	for _, reader := range all {
		node, _ := identity.ParseNodeID(reader.GetNode())
		if t, ok := log.TechnicianOfNode(node); ok {
			read := v.Policy.RegisterRights(log, t, now).Read
			reader.AllRegisters = read.All
			reader.Registers = read.Codes
		}
	}
	if !slices.EqualFunc(all, r.readers, func(a, b *fleetv1.Reader) bool { return proto.Equal(a, b) }) {
		r.readers = all
	}
	for _, id := range log.Controllers() {
		r.controllers = append(r.controllers, id.String())
	}
	slices.Sort(r.controllers)

	machines := make([]*fleetv1.Machine, 0, len(r.rows)+1)
	rows := make([]row, 0, len(r.rows)+1)
	for d := range log.Devices() {
		if d.Revoked || d.Ended(now) || d.Client != nil { // a stock WireGuard client reports nothing
			continue
		}
		if d.Final && (r.until.IsZero() || d.NotAfter.Before(r.until)) {
			r.until = d.NotAfter
		}
		next, machine := row{id: d.ID, at: len(machines), recordEnds: d.NotAfter}, machineOf(d)
		machine.Moves = r.moves.of(d.ID, m)
		if i, known := slices.BinarySearchFunc(r.rows, next, byID); known {
			was := r.last.GetMachines()[r.rows[i].at]
			machine.Presence = was.GetPresence()
			machine.Since = was.GetSince()
			machine.Address = was.GetAddress()
			next.awaited = r.rows[i].awaited
			if fleet.SameRecord(was, machine) {
				machine = was
			}
		}
		machines = append(machines, machine)
		rows = append(rows, next)
	}
	slices.SortFunc(rows, byID)
	r.rows = rows
	return machines
}

func byID(a, b row) int { return bytes.Compare(a.id[:], b.id[:]) }

// judge gives the machines with their presence and addresses as they are now. It copies the list
// only if one of them has changed.
func (r *rosters) judge(machines []*fleetv1.Machine, m Mesh, moved map[identity.NodeID]string, now time.Time) []*fleetv1.Machine {
	var news []gossip.Member
	r.judged = now
	if m.Heard != nil {
		news = m.Heard()
	}
	copied := false
	nothing := &gossip.Member{}
	for i := range r.rows {
		row := &r.rows[i]
		heard := nothing
		for ; len(news) > 0 && bytes.Compare(news[0].ID[:], row.id[:]) <= 0; news = news[1:] {
			if news[0].ID == row.id {
				heard = &news[0]
			}
		}
		was := machines[row.at]
		presence, since := r.presence(row, was, heard, &m, now)
		address := cmp.Or(moved[row.id], was.GetAddress())
		asleep := heard.Asleep()
		server := false
		var chassis string
		if m.Chassis != nil {
			chassis = m.Chassis(was.GetId())
		}
		if asleep {
			d, _ := r.log.Device(row.id)
			server = !MayBeOff(d, *heard, chassis)
		}
		if presence == was.GetPresence() && since == was.GetSince() && address == was.GetAddress() && asleep == was.GetAsleep() && server == was.GetServer() &&
			chassis == was.GetChassis() && heard.Rebooting() == was.GetRebooting() {
			continue
		}
		if !copied {
			machines = slices.Clone(machines)
			copied = true
		}
		is := proto.CloneOf(was)
		is.Presence = presence
		is.Since = since
		is.Address = address
		is.Asleep = asleep
		is.Server = server
		is.Chassis = chassis
		is.Rebooting = heard.Rebooting()
		machines[row.at] = is
	}
	return machines
}

func (r *rosters) presence(row *row, was *fleetv1.Machine, heard *gossip.Member, m *Mesh, now time.Time) (_ fleetv1.Presence, since int64) {
	wasOffline := was.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE
	awaited := row.awaited
	row.awaited = time.Time{}
	switch {
	case heard.Online:
		return fleetv1.Presence_PRESENCE_ONLINE, heard.Since.UnixMilli()
	case row.id == r.self && heard.Since.IsZero():
		row.awaited = cmp.Or(awaited, now)
		return fleetv1.Presence_PRESENCE_ONLINE, row.awaited.UnixMilli()
	case m.Overloaded && !wasOffline && !heard.Asleep(), row.reportsWhileExpired(m, now):
		return fleetv1.Presence_PRESENCE_UNSPECIFIED, 0
	case !heard.Since.IsZero():
		return fleetv1.Presence_PRESENCE_OFFLINE, heard.Since.UnixMilli()
	case wasOffline && awaited.IsZero(): // an overloaded controller has forgotten what it heard
		return fleetv1.Presence_PRESENCE_OFFLINE, was.GetSince()
	case !wasOffline && !m.WasUp(row.id):
		return fleetv1.Presence_PRESENCE_UNSPECIFIED, 0
	}
	if row.awaited = cmp.Or(awaited, now); now.Sub(row.awaited) < unheard {
		return fleetv1.Presence_PRESENCE_UNSPECIFIED, 0
	}
	return fleetv1.Presence_PRESENCE_OFFLINE, cmp.Or(m.LastSeen(was.GetId()), row.awaited).UnixMilli()
}

// readers are the technicians whose own machine is in force, each with the machines
// on which the policy gives them any verb but ping, and the managed machines of the
// customers that they manage.
func readers(p *policy.Policy, members policy.Directory) []*fleetv1.Reader {
	members.Devices = slices.DeleteFunc(slices.Clone(members.Devices), func(d policy.Device) bool { return d.Client != nil })
	compiled := policy.Compile(p, members)
	managed := sync.OnceValue(func() map[string][]string {
		byCustomer := map[string][]string{}
		for _, d := range members.Devices {
			if !d.BYOD() {
				code := identity.CustomerCode(d.Customer)
				byCustomer[code] = append(byCustomer[code], d.ID.String())
			}
		}
		return byCustomer
	})
	var out []*fleetv1.Reader
	for _, t := range members.Technicians {
		if !compiled.Has(t.Node) {
			continue
		}
		reader := &fleetv1.Reader{Node: t.Node.String(), Name: t.Name, Admin: t.Admin, Manages: t.Manages}
		for _, d := range compiled.Readable(t.Name) {
			reader.Machines = append(reader.Machines, d.ID.String())
		}
		if len(t.Manages) > 0 {
			for _, code := range t.Manages {
				reader.Machines = append(reader.Machines, managed()[code]...)
			}
			slices.Sort(reader.GetMachines())
			reader.Machines = slices.Compact(reader.GetMachines())
		}
		visible := compiled.VisibleTo(t.Name)
		reader.Confined = !visible.All
		reader.Customers = visible.Customers
		if len(reader.GetMachines()) == len(members.Devices) {
			reader.All = true
			reader.Machines = nil
		}
		out = append(out, reader)
	}
	return out
}
