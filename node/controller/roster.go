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

// firstContactTimeout is how long a controller waits for a first sign of a machine that has been up
// before. After that the machine counts as offline.
const firstContactTimeout = 40 * time.Second

// expiredSilence is how long an expired machine may go without a report until it counts as offline.
const expiredSilence = 5 * time.Minute

// Presence is read again for each request, but in a large roster only after a pause of pausePerStep
// for every machinesPerStep machines.
const (
	machinesPerStep = 100
	pausePerStep    = 20 * time.Millisecond
)

// Mesh is a snapshot of the inputs of a roster, which lists the machines, their presence, and the
// technicians who may read them.
type Mesh struct {
	Name string
	View view.Now
	// Heard returns the gossip state of the peers, sorted by ID. It may be nil.
	Heard func() []gossip.Member
	// WasUp reports whether a machine has ever announced its endpoints.
	WasUp func(identity.NodeID) bool
	// LastSeen returns when a machine last reported, or zero if it never has.
	LastSeen func(node string) time.Time
	// Chassis returns the chassis type that a machine has reported. It may be nil.
	Chassis   func(node string) string
	Documents []*fleetv1.Document
	// Overloaded is true if this controller is too busy to hear its machines, so that their silence
	// means nothing.
	Overloaded bool
}

// rosterBuilder builds successive rosters, in which unchanged parts keep their pointers. It is not
// safe for concurrent use.
type rosterBuilder struct {
	self  identity.NodeID
	last  *fleetv1.Roster
	moves moveCache

	// These fields are derived from log and policy, and are valid up to until.
	log         *trust.Log
	policy      *policy.Policy
	until       time.Time
	rows        []row // sorted by ID, as Mesh.Heard is
	readers     []*fleetv1.Reader
	controllers []string

	// presenceAt is when presence was last updated.
	presenceAt time.Time
}

// row is one machine of the roster.
type row struct {
	id identity.NodeID
	// index is the machine's position in the roster.
	index int
	// awaitedSince is when this controller began to wait for a sign of the machine, or zero.
	awaitedSince time.Time
	// recordEnds is when the machine's record expires, or zero if it never does.
	recordEnds time.Time
}

// reportsWhileExpired reports whether a machine with an expired record still sends reports. It is
// running, but has lost the tunnels through which gossip would hear it.
func (row *row) reportsWhileExpired(m *Mesh, now time.Time) bool {
	expired := !row.recordEnds.IsZero() && now.Sub(row.recordEnds) >= trust.RenewalGrace
	return expired && now.Sub(m.LastSeen(row.id.String())) < expiredSilence
}

// buildRoster returns the current roster, which is the previous pointer if nothing has changed.
// newAddresses has the addresses that machines have newly reported from.
func (r *rosterBuilder) buildRoster(m Mesh, newAddresses map[identity.NodeID]string, now time.Time) *fleetv1.Roster {
	previous := r.last
	machines := previous.GetMachines()
	clockWentBack := now.Round(0).Before(r.presenceAt)
	viewChanged := m.View.Log != r.log || m.View.Policy != r.policy
	rowsExpired := !r.until.IsZero() && !now.Before(r.until)
	needsRebuild := clockWentBack || viewChanged || rowsExpired
	if needsRebuild {
		machines = r.rebuildRows(m, now)
	}

	minPause := min(time.Duration(len(machines)/machinesPerStep)*pausePerStep, refreshInterval)
	inputsChanged := needsRebuild || len(newAddresses) > 0 || m.Overloaded != previous.GetOverloaded()
	if inputsChanged || now.Sub(r.presenceAt).Abs() >= minPause {
		machines = r.updatePresence(machines, m, newAddresses, now)
	}

	var leader string
	if m.View.Leader != (identity.NodeID{}) {
		leader = m.View.Leader.String()
	}
	sameHeader := previous.GetMesh() == m.Name && previous.GetLeader() == leader && previous.GetOverloaded() == m.Overloaded
	if previous == nil || !sameHeader || !r.hasSameLists(previous, machines, m.Documents) {
		r.last = &fleetv1.Roster{
			Mesh: m.Name, Self: r.self.String(), Leader: leader, Controllers: r.controllers, Overloaded: m.Overloaded,
			Machines: machines, Readers: r.readers, Documents: m.Documents,
		}
	}
	return r.last
}

// hasSameLists reports whether roster has the current controllers, machines, readers and documents.
func (r *rosterBuilder) hasSameLists(roster *fleetv1.Roster, machines []*fleetv1.Machine, documents []*fleetv1.Document) bool {
	return slices.Equal(roster.GetControllers(), r.controllers) &&
		equalSlices(roster.GetMachines(), machines) &&
		equalSlices(roster.GetReaders(), r.readers) &&
		equalSlices(roster.GetDocuments(), documents)
}

// equalSlices is like slices.Equal, but returns at once if a and b are the same slice.
func equalSlices[T comparable](a, b []T) bool {
	if len(a) != len(b) {
		return false
	}
	return len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b)
}

// rebuildRows rebuilds the rows and readers from a new log or policy. The machines keep their last
// presence.
func (r *rosterBuilder) rebuildRows(m Mesh, now time.Time) []*fleetv1.Machine {
	v := m.View
	log := v.Log
	members, until := v.Policy.Members(log, now)
	r.log = log
	r.policy = v.Policy
	r.until = until
	r.controllers = nil

	all := buildReaders(v.Policy, members)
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

		next := row{id: d.ID, index: len(machines), recordEnds: d.NotAfter}
		machine := machineOf(d)
		machine.Moves = r.moves.movesOf(d.ID, m)
		if i, known := slices.BinarySearchFunc(r.rows, next, byID); known {
			previous := r.last.GetMachines()[r.rows[i].index]
			machine.Presence = previous.GetPresence()
			machine.Since = previous.GetSince()
			machine.Address = previous.GetAddress()
			next.awaitedSince = r.rows[i].awaitedSince
			if fleet.SameRecord(previous, machine) {
				machine = previous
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

// updatePresence returns the machines with their current presence and addresses. It copies the list
// only if a machine has changed.
func (r *rosterBuilder) updatePresence(machines []*fleetv1.Machine, m Mesh, newAddresses map[identity.NodeID]string, now time.Time) []*fleetv1.Machine {
	var peers []gossip.Member
	r.presenceAt = now
	if m.Heard != nil {
		peers = m.Heard()
	}

	copied := false
	unknownPeer := &gossip.Member{}
	for i := range r.rows {
		row := &r.rows[i]
		peer := unknownPeer
		for ; len(peers) > 0 && bytes.Compare(peers[0].ID[:], row.id[:]) <= 0; peers = peers[1:] {
			if peers[0].ID == row.id {
				peer = &peers[0]
			}
		}

		previous := machines[row.index]
		presence, since := r.presenceOf(row, previous, peer, &m, now)
		address := cmp.Or(newAddresses[row.id], previous.GetAddress())
		asleep := peer.Asleep()
		server := false
		var chassis string
		if m.Chassis != nil {
			chassis = m.Chassis(previous.GetId())
		}
		if asleep {
			d, _ := r.log.Device(row.id)
			server = !MayBeOff(d, *peer, chassis)
		}

		samePresence := presence == previous.GetPresence() && since == previous.GetSince() && address == previous.GetAddress()
		samePower := asleep == previous.GetAsleep() && server == previous.GetServer() && peer.Rebooting() == previous.GetRebooting()
		if samePresence && samePower && chassis == previous.GetChassis() {
			continue
		}

		if !copied {
			machines = slices.Clone(machines)
			copied = true
		}
		updated := proto.CloneOf(previous)
		updated.Presence = presence
		updated.Since = since
		updated.Address = address
		updated.Asleep = asleep
		updated.Server = server
		updated.Chassis = chassis
		updated.Rebooting = peer.Rebooting()
		machines[row.index] = updated
	}
	return machines
}

// presenceOf returns a machine's presence, and when it began in Unix milliseconds. It also updates
// row.awaitedSince.
func (r *rosterBuilder) presenceOf(row *row, previous *fleetv1.Machine, peer *gossip.Member, m *Mesh, now time.Time) (_ fleetv1.Presence, since int64) {
	wasOffline := previous.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE
	awaited := row.awaitedSince
	row.awaitedSince = time.Time{}

	switch {
	case peer.Online:
		return fleetv1.Presence_PRESENCE_ONLINE, peer.Since.UnixMilli()
	case row.id == r.self && peer.Since.IsZero():
		row.awaitedSince = cmp.Or(awaited, now)
		return fleetv1.Presence_PRESENCE_ONLINE, row.awaitedSince.UnixMilli()
	case m.Overloaded && !wasOffline && !peer.Asleep(), row.reportsWhileExpired(m, now):
		return fleetv1.Presence_PRESENCE_UNSPECIFIED, 0
	case !peer.Since.IsZero():
		return fleetv1.Presence_PRESENCE_OFFLINE, peer.Since.UnixMilli()
	case wasOffline && awaited.IsZero(): // an overloaded controller has forgotten what it heard
		return fleetv1.Presence_PRESENCE_OFFLINE, previous.GetSince()
	case !wasOffline && !m.WasUp(row.id):
		return fleetv1.Presence_PRESENCE_UNSPECIFIED, 0
	}

	row.awaitedSince = cmp.Or(awaited, now)
	if now.Sub(row.awaitedSince) < firstContactTimeout {
		return fleetv1.Presence_PRESENCE_UNSPECIFIED, 0
	}
	return fleetv1.Presence_PRESENCE_OFFLINE, cmp.Or(m.LastSeen(previous.GetId()), row.awaitedSince).UnixMilli()
}

// buildReaders returns the technicians whose own machine is a current member, each with the
// machines that they may read. These are the machines on which the policy grants them any verb
// except ping, and the managed machines of the customers that they manage.
func buildReaders(p *policy.Policy, members policy.Directory) []*fleetv1.Reader {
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
