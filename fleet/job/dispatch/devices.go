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

// This file handles jobs for devices without an agent, such as sensors, of which a job can have
// thousands. Each is reached through a poller, a machine that acts for it, and a jobv1.Polled names
// both. A device's target ID is derived from its poller, so it changes when the poller does. A
// standing job has no list of targets, but a scope that is searched for matching devices.

// The list of devices without an agent in a job's scope is cached for one millisecond per device,
// but for at least minMatchTTL and at most matchTTL.
const minMatchTTL = 3 * time.Second

// matchedDevice is a device in a job's scope. id is its target ID under its current poller.
type matchedDevice struct {
	id     identity.NodeID
	polled *jobv1.Polled
}

// matchDevices stores the devices of a job's scope in m. It leaves out devices that the job's
// author may not read.
func (d *Dispatcher) matchDevices(ctx context.Context, m *match, j *storedJob, mesh *meshView, now time.Time) {
	var found []*jobv1.Polled
	if found, m.err = d.cfg.Devices(ctx, j.agentlessWork, j.GetScope()); m.err != nil {
		return
	}

	readable := mesh.roster.ScopeOf(mesh.members.Known[[32]byte(j.GetAuthor())])
	m.nodes = map[identity.NodeID]bool{}
	m.devices = make([]matchedDevice, 0, len(found))
	for _, p := range found {
		if readable.Has(p.GetDevice()) {
			m.devices = append(m.devices, matchedDevice{job.TargetOf(p), p})
		}
	}
	m.until = now.Add(min(max(time.Duration(len(found))*time.Millisecond, minMatchTTL), matchTTL))
}

// addDevices adds the targets of a scope of devices without an agent. A device stays with the
// poller that has accepted its run, or may have (offered), so that it gets each version only once
// even if its poller changes. A remediation (a job that an alert triggers) always goes to the
// current poller.
func (p *progress) addDevices(offered map[string]*jobv1.Polled) {
	// From the results, find the poller that each device stays with. The newest result wins.
	settled := make(map[string]target, len(p.resultsByNode))
	for id, runs := range p.resultsByNode {
		if runs[0].Polled == nil {
			continue
		}

		t := p.newTarget(p.mesh.targetByID(id, runs[0].Polled), asUnwanted)
		// A device is also settled with its poller if the roll-out stopped before its turn, or if
		// it has results of a job that is no longer in force.
		stopped := t.current != nil && t.current.Finding == jobv1.Finding_FINDING_STOPPED
		isFormerTarget := !p.inForce() && len(t.runs) > 0
		if !t.hasAccepted() && !stopped && !isFormerTarget {
			continue
		}
		if other, twice := settled[t.textID]; !twice || other.runs[0].Time < t.runs[0].Time {
			settled[t.textID] = t
		}
	}

	// Add the devices that match now. Each goes to the poller that it is settled with, or else to
	// the poller that was offered its run, or else to its current poller.
	for _, d := range p.match.devices {
		device := d.polled.GetDevice()
		t, isSettled := settled[device]
		delete(settled, device)
		switch pendingOffer := offered[device]; {
		case isSettled && (!p.isRemediation() || t.ID == d.id):
			t.wanted = true
		case pendingOffer != nil:
			t = p.newTarget(p.mesh.targetByID(job.TargetOf(pendingOffer), pendingOffer), asWanted)
		default:
			t = p.newTarget(p.mesh.targetByID(d.id, d.polled), asWanted)
		}
		p.targets = append(p.targets, t)
	}

	// Add the devices that no longer match, but have the job or have run it.
	matching := len(p.targets)
	for _, t := range settled {
		p.targets = append(p.targets, t)
	}
	slices.SortFunc(p.targets[matching:], func(a, b target) int { return strings.Compare(a.textID, b.textID) })
}

// withdrawSleepingRuns withdraws the runs of a stopped roll-out whose commands have not been sent
// to their devices yet.
func (p jobPass) withdrawSleepingRuns() {
	for _, t := range p.targets {
		if t.current != nil && t.current.Asleep {
			p.leader.endJobOn(&call{kind: withdraw, Key: t.current.Key, stored: p.storedJob, priorResult: t.current}, t.machine, p.mem, p.now)
		}
	}
}

// cachedStatus is the progress of a large job, which is valid while the job's results do not
// change. Without this cache, listing jobs would visit all targets of all jobs.
type cachedStatus struct {
	revision uint64
	expired  bool
	status   *jobv1.Job
	// until is when a standing job may match other devices; zero for a job that has ended.
	until time.Time
}

// isLarge reports whether a job can have thousands of devices.
func (j *storedJob) isLarge() bool { return j.packed || j.GetScope().GetAgentless() }

// largeJobStatus returns a job's progress, from the cache if possible. It caches the progress only
// if the job has ended or is between runs.
func (q *query) largeJobStatus(ctx context.Context, j *storedJob) *jobv1.Job {
	fresh := cachedStatus{revision: q.cfg.Results.Revision(results.Job{ID: j.ID}), expired: j.Expired(q.now)}
	cached := j.statusCache.Load()
	isUnchanged := cached != nil && cached.revision == fresh.revision && cached.expired == fresh.expired
	if isUnchanged && (cached.until.IsZero() || q.now.Before(cached.until)) {
		return cached.status
	}

	p := q.computeProgress(ctx, j, q.mesh, q.now, nil)
	status, rows := p.buildStatus()
	status.Customers = q.customersOf(&jobView{Header: j.Header, customers: j.customers, kept: j.kept, isOwner: true, rows: rows}, p.targetMachines())

	fresh.status = status
	if Ended(fresh.status.GetState()) {
		j.statusCache.Store(&fresh)
	} else if fresh.status.GetState() == jobv1.JobState_JOB_STATE_ACTIVE {
		fresh.until = q.now.Add(min(time.Duration(len(p.targets))*time.Millisecond, matchTTL))
		j.statusCache.Store(&fresh)
	}
	return fresh.status
}

// viewJobForList returns a job as the reader sees it in a list, or nil if it is left out. For a
// large job of which nothing has to be hidden, it uses the cached status, and builds only the row
// of the requested device (q.device, zero for none). Otherwise viewJob computes everything.
func (q *query) viewJobForList(ctx context.Context, ref jobRef) *jobView {
	j := ref.stored
	if j == nil || !j.isLarge() || q.reader.Confined() {
		return q.viewJob(ctx, ref)
	}

	runs := q.cfg.Results.On(results.Job{ID: j.ID}, q.device)
	ran := len(runs) > 0
	hasFinished := ran && runs[0].Version == j.GetVersion() && job.Over(runs[0].State)
	// A job that neither lists the requested device nor has run there is left out. The cached
	// status is the owner's view, and only a finished run gives the device's row without the full
	// computation.
	switch {
	case !q.device.IsZero() && !ran && !slices.Contains(j.targets, q.device):
		return nil
	case !q.ownsJob(j.Header), !q.device.IsZero() && !hasFinished:
		return q.viewJob(ctx, ref)
	}

	v := &jobView{Header: j.Header, isOwner: true, runs: func(*machine) []*results.Entry { return runs }}
	v.StoredJob = &jobv1.StoredJob{Progress: q.largeJobStatus(ctx, j), Signed: &jobv1.SignedJob{Manifest: j.statement}}
	if len(runs) > 0 {
		v.rows = []row{rowOf(q.mesh.targetByID(q.device, runs[0].Polled), runs[0])}
	}
	return v
}
