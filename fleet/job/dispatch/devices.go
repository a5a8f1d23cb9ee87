package dispatch

import (
	"context"
	"slices"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/mesh/identity"
)

// The devices of a scope are looked up again after a millisecond for each of them, but no
// sooner than matchSoon and no later than matchEvery.
const matchSoon = 3 * time.Second

// matched is a device of a scope, as a target of its present poller.
type matched struct {
	id     identity.NodeID
	polled *jobv1.Polled
}

// matchDevices looks up the devices of a job's scope. It leaves out those that the job's author
// may not read.
func (d *Dispatcher) matchDevices(ctx context.Context, m *match, h *held, w *world, now time.Time) {
	var found []*jobv1.Polled
	if found, m.err = d.cfg.Devices(ctx, h.scoped, h.GetScope()); m.err != nil {
		return
	}
	readable := w.roster.ScopeOf(w.members.Known[[32]byte(h.GetAuthor())])
	m.nodes = map[identity.NodeID]bool{}
	m.devices = make([]matched, 0, len(found))
	for _, p := range found {
		if readable.Has(p.GetDevice()) {
			m.devices = append(m.devices, matched{job.TargetOf(p), p})
		}
	}
	m.until = now.Add(min(max(time.Duration(len(found))*time.Millisecond, matchSoon), matchEvery))
}

// addDevices adds the targets of a scope of devices without an agent. A device stays with
// the poller that has taken its run, or may have, so that it gets each version once whoever
// polls its source. A remediation goes to the present poller.
func (p *progress) addDevices(offered map[string]*jobv1.Polled) {
	taken := make(map[string]target, len(p.all))
	for id, runs := range p.all {
		if runs[0].Polled == nil {
			continue
		}
		t := p.target(p.world.target(id, runs[0].Polled), false)
		stopped := t.entry != nil && t.entry.Finding == jobv1.Finding_FINDING_STOPPED
		if !t.took() && !stopped && (p.inForce() || len(t.runs) == 0) {
			continue
		}
		if other, twice := taken[t.hex]; !twice || other.runs[0].Time < t.runs[0].Time {
			taken[t.hex] = t
		}
	}
	for _, d := range p.match.devices {
		device := d.polled.GetDevice()
		t, has := taken[device]
		delete(taken, device)
		switch before := offered[device]; {
		case has && (!p.remediates() || t.ID == d.id):
			t.wanted = true
		case before != nil:
			t = p.target(p.world.target(job.TargetOf(before), before), true)
		default:
			t = p.target(p.world.target(d.id, d.polled), true)
		}
		p.targets = append(p.targets, t)
	}
	matching := len(p.targets)
	for _, t := range taken {
		p.targets = append(p.targets, t)
	}
	slices.SortFunc(p.targets[matching:], func(a, b target) int { return strings.Compare(a.hex, b.hex) })
}

// withdrawSleepers withdraws those runs of a stopped roll-out whose commands have not gone out.
func (s steering) withdrawSleepers() {
	for _, t := range s.targets {
		if t.entry != nil && t.entry.Asleep {
			s.l.tell(&call{verb: withdraw, Key: t.entry.Key, of: s.held, seen: t.entry}, t.machine, s.mem, s.now)
		}
	}
}

// keptStatus is the progress of a large job, for as long as its results stay the same. Lists
// would otherwise go through all targets of all jobs.
type keptStatus struct {
	revision uint64
	expired  bool
	status   *jobv1.Job
	// until is when a standing job may match other devices; zero for a job that has ended.
	until time.Time
}

// large tells whether a job can have thousands of devices.
func (h *held) large() bool { return h.packed || h.GetScope().GetAgentless() }

func (r *reading) keptStatus(ctx context.Context, h *held) *jobv1.Job {
	now := keptStatus{revision: r.cfg.Results.Revision(results.Job{ID: h.ID}), expired: h.Expired(r.now)}
	if k := h.kept.Load(); k != nil && k.revision == now.revision && k.expired == now.expired && (k.until.IsZero() || r.now.Before(k.until)) {
		return k.status
	}
	p := r.progress(ctx, h, r.world, r.now, nil)
	status, rows := p.status()
	status.Customers = r.customersOf(&seen{Header: h.Header, customers: h.customers, own: true, rows: rows}, p.machines())
	now.status = status
	if Ended(now.status.GetState()) {
		h.kept.Store(&now)
	} else if now.status.GetState() == jobv1.JobState_JOB_STATE_ACTIVE {
		now.until = r.now.Add(min(time.Duration(len(p.targets))*time.Millisecond, matchEvery))
		h.kept.Store(&now)
	}
	return now.status
}

// glance is look for a list. Of a large job it has only the row of the device that is asked for.
func (r *reading) glance(ctx context.Context, l listed) *seen {
	h := l.stored
	if h == nil || !h.large() || r.scope.Confined() {
		return r.look(ctx, l)
	}
	runs := r.cfg.Results.On(results.Job{ID: h.ID}, r.device)
	switch ran := len(runs) > 0; {
	case !r.device.IsZero() && !ran && !slices.Contains(h.targets, r.device):
		return nil
	case !r.owns(h.Header), !r.device.IsZero() && (!ran || runs[0].Version != h.GetVersion() || !job.Over(runs[0].State)):
		return r.look(ctx, l)
	}
	v := &seen{Header: h.Header, own: true, runs: func(*machine) []*results.Entry { return runs }}
	v.StoredJob = &jobv1.StoredJob{Progress: r.keptStatus(ctx, h), Signed: &jobv1.SignedJob{Manifest: h.statement}}
	if len(runs) > 0 {
		v.rows = []row{rowOf(r.world.target(r.device, runs[0].Polled), runs[0])}
	}
	return v
}
