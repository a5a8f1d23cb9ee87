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

// matchEvery is how long the answer to a standing job's filter is good for.
const matchEvery = 30 * time.Second

// Config of a Dispatcher. Its functions are called from any goroutine.
type Config struct {
	// Jobs gives the documents, and a number that changes whenever they do.
	Jobs func() (sequence uint64, all iter.Seq[Document])
	// Changed is closed when Jobs may have changed. A change of Members or the Roster is
	// noticed within a second.
	Changed func() <-chan struct{}
	// Members and Roster give the same pointer for as long as nothing changes.
	Members func() *Members
	Roster  func() *fleet.Roster
	Results *results.Store
	// Match gives the machines for which a CEL expression holds.
	Match func(ctx context.Context, filter string) ([]identity.NodeID, error)
	// Devices returns the devices of device sets that can do work and are in a scope, in the order
	// of the roll-out. Each has its present poller, which is zero where there is none.
	Devices func(context.Context, *jobv1.Work, *jobv1.Scope) ([]*jobv1.Polled, error)
	// Alerts lists those of all machines.
	Alerts   func(context.Context) ([]*fleetv1.Alert, error)
	Machines Machines
	// Zone stands in for the machines' own where a schedule names none.
	Zone *time.Location
	Log  *slog.Logger
}

// Members are those in force, with the policy.
type Members struct {
	job.Members
	// Known names all who are or were technicians, by key.
	Known map[[32]byte]string
	// MayRun tells whether the policy lets a technician run jobs there as a user.
	MayRun func(technician string, node identity.NodeID, user string) bool
}

// Machines calls RunnerService. After an error other than those below, the machine
// may or may not have acted.
type Machines interface {
	// Submit gives the run's state, and does not wait for its end.
	Submit(context.Context, identity.NodeID, *jobv1.SubmitRequest) (*jobv1.Result, error)
	// SubmitMany does that for devices of one poller, in the order of the request.
	SubmitMany(context.Context, identity.NodeID, *jobv1.SubmitManyRequest) ([]*jobv1.Result, error)
	Cancel(ctx context.Context, node identity.NodeID, cancellation *warrenv1.Statement) error
	// Withdraw takes at least one ID.
	Withdraw(context.Context, identity.NodeID, ...job.ID) error
	// ListHeld gives the whole answer, which the caller may change. A machine that lacks
	// the call gives ErrOlder, although it may run jobs.
	ListHeld(context.Context, identity.NodeID) (*jobv1.HeldJobs, error)
}

// Errors of Machines, after which the machine has done nothing.
var (
	ErrUnreached = errors.New("the machine cannot take the call now")
	ErrOlder     = errors.New("its version of warren runs no jobs")
)

// OlderSchedule is the reason of a machine that cannot read an extended schedule.
const OlderSchedule = "its version of warren is older, and cannot read a schedule with #, L or W"

// RefusedError is a machine's no.
type RefusedError struct{ Reason, Hint string }

func (e *RefusedError) Error() string { return e.Reason }

// Dispatcher is safe for concurrent use.
type Dispatcher struct {
	cfg Config

	mu    sync.Mutex
	book  *book
	world *world

	cacheMu sync.Mutex
	matches map[string]match
	opened  map[*held]*job.Job

	surveys surveys
}

// New starts nothing.
func New(cfg Config) *Dispatcher {
	cfg.Log = cfg.Log.With("part", "dispatch")
	return &Dispatcher{cfg: cfg, book: &book{}, matches: map[string]match{}, opened: map[*held]*job.Job{}}
}

// jobs gives the stored jobs as they are now.
func (d *Dispatcher) jobs() *book {
	d.mu.Lock()
	defer d.mu.Unlock()
	if sequence, all := d.cfg.Jobs(); sequence != d.book.sequence {
		d.book = d.nextBook(sequence, all)
	}
	return d.book
}

// machines gives them as they are now.
func (d *Dispatcher) machines() *world {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch members, roster := d.cfg.Members(), d.cfg.Roster(); {
	case !d.world.has(members, roster):
		d.world = newWorld(members, roster)
	case d.world.roster != roster:
		d.world = &world{members, roster, d.world.machines, d.world.order, d.world.crises}
	}
	return d.world
}

// InForce is for results.Config. Without a leader this controller may lack jobs, so
// it takes all that it does not know to be in force.
func (d *Dispatcher) InForce() func(job.ID, uint32) bool {
	b := d.jobs()
	leaderless := d.cfg.Roster().GetLeader() == ""
	now := time.Now()
	return func(id job.ID, version uint32) bool {
		h := b.byID[id]
		if h == nil {
			return leaderless
		}
		return h.GetVersion() == version && !h.cancelled && !h.Expired(now)
	}
}

// world is the machines at one moment. It is immutable.
type world struct {
	members  *Members
	roster   *fleet.Roster
	machines map[identity.NodeID]*machine
	// order is that of a standing job: by name, controllers last.
	order  []*machine
	crises []crisis
}

// has tells whether w, which may be nil, differs at most in the devices without an agent.
// Those change all the time, and move no job on.
func (w *world) has(members *Members, roster *fleet.Roster) bool {
	return w != nil && w.members == members && w.roster.Roster == roster.Roster
}

type machine struct {
	job.Machine
	*presence
	// runsJobs is false for a private machine, and for one that is no member.
	runsJobs bool
	// polled is set for a device without an agent. It is online, and runs jobs, if its poller does.
	polled *jobv1.Polled
}

// presence is what the roster says of a machine.
type presence struct {
	hex, name       string
	online, offline bool // neither, while it is not known
	since           time.Time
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

func newWorld(members *Members, roster *fleet.Roster) *world {
	w := &world{members: members, roster: roster, crises: crisesIn(roster), machines: make(map[identity.NodeID]*machine, len(roster.GetMachines()))}
	for _, m := range roster.GetMachines() {
		if id, err := identity.ParseNodeID(m.GetId()); err == nil {
			w.machines[id] = &machine{Machine: job.Machine{ID: id}, presence: &presence{
				hex: m.GetId(), name: m.GetName(), since: time.UnixMilli(m.GetSince()), tier: tierOf(m.GetRole()),
				online: m.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE, offline: m.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE,
			}}
		}
	}
	for record := range members.Machines {
		m := w.machines[record.ID]
		if m == nil { // the roster is a moment behind
			m = &machine{presence: &presence{hex: record.ID.String(), name: record.ID.Short()}}
		}
		m.Machine = record
		m.runsJobs = true
		w.machines[record.ID] = m
		w.order = append(w.order, m)
	}
	late := func(m *machine) int { return min(1, 1+slices.Index(roster.GetControllers(), m.hex)) }
	slices.SortFunc(w.order, func(a, b *machine) int { return cmp.Or(late(a)-late(b), strings.Compare(a.name, b.name)) })
	return w
}

func (w *world) machine(id identity.NodeID) *machine {
	if m := w.machines[id]; m != nil {
		return m
	}
	return &machine{Machine: job.Machine{ID: id}, presence: &presence{hex: id.String(), name: id.Short(), offline: true}}
}

// target is the machine with an ID, or else the device without an agent that polled describes.
func (w *world) target(id identity.NodeID, polled *jobv1.Polled) *machine {
	if polled == nil {
		return w.machine(id)
	}
	poller := w.machine(job.PollerOf(polled))
	p := *poller.presence
	p.hex = polled.GetDevice()
	p.name = cmp.Or(w.roster.Machine(polled.GetDevice()).GetName(), polled.GetName())
	p.tier = rollout.Device
	return &machine{Machine: job.Machine{ID: id}, presence: &p, runsJobs: poller.runsJobs || poller.ID.IsZero(), polled: polled}
}

// match is what a standing job matches; nodes is nil where there has been no answer.
type match struct {
	nodes map[identity.NodeID]bool
	// devices are those of a scope of devices without an agent.
	devices []matched
	err     error
	members *Members
	until   time.Time
}

// matching keeps the last answer while a filter cannot be evaluated.
func (d *Dispatcher) matching(ctx context.Context, h *held, w *world, now time.Time) match {
	filter := h.GetScope().GetFilter()
	if h.GetScope().GetAgentless() {
		filter = fmt.Sprint(h.ID, h.GetVersion())
	}
	d.cacheMu.Lock()
	m := d.matches[filter]
	d.cacheMu.Unlock()
	if m.members == w.members && now.Before(m.until) {
		return m
	}
	m.members = w.members
	m.until = now.Add(matchEvery)
	if h.GetScope().GetAgentless() {
		d.matchDevices(ctx, &m, h, w, now)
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
	for text, old := range d.matches {
		if now.Sub(old.until) > 10*matchEvery {
			delete(d.matches, text)
		}
	}
	if ctx.Err() == nil {
		d.matches[filter] = m
	}
	return m
}
