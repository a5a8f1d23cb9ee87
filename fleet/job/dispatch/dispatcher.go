package dispatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/fleet/job/rollout"
	"warren/mesh/identity"
)

// A stored job is a signed job that a technician leaves with the controllers, which hand it out to
// machines. It either lists its targets, or is a standing job, whose scope and filter select
// whichever machines match at the time. A target can also be a device without an agent, for which
// another machine, its poller, acts. The roster says which machines are online.

// matchTTL is how long the machines that match a standing job's filter are cached.
const matchTTL = 30 * time.Second

// Config configures a Dispatcher. Its functions are called from any goroutine.
type Config struct {
	// Jobs returns the documents of all jobs, and a number that changes whenever they do.
	Jobs func() (sequence uint64, all iter.Seq[Document])
	// Confirmed reports whether Jobs has all that was committed before the call. Only Service needs it.
	Confirmed func(context.Context) bool
	// Changed returns a channel that is closed when Jobs may have changed. A change of Members or
	// the Roster is noticed within a second.
	Changed func() <-chan struct{}
	// Members and Roster return the same pointer for as long as nothing changes.
	Members func() *Members
	Roster  func() *fleet.Roster
	Results *results.Store
	// Match returns the machines for which a CEL expression is true.
	Match func(ctx context.Context, filter string) ([]identity.NodeID, error)
	// Devices returns the sensors or virtual machines that can do the work and are in the scope, in
	// the order of the roll-out. Each has its current poller, which is zero if there is none.
	Devices func(context.Context, *jobv1.Work, *jobv1.Scope) ([]*jobv1.Polled, error)
	// Alerts lists the alerts of all machines.
	Alerts   func(context.Context) ([]*fleetv1.Alert, error)
	Machines Machines
	// Zone is used in place of the machines' own time zones if a schedule names none.
	Zone *time.Location
	Log  *slog.Logger
}

// Members has the mesh's current members and its policy.
type Members struct {
	job.Members
	// Known maps the keys of all current and former technicians to their names.
	Known map[[32]byte]string
	// MayRun reports whether the policy lets a technician run jobs on a node as an OS user.
	MayRun func(technician string, node identity.NodeID, user string) bool
	// KeyRefusal returns the reason, with the grant that would allow the job, if only the keys on the
	// node make MayRun false. Otherwise it returns "".
	KeyRefusal func(technician string, node identity.NodeID, user string) string
	// IgnoresKeys reports whether a node's version of warren would run such a job, if it has it.
	IgnoresKeys func(identity.NodeID) bool
}

// Machines calls the RunnerService of machines. After an error other than ErrUnreached or a
// RefusedError, the machine may or may not have acted.
type Machines interface {
	// Submit hands over a run and returns its state, without waiting for its end.
	Submit(context.Context, identity.NodeID, *jobv1.SubmitRequest) (*jobv1.Result, error)
	// SubmitMany is Submit for devices of one poller. The states are in the order of the request.
	SubmitMany(context.Context, identity.NodeID, *jobv1.SubmitManyRequest) ([]*jobv1.Result, error)
	Cancel(ctx context.Context, node identity.NodeID, cancellation *warrenv1.Statement) error
	// Withdraw takes at least one ID.
	Withdraw(context.Context, identity.NodeID, ...job.ID) error
	// ListHeld returns all stored jobs that the machine holds; the caller may modify the response.
	ListHeld(context.Context, identity.NodeID) (*jobv1.HeldJobs, error)
}

// ErrUnreached is an error of Machines, after which the machine has done nothing.
var ErrUnreached = errors.New("the machine cannot take the call now")

// RefusedError means that a machine has received a call and refused it.
type RefusedError struct{ Reason, Hint string }

func (e *RefusedError) Error() string { return e.Reason }

// Dispatcher hands out stored jobs and computes their progress. It is safe for concurrent use.
type Dispatcher struct {
	cfg Config
	// hasReplayed is set once the jobs were confirmed. Until then, the controller may still be reading its log.
	hasReplayed atomic.Bool

	mu     sync.Mutex
	jobSet *jobSet
	mesh   *meshView

	cacheMu sync.Mutex
	matches map[string]match        // search results of standing jobs
	opened  map[*storedJob]*job.Job // recently used jobs, fully decoded

	surveys surveys // which machines were asked for the jobs that they hold
}

// New returns a Dispatcher. It starts nothing; see Lead.
func New(cfg Config) *Dispatcher {
	cfg.Log = cfg.Log.With("part", "dispatch")
	return &Dispatcher{cfg: cfg, jobSet: &jobSet{}, matches: map[string]match{}, opened: map[*storedJob]*job.Job{}}
}

// currentJobs returns an up-to-date snapshot of the stored jobs.
func (d *Dispatcher) currentJobs() *jobSet {
	d.mu.Lock()
	defer d.mu.Unlock()

	if sequence, all := d.cfg.Jobs(); sequence != d.jobSet.sequence {
		d.jobSet = d.buildJobSet(sequence, all)
	}
	return d.jobSet
}

// currentMesh returns an up-to-date snapshot of the machines.
func (d *Dispatcher) currentMesh() *meshView {
	d.mu.Lock()
	defer d.mu.Unlock()

	members := d.cfg.Members()
	roster := d.cfg.Roster()
	switch {
	case !d.mesh.isCurrent(members, roster):
		d.mesh = newMeshView(members, roster)
	case d.mesh.roster != roster: // only devices without an agent have changed
		d.mesh = &meshView{members, roster, d.mesh.machines, d.mesh.order, d.mesh.crises}
	}
	return d.mesh
}

// InForce returns a function that reports whether a version of a job may still be handed out, so
// that its results must be kept. Without a leader this controller may be missing jobs, so it then
// treats every unknown job as in force.
func (d *Dispatcher) InForce() func(job.ID, uint32) bool {
	jobs := d.currentJobs()
	leaderless := d.cfg.Roster().GetLeader() == ""
	now := time.Now()

	return func(id job.ID, version uint32) bool {
		j := jobs.byID[id]
		if j == nil {
			return leaderless
		}
		return j.GetVersion() == version && !j.cancelled && !j.Expired(now)
	}
}

// meshView is an immutable snapshot of the mesh's machines.
type meshView struct {
	members  *Members
	roster   *fleet.Roster
	machines map[identity.NodeID]*machine
	// order is the roll-out order of a standing job: by name, controllers last.
	order  []*machine
	crises []crisis
}

// isCurrent reports whether the view, which may be nil, matches members and roster. It ignores the
// devices without an agent, which change all the time and advance no job.
func (mesh *meshView) isCurrent(members *Members, roster *fleet.Roster) bool {
	return mesh != nil && mesh.members == members && mesh.roster.Roster == roster.Roster
}

// machine is a possible target of a job: a member, or a device without an agent.
type machine struct {
	job.Machine
	*presence
	// runsJobs is false for a private machine, and for a machine that is not a member.
	runsJobs bool
	// polled is set for a device without an agent, which takes online and runsJobs from its poller.
	polled *jobv1.Polled
}

// presence is what the roster says of a machine.
type presence struct {
	textID, name    string
	online, offline bool      // both are false while the state is unknown
	stateSince      time.Time // when it came online or went offline
	tier            rollout.Tier
}

func tierOf(role string) rollout.Tier {
	switch role {
	case "controller":
		return rollout.Controller
	case "gateway":
		return rollout.Gateway
	}
	return rollout.Device
}

func newMeshView(members *Members, roster *fleet.Roster) *meshView {
	mesh := &meshView{members: members, roster: roster, crises: crisesIn(roster), machines: make(map[identity.NodeID]*machine, len(roster.GetMachines()))}
	for _, m := range roster.GetMachines() {
		if id, err := identity.ParseNodeID(m.GetId()); err == nil {
			mesh.machines[id] = &machine{Machine: job.Machine{ID: id}, presence: &presence{
				textID: m.GetId(), name: m.GetName(), stateSince: time.UnixMilli(m.GetSince()), tier: tierOf(m.GetRole()),
				online: m.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE, offline: m.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE,
			}}
		}
	}

	for record := range members.Machines {
		m := mesh.machines[record.ID]
		if m == nil { // the roster is a moment behind
			m = &machine{presence: &presence{textID: record.ID.String(), name: record.ID.Short()}}
		}
		m.Machine = record
		m.runsJobs = true
		mesh.machines[record.ID] = m
		mesh.order = append(mesh.order, m)
	}

	controllerRank := func(m *machine) int { return min(1, 1+slices.Index(roster.GetControllers(), m.textID)) } // 1 for a controller, else 0
	slices.SortFunc(mesh.order, func(a, b *machine) int {
		return cmp.Or(controllerRank(a)-controllerRank(b), strings.Compare(a.name, b.name))
	})
	return mesh
}

// machineByID returns an offline placeholder if the machine is unknown.
func (mesh *meshView) machineByID(id identity.NodeID) *machine {
	if m := mesh.machines[id]; m != nil {
		return m
	}
	return &machine{Machine: job.Machine{ID: id}, presence: &presence{textID: id.String(), name: id.Short(), offline: true}}
}

// targetByID returns the device without an agent that polled describes or, if polled is nil, the
// machine with the given ID.
func (mesh *meshView) targetByID(id identity.NodeID, polled *jobv1.Polled) *machine {
	if polled == nil {
		return mesh.machineByID(id)
	}

	poller := mesh.machineByID(job.PollerOf(polled))
	p := *poller.presence
	p.textID = polled.GetDevice()
	p.name = cmp.Or(mesh.roster.Machine(polled.GetDevice()).GetName(), polled.GetName())
	p.tier = rollout.Device
	// A device that has no poller at the moment (the zero ID) still counts as running jobs.
	return &machine{Machine: job.Machine{ID: id}, presence: &p, runsJobs: poller.runsJobs || poller.ID.IsZero(), polled: polled}
}

// match is the cached result of a standing job's search. nodes is nil until a search has succeeded.
type match struct {
	nodes map[identity.NodeID]bool
	// devices is the result for a scope of devices without an agent.
	devices []matchedDevice
	err     error
	members *Members
	until   time.Time
}

// matchScope returns the result of a standing job's search, from the cache if it is fresh. While
// the filter cannot be evaluated, it keeps the last result.
func (d *Dispatcher) matchScope(ctx context.Context, j *storedJob, mesh *meshView, now time.Time) match {
	// The filter is the cache key. A search for devices also depends on the job's work and author,
	// so it is cached for each version of the job.
	filter := j.GetScope().GetFilter()
	if j.GetScope().GetAgentless() {
		filter = fmt.Sprint(j.ID, j.GetVersion())
	}

	d.cacheMu.Lock()
	m := d.matches[filter]
	d.cacheMu.Unlock()
	if m.members == mesh.members && now.Before(m.until) {
		return m
	}

	m.members = mesh.members
	m.until = now.Add(matchTTL)
	if j.GetScope().GetAgentless() {
		d.matchDevices(ctx, &m, j, mesh, now)
	} else {
		var found []identity.NodeID
		if found, m.err = d.cfg.Match(ctx, filter); m.err == nil {
			m.nodes = make(map[identity.NodeID]bool, len(found))
			for _, id := range found {
				m.nodes[id] = true
			}
		}
	}

	d.cacheMu.Lock()
	defer d.cacheMu.Unlock()
	// Drop the searches that no job has needed for a long time.
	for text, old := range d.matches {
		if now.Sub(old.until) > 10*matchTTL {
			delete(d.matches, text)
		}
	}
	if ctx.Err() == nil {
		d.matches[filter] = m
	}
	return m
}
