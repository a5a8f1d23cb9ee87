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

// The roster is what a controller's features (monitoring, jobs and so on) know of the mesh: the
// machines with their presence (online, offline or unknown), and the readers, which are the
// technicians with the machines whose data each may read. It is refreshed every second, so this
// file reuses every unchanged value, and consumers find the differences by comparing pointers.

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

// The chassis types of online machines hardly ever change, so they are read after this many pauses.
const pausesPerChassisRead = 20

// Mesh is a snapshot of the inputs of a roster.
type Mesh struct {
	Name string
	View view.Now // the trust log, the policy and the Raft leader
	// Heard returns the gossip state of the peers, sorted by ID. It may be nil.
	Heard func() []gossip.Member
	// WasUp reports whether a machine has ever announced its endpoints.
	WasUp func(identity.NodeID) bool
	// LastSeen returns when a machine last reported, or zero if it never has.
	LastSeen func(node string) time.Time
	// Chassis returns the chassis type that a machine has reported. It may be nil.
	Chassis   func(node string) string
	Documents []*fleetv1.Document // signed settings, such as alert rules
	// Overloaded is true if this controller is too busy to hear its machines, so that their silence
	// means nothing.
	Overloaded bool
}

// rosterBuilder builds successive rosters, in which unchanged parts keep their pointers. It is not
// safe for concurrent use.
type rosterBuilder struct {
	self  identity.NodeID
	last  *fleetv1.Roster
	moves moveCache // machines' moves between customers

	// These fields are derived from log and policy. They expire at validUntil, unless that is zero.
	log         *trust.Log
	policy      *policy.Policy
	validUntil  time.Time
	rows        []row // sorted by ID, as Mesh.Heard is
	readers     []*fleetv1.Reader
	controllers []string

	// presenceAt is when presence was last updated.
	presenceAt time.Time
	// chassisAt is when all chassis types were last read, or zero after a rebuild.
	chassisAt time.Time
}

// row is the builder's private state for one machine of the roster.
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
func (row *row) reportsWhileExpired(inputs *Mesh, now time.Time) bool {
	expired := !row.recordEnds.IsZero() && now.Sub(row.recordEnds) >= trust.RenewalGrace
	return expired && now.Sub(inputs.LastSeen(row.id.String())) < expiredSilence
}

// buildRoster returns the current roster, which is the previous pointer if nothing has changed.
// newAddresses has the addresses that machines have newly reported from.
func (r *rosterBuilder) buildRoster(inputs Mesh, newAddresses map[identity.NodeID]string, now time.Time) *fleetv1.Roster {
	previous := r.last
	machines := previous.GetMachines()

	clockWentBack := now.Round(0).Before(r.presenceAt) // Round(0) selects the wall clock
	viewChanged := inputs.View.Log != r.log || inputs.View.Policy != r.policy
	rowsExpired := !r.validUntil.IsZero() && !now.Before(r.validUntil)
	needsRebuild := clockWentBack || viewChanged || rowsExpired
	if needsRebuild {
		machines = r.rebuildRows(inputs, now)
	}

	inputsChanged := needsRebuild || len(newAddresses) > 0 || inputs.Overloaded != previous.GetOverloaded()
	if inputsChanged || now.Sub(r.presenceAt).Abs() >= r.presencePause() {
		machines = r.updatePresence(machines, inputs, newAddresses, now)
	}

	var leader string
	if inputs.View.Leader != (identity.NodeID{}) {
		leader = inputs.View.Leader.String()
	}
	sameHeader := previous.GetMesh() == inputs.Name && previous.GetLeader() == leader && previous.GetOverloaded() == inputs.Overloaded
	if previous == nil || !sameHeader || !r.hasSameLists(previous, machines, inputs.Documents) {
		r.last = &fleetv1.Roster{
			Mesh: inputs.Name, Self: r.self.String(), Leader: leader, Controllers: r.controllers, Overloaded: inputs.Overloaded,
			Machines: machines, Readers: r.readers, Documents: inputs.Documents,
		}
	}
	return r.last
}

func (r *rosterBuilder) presencePause() time.Duration {
	return min(time.Duration(len(r.rows)/machinesPerStep)*pausePerStep, refreshInterval)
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
func (r *rosterBuilder) rebuildRows(inputs Mesh, now time.Time) []*fleetv1.Machine {
	snapshot := inputs.View
	log := snapshot.Log
	members, until := snapshot.Policy.Members(log, now)
	r.log = log
	r.policy = snapshot.Policy
	r.validUntil = until
	r.controllers = nil
	r.chassisAt = time.Time{}

	// Rebuild the readers, with their rights to the register (the inventory of a firm's assets).
	readers := buildReaders(snapshot.Policy, members)
	for _, reader := range readers {
		node, _ := identity.ParseNodeID(reader.GetNode())
		if t, ok := log.TechnicianOfNode(node); ok {
			read := snapshot.Policy.RegisterRights(log, t, now).Read
			reader.AllRegisters = read.All
			reader.Registers = read.Codes
		}
	}
	if !slices.EqualFunc(readers, r.readers, func(a, b *fleetv1.Reader) bool { return proto.Equal(a, b) }) {
		r.readers = readers
	}

	for _, id := range log.Controllers() {
		r.controllers = append(r.controllers, id.String())
	}
	slices.Sort(r.controllers)

	// Rebuild the machines, leaving out those whose membership is over.
	machines := make([]*fleetv1.Machine, 0, len(r.rows)+1)
	rows := make([]row, 0, len(r.rows)+1)
	for d := range log.Devices() {
		isStockClient := d.Client != nil // a stock WireGuard client reports nothing
		if d.Revoked || d.Ended(now) || isStockClient {
			continue
		}
		// A final record cannot be renewed, so the rows have to be rebuilt when it runs out.
		if d.Final && (r.validUntil.IsZero() || d.NotAfter.Before(r.validUntil)) {
			r.validUntil = d.NotAfter
		}

		next := row{id: d.ID, index: len(machines), recordEnds: d.NotAfter}
		machine := machineOf(d)
		machine.Moves = r.moves.movesOf(d.ID, inputs)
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
func (r *rosterBuilder) updatePresence(machines []*fleetv1.Machine, inputs Mesh, newAddresses map[identity.NodeID]string, now time.Time) []*fleetv1.Machine {
	var peers []gossip.Member
	r.presenceAt = now
	if inputs.Heard != nil {
		peers = inputs.Heard()
	}

	readsAllChassis := now.Sub(r.chassisAt) >= pausesPerChassisRead*r.presencePause()
	if readsAllChassis {
		r.chassisAt = now
	}

	copied := false
	unknownPeer := &gossip.Member{}
	for i := range r.rows {
		row := &r.rows[i]

		// Both lists are sorted by ID, so advance through peers to find this machine.
		peer := unknownPeer
		for ; len(peers) > 0 && bytes.Compare(peers[0].ID[:], row.id[:]) <= 0; peers = peers[1:] {
			if peers[0].ID == row.id {
				peer = &peers[0]
			}
		}

		previous := machines[row.index]
		presence, since := r.presenceOf(row, previous, peer, &inputs, now)
		address := cmp.Or(newAddresses[row.id], previous.GetAddress())
		asleep := peer.Asleep()
		sleepIsFault := false // the roster's Server flag marks a machine that sleeps but should not
		chassis := previous.GetChassis()
		if inputs.Chassis != nil && (readsAllChassis || !peer.Online) {
			chassis = inputs.Chassis(previous.GetId())
		}
		if asleep {
			d, _ := r.log.Device(row.id)
			sleepIsFault = !MayBeOff(d, *peer, chassis)
		}

		samePresence := presence == previous.GetPresence() && since == previous.GetSince() && address == previous.GetAddress()
		samePower := asleep == previous.GetAsleep() && sleepIsFault == previous.GetServer() && peer.Rebooting() == previous.GetRebooting()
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
		updated.Server = sleepIsFault
		updated.Chassis = chassis
		updated.Rebooting = peer.Rebooting()
		machines[row.index] = updated
	}
	return machines
}

// presenceOf returns a machine's presence, and when it began in Unix milliseconds. UNSPECIFIED
// means unknown. It also updates row.awaitedSince. peer.Since is zero if gossip has no news of the
// machine.
func (r *rosterBuilder) presenceOf(row *row, previous *fleetv1.Machine, peer *gossip.Member, inputs *Mesh, now time.Time) (_ fleetv1.Presence, since int64) {
	wasOffline := previous.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE
	awaited := row.awaitedSince
	row.awaitedSince = time.Time{}

	switch {
	case peer.Online:
		return fleetv1.Presence_PRESENCE_ONLINE, peer.Since.UnixMilli()
	case row.id == r.self && peer.Since.IsZero(): // this controller itself is up
		row.awaitedSince = cmp.Or(awaited, now)
		return fleetv1.Presence_PRESENCE_ONLINE, row.awaitedSince.UnixMilli()
	case inputs.Overloaded && !wasOffline && !peer.Asleep(), row.reportsWhileExpired(inputs, now):
		// The silence proves nothing.
		return fleetv1.Presence_PRESENCE_UNSPECIFIED, 0
	case !peer.Since.IsZero(): // gossip has seen it go offline
		return fleetv1.Presence_PRESENCE_OFFLINE, peer.Since.UnixMilli()
	case wasOffline && awaited.IsZero(): // an overloaded controller has forgotten what it heard
		return fleetv1.Presence_PRESENCE_OFFLINE, previous.GetSince()
	case !wasOffline && !inputs.WasUp(row.id): // it has never been up
		return fleetv1.Presence_PRESENCE_UNSPECIFIED, 0
	}

	// The machine has been up before, but this controller has not heard of it yet. Give it time.
	row.awaitedSince = cmp.Or(awaited, now)
	if now.Sub(row.awaitedSince) < firstContactTimeout {
		return fleetv1.Presence_PRESENCE_UNSPECIFIED, 0
	}
	return fleetv1.Presence_PRESENCE_OFFLINE, cmp.Or(inputs.LastSeen(previous.GetId()), row.awaitedSince).UnixMilli()
}

// buildReaders returns the technicians whose own machine is a current member, each with the
// machines that they may read. These are the machines on which the policy grants them any action
// except ping, and the company-owned machines of the customers that they manage or monitor.
func buildReaders(p *policy.Policy, members policy.Directory) []*fleetv1.Reader {
	isStockClient := func(d policy.Device) bool { return d.Client != nil }
	members.Devices = slices.DeleteFunc(slices.Clone(members.Devices), isStockClient)
	compiled := policy.Compile(p, members)
	machinesByCustomer := sync.OnceValue(func() map[string][]string {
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
	for _, technician := range members.Technicians {
		if !compiled.Has(technician.Node) {
			continue
		}

		reader := &fleetv1.Reader{Node: technician.Node.String(), Name: technician.Name, Admin: technician.Admin, Manages: technician.Manages}
		for _, d := range compiled.Readable(technician.Name) {
			reader.Machines = append(reader.Machines, d.ID.String())
		}
		if len(technician.Manages) > 0 {
			for _, code := range technician.Manages {
				reader.Machines = append(reader.Machines, machinesByCustomer()[code]...)
			}
			slices.Sort(reader.GetMachines())
			reader.Machines = slices.Compact(reader.GetMachines())
		}

		if rights := compiled.MonitorRights(technician.Name); rights.Applies() {
			addMonitored(reader, rights, machinesByCustomer())
		}

		visible := compiled.VisibleTo(technician.Name)
		reader.Confined = !visible.All // some customers are hidden from this technician
		reader.Customers = visible.Customers
		if len(reader.GetMachines()) == len(members.Devices) {
			reader.All = true
			reader.Machines = nil
		}
		out = append(out, reader)
	}
	return out
}

// addMonitored adds the machines that a reader may only monitor, and notes which ones they had before.
func addMonitored(reader *fleetv1.Reader, rights policy.MonitorRights, machinesByCustomer map[string][]string) {
	customerSet := func(o policy.Owners) *fleetv1.CustomerSet { return &fleetv1.CustomerSet{All: o.All, Codes: o.Codes} }
	reader.Monitor = &fleetv1.MonitorRights{
		Operated: slices.Clone(reader.GetMachines()), Observer: rights.Observer,
		Read: customerSet(rights.Read), Write: customerSet(rights.Write), Works: customerSet(rights.Works),
	}

	for code, machines := range machinesByCustomer {
		if rights.Read.Has(code) {
			reader.Machines = append(reader.Machines, machines...)
		}
	}
	slices.Sort(reader.GetMachines())
	reader.Machines = slices.Compact(reader.GetMachines())
}
