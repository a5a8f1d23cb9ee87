package dispatch

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/internal/rpc"
	"warren/mesh/identity"
)

const (
	defaultLimit, maxLimit = 200, job.MaxListed
	// maxListed bounds the results of a list, and maxOutput the bytes of output and
	// changes in one answer.
	maxListed, maxOutput = 5000, 16 << 20
)

// Service implements JobStoreService, behind a guard that sets fleet's headers.
type Service struct{ *Dispatcher }

// reading is one request.
type reading struct {
	*Dispatcher
	book   *book
	world  *world
	now    time.Time
	scope  fleet.Scope
	device identity.NodeID // zero for all
	// polled is the ID of the device without an agent that is asked for; see aim.
	polled string
	out    *jobv1.StoredJobs
	room   int
}

func (s Service) reading(ctx context.Context, device string) (*reading, error) {
	r := &reading{Dispatcher: s.Dispatcher, now: time.Now(), out: &jobv1.StoredJobs{ExtendedSchedules: true, ManyDevices: true, WithCustomers: true}, room: maxOutput}
	r.book, r.world = s.jobs(), s.machines()
	r.scope = r.world.roster.Scope(rpc.RequestHeader(ctx))
	if r.world.roster.GetLeader() == "" {
		r.warn("no controller leads at the moment, so no job is handed out and the newest may be missing")
	}
	var err error
	if fleet.SourceOf(device) != "" {
		r.polled = device
	} else if device != "" {
		r.device, err = identity.ParseNodeID(device)
	}
	return r, err
}

// aim makes r.device the target that a job has for the device without an agent that is
// asked for. That differs with the poller.
func (r *reading) aim(l listed) {
	if r.polled == "" {
		return
	}
	r.device = job.TargetOf(&jobv1.Polled{Device: r.polled}) // which no job has
	of, target := l.direct, func(poller identity.NodeID) identity.NodeID {
		return job.TargetOf(&jobv1.Polled{Device: r.polled, Poller: poller[:]})
	}
	if h := l.stored; h != nil {
		for poller := range h.pollers {
			if id := target(poller); h.polled[id] != nil {
				r.device = id
			}
		}
		of.ID = h.ID
		if !h.GetScope().GetAgentless() {
			return
		}
	}
	var newest *results.Entry
	for _, poller := range r.cfg.Results.Pollers(of) {
		for _, e := range r.cfg.Results.On(of, target(poller)) {
			if newest == nil || cmp.Or(cmp.Compare(e.Version, newest.Version), cmp.Compare(e.Time, newest.Time)) > 0 {
				r.device = e.Node
				newest = e
			}
		}
	}
}

func (r *reading) warn(text string) {
	if !strings.Contains(r.out.GetWarning(), text) {
		r.out.Warning = strings.TrimPrefix(r.out.GetWarning()+"; "+text, "; ")
	}
}

// privileged are admins, and whoever runs a controller.
func (r *reading) privileged() bool { return r.scope.Admin || r.scope.All && r.scope.Name == "" }

// owns is true for a job's author and for the privileged.
func (r *reading) owns(h job.Header) bool {
	return r.privileged() || r.scope.Name != "" && r.world.members.Known[[32]byte(h.GetAuthor())] == r.scope.Name
}

// listed is a stored job or a direct one, before its results are looked at.
type listed struct {
	stored  *held
	direct  results.Job
	created int64
}

func (l listed) id() job.ID {
	if l.stored != nil {
		return l.stored.ID
	}
	return l.direct.ID
}

// all lists the jobs, newest first.
func (r *reading) all() (out []listed) {
	for _, h := range r.book.newest {
		if h.unread == nil {
			out = append(out, listed{stored: h, created: h.doc.Job.Time.UnixMilli()})
		} else if r.privileged() || r.scope.Name == h.doc.Job.Author {
			r.warn("this controller cannot hand out job " + h.ID.Short() + ": " + h.unread.Error())
		}
	}
	for j, created := range r.cfg.Results.Direct() {
		// Any machine can sign a manifest for itself.
		if _, known := r.world.members.Known[j.Author]; known && r.book.byID[j.ID] == nil {
			out = append(out, listed{direct: j, created: created})
		}
	}
	slices.SortStableFunc(out, func(a, b listed) int { return cmp.Compare(b.created, a.created) })
	return out
}

// seen is a job as one reader sees it.
type seen struct {
	job.Header
	*jobv1.StoredJob
	// own is true for its author and for the privileged.
	own bool
	// shared is true for a job that also has customers whom the reader may not be shown.
	shared bool
	// customers is as in job.Draft.
	customers map[identity.NodeID]string
	rows      []row
	// runs gives a machine's stored results.
	runs func(*machine) []*results.Entry
}

// look is nil for a job that concerns neither the reader nor the device asked for.
func (r *reading) look(ctx context.Context, l listed) *seen {
	var v *seen
	var concerned []*machine
	if h := l.stored; h != nil {
		p := r.progress(ctx, h, r.world, r.now, nil)
		v = &seen{Header: h.Header, customers: h.customers, StoredJob: &jobv1.StoredJob{Signed: &jobv1.SignedJob{Manifest: h.statement}}}
		v.Progress, v.rows = p.status()
		v.runs = func(m *machine) []*results.Entry {
			earlier := slices.DeleteFunc(slices.Clone(p.all[m.ID]), func(e *results.Entry) bool { return e.Version >= h.GetVersion() })
			return slices.Concat(p.target(m, false).runs, earlier)
		}
		concerned = p.machines()
		if !r.device.IsZero() && len(p.all[r.device]) > 0 {
			concerned = append(concerned, p.machine(r.device))
		}
	} else {
		if v = r.lookDirect(l.direct); v == nil {
			return nil
		}
		for _, row := range v.rows {
			concerned = append(concerned, row.machine)
		}
	}
	v.own = r.owns(v.Header)
	visible := func(m *machine) bool {
		return (v.own || r.scope.Has(m.hex)) && (r.device.IsZero() || m.ID == r.device) && !r.hides(v, m, nil)
	}
	if !slices.ContainsFunc(concerned, visible) && (!v.own || !r.device.IsZero()) {
		return nil
	}
	r.confine(v, concerned)
	v.Progress.Customers = r.customersOf(v, concerned)
	v.rows = slices.DeleteFunc(v.rows, func(row row) bool { return !visible(row.machine) })
	if !r.mayReadWork(v) {
		v.Progress.Summary = ""
	}
	return v
}

// lookDirect knows of a direct job what its machines have reported.
func (r *reading) lookDirect(j results.Job) *seen {
	all := r.cfg.Results.Of(j)
	if !r.device.IsZero() && len(all[r.device]) == 0 {
		return nil
	}
	var newest *results.Entry
	for _, runs := range all {
		if newest == nil || runs[0].Version > newest.Version || runs[0].Version == newest.Version && bytes.Compare(runs[0].Node[:], newest.Node[:]) < 0 {
			newest = runs[0]
		}
	}
	if newest == nil {
		return nil
	}
	result, err := r.cfg.Results.Read(newest)
	if err != nil {
		return nil
	}
	v := &seen{runs: func(m *machine) []*results.Entry { return all[m.ID] }}
	if v.Header, err = job.OpenManifest(result.GetManifest()); err != nil {
		return nil
	}
	status := &jobv1.Job{Summary: result.GetSummary(), Targets: v.GetTargetCount(), Counts: map[string]uint32{}, State: jobv1.JobState_JOB_STATE_FAILED}
	v.StoredJob = &jobv1.StoredJob{Progress: status, Signed: &jobv1.SignedJob{Manifest: result.GetManifest()}}
	running := false
	for node, runs := range all {
		if e := runs[0]; e.Version == newest.Version {
			one := row{machine: r.world.target(node, e.Polled), entry: e, state: e.State}
			if !job.Over(e.State) && r.now.Sub(time.UnixMilli(e.Time)) > v.Timeout()+goneAfter {
				one.state = jobv1.State_STATE_FAILED
				one.reason = "it did not report the end of the run within its timeout"
			}
			v.rows = append(v.rows, one)
			running = running || !job.Over(one.state)
			status.Counts[job.Word(one.state)]++
		}
	}
	switch {
	case running:
		status.State = jobv1.JobState_JOB_STATE_RUNNING
	case status.GetCounts()[job.Word(jobv1.State_STATE_DONE)] >= status.GetTargets():
		status.State = jobv1.JobState_JOB_STATE_DONE
	case status.GetCounts()[job.Word(jobv1.State_STATE_CANCELLED)] > 0:
		status.State = jobv1.JobState_JOB_STATE_CANCELLED
	case len(v.rows) < int(status.GetTargets()):
		status.Reason = "not all of its machines have reported"
	}
	return v
}

// mayRead tells whether the reader may see what a run has printed. An earlier version
// of a stored job may have had another user, so it takes the right to run as root.
func (r *reading) mayRead(v *seen, node identity.NodeID, version uint32) bool {
	if version != v.GetVersion() {
		return r.privileged() || r.world.members.MayRun(r.scope.Name, node, "root")
	}
	return v.own || r.world.members.MayRun(r.scope.Name, node, v.GetUser())
}

// mayReadWork tells whether the reader may see what a job runs, whose arguments may
// hold passwords.
func (r *reading) mayReadWork(v *seen) bool {
	return v.own || slices.ContainsFunc(v.rows, func(one row) bool { return r.mayRead(v, one.ID, v.GetVersion()) })
}

// add puts a row into the answer.
func (r *reading) add(v *seen, one row, output bool) {
	result := &jobv1.Result{Job: v.ID.String(), Version: v.GetVersion(), Node: one.hex, State: one.state}
	if e := one.entry; e != nil {
		stored, err := r.cfg.Results.Read(e)
		result.Version = e.Version
		result.Run = e.Run
		if err == nil {
			result = stored
		}
		if one.state != e.State {
			result.State = one.state
		}
	}
	result.Device = one.name
	result.Reason = cmp.Or(one.reason, result.GetReason())
	result.Manifest = nil
	result.Summary = ""
	result.Node = one.hex
	result.Polled = one.polled
	result.Customer = v.customers[one.ID]
	size := len(result.GetStdout()) + len(result.GetStderr())
	switch {
	case !output:
		result.Stdout = nil
		result.Stderr = nil
	case size == 0:
	case !r.mayRead(v, one.ID, result.GetVersion()):
		result.Stdout = nil
		result.Stderr = nil
		r.warn("output is shown only to the job's author, to admins, and to those who may run jobs there as its user")
	}
	if r.room -= proto.Size(&jobv1.Result{Stdout: result.GetStdout(), Stderr: result.GetStderr(), Changes: result.GetChanges()}); r.room < 0 {
		result.Stdout = nil
		result.Stderr = nil
		result.Changes = nil
		r.warn("there is too much output to show at once, so ask for one device")
	}
	r.out.Results = append(r.out.Results, result)
}

func rowOf(m *machine, e *results.Entry) row { return row{machine: m, entry: e, state: e.State} }

// history is the rows of the device that was asked for: all its runs that are kept.
func (r *reading) history(v *seen) (out []row) {
	m := r.world.machine(r.device)
	if out = slices.Clone(v.rows); len(out) > 0 {
		m = out[0].machine
	}
	for _, e := range v.runs(m) {
		handOver := e.Run == 0 && e.State == jobv1.State_STATE_SCHEDULED
		if !handOver && !r.hides(v, m, e) && (len(v.rows) == 0 || v.rows[0].entry != e) {
			out = append(out, rowOf(m, e))
		}
	}
	return out
}

// List implements JobStoreService.
func (s Service) List(ctx context.Context, req *jobv1.ListJobsRequest) (*jobv1.StoredJobs, error) {
	r, err := s.reading(ctx, req.GetDevice())
	if err != nil {
		return nil, err
	}
	remediations := req.GetRemediations() || req.GetAlert() != ""
	if r.privileged() && !remediations && req.GetDevice() == "" && req.GetCustomer() == "" {
		r.warnOfLost()
	}
	for _, l := range r.all() {
		if len(r.out.GetJobs()) >= int(min(cmp.Or(req.GetLimit(), defaultLimit), maxLimit)) {
			break
		}
		if remediations && (l.stored == nil || !l.stored.remediates()) {
			continue
		}
		look := r.glance
		r.aim(l)
		if remediations || req.GetCustomer() != "" {
			look = r.look
		}
		v := look(ctx, l)
		if v == nil || !r.isFor(v, req.GetCustomer()) {
			continue
		}
		if v.GetScope().GetAgentless() && !req.GetManyDevices() {
			r.warn("job " + v.ID.Short() + " is left out, because your version of warren cannot read its scope")
			continue
		}
		if v.Schedule.Extended() && !req.GetExtendedSchedules() {
			r.warn("job " + v.ID.Short() + " is left out, because your version of warren cannot read its schedule")
			continue
		}
		var rows []row
		if remediations {
			rows = r.started(v, req.GetAlert())
		} else if !r.device.IsZero() {
			rows = r.rowsFor(v, r.history(v), req.GetCustomer())
		}
		if req.GetAlert() != "" && len(rows) == 0 {
			continue
		}
		r.out.Jobs = append(r.out.Jobs, v.StoredJob)
		for _, one := range rows[:min(len(rows), maxListed-len(r.out.GetResults()))] {
			r.add(v, one, false)
		}
	}
	return r.out, nil
}

// started are the runs of a remediation by alerts whose id begins so, newest first.
func (r *reading) started(v *seen, alert string) (out []row) {
	for _, one := range v.rows {
		for _, e := range v.runs(one.machine) {
			if e.Alert != "" && strings.HasPrefix(e.Alert, alert) && !r.hides(v, one.machine, e) {
				out = append(out, rowOf(one.machine, e))
			}
		}
	}
	slices.SortStableFunc(out, func(a, b row) int { return cmp.Compare(b.entry.Run, a.entry.Run) })
	return out
}

// Get implements JobStoreService.
func (s Service) Get(ctx context.Context, req *jobv1.GetJobRequest) (*jobv1.StoredJobs, error) {
	r, err := s.reading(ctx, req.GetDevice())
	if err != nil {
		return nil, err
	}
	device := r.device
	r.device = identity.NodeID{}
	l, v, err := r.find(ctx, req.GetJob())
	if err != nil {
		return nil, err
	}
	if h := l.stored; h != nil && h.large() && !req.GetManyDevices() {
		return nil, rpc.Refuse(connect.CodeUnavailable, "upgrade warren on this machine", "your version of warren cannot read the targets of job %s", h.ID.Short())
	}
	if h := l.stored; h != nil && r.mayReadWork(v) && !v.shared {
		if err := proto.Unmarshal(h.doc.Job.Body, v.GetSigned()); err != nil {
			return nil, err
		}
		v.Signed.Manifest = h.statement
		if req.GetLimit() > 0 {
			v.Signed.Targets = nil
			v.Signed.Packed = nil
		}
	}
	r.out.Jobs = []*jobv1.StoredJob{v.StoredJob}
	rows := v.rows
	r.device = device
	r.aim(l)
	if !r.device.IsZero() {
		v = r.look(ctx, l)
		rows = nil
		if v != nil {
			rows = r.history(v)
		}
	} else {
		slices.SortFunc(rows, func(a, b row) int {
			return cmp.Or(job.Pressing(req, a.state, b.state), strings.Compare(a.name, b.name))
		})
	}
	rows, r.out.More = job.Limited(req, rows)
	for _, one := range rows {
		r.add(v, one, req.GetOutput())
	}
	return r.out, nil
}

// find takes a word for a name, and else for the beginning of an ID. A name stands for
// the one job of that name that has not ended, or for the newest if all have.
func (r *reading) find(ctx context.Context, word string) (listed, *seen, error) {
	const shortest = 4
	all := r.all()
	named := func(l listed) bool { return l.stored != nil && word != "" && l.stored.GetTerms().GetName() == word }
	begins := func(l listed) bool {
		return len(word) >= shortest && strings.HasPrefix(l.id().String(), strings.ToLower(word))
	}
	for i, matches := range []func(listed) bool{named, begins} {
		var found listed
		var best *seen
		for _, l := range all {
			if !matches(l) {
				continue
			}
			switch v := r.look(ctx, l); {
			case v == nil, i == 0 && v.shared:
			case best == nil, i == 0 && Ended(best.GetProgress().GetState()) && !Ended(v.GetProgress().GetState()):
				found = l
				best = v
			case i > 0 || !Ended(v.GetProgress().GetState()):
				return l, nil, rpc.Refuse(connect.CodeInvalidArgument, "the job's id; warren job list shows them",
					"%.70q stands for more than one job, such as %s and %s", word, best.ID.Short(), v.ID.Short())
			}
		}
		if best != nil {
			return found, best, nil
		}
	}
	return listed{}, nil, rpc.Refuse(connect.CodeNotFound, "warren job list", "there is no job %.70q", word)
}
