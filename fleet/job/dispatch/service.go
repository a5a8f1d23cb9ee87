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

// This file answers a technician (the reader) who lists or shows jobs. A stored job is kept and
// handed out by the controllers; a direct job is handed out by its author's node, and known here
// only from its results. A row is a job's state on one machine. Admins and the author see all rows,
// and other readers only the rows of machines that they may read; the machines of customers that a
// reader may not see are always hidden. A remediation is a job that alerts trigger.

const (
	defaultLimit, maxLimit = 200, job.MaxListed
	// maxListed limits the results in a list, and maxOutput the bytes of output and changes in one
	// response.
	maxListed, maxOutput = 5000, 16 << 20
	// incomplete ends a warning about jobs that the controller may not have yet.
	incomplete = "the newest may be missing"
)

// IsIncomplete reports whether the warning of a list says that the controller may not have all jobs.
func IsIncomplete(warning string) bool { return strings.Contains(warning, incomplete) }

// Service implements JobStoreService, through which technicians read jobs and their results. It
// must be behind a guard that sets the request headers from which package fleet identifies the
// reader.
type Service struct{ *Dispatcher }

// query is the state of one request to Service.
type query struct {
	*Dispatcher
	jobSet *jobSet
	mesh   *meshView
	now    time.Time
	reader fleet.Scope     // what the reader may see
	device identity.NodeID // zero for all
	// polled is the ID of the requested device, if it has no agent; see resolveDevice.
	polled       string
	response     *jobv1.StoredJobs
	outputBudget int // bytes of maxOutput that remain
}

func (s Service) newQuery(ctx context.Context, device string) (*query, error) {
	// A node that was built from commit 069cf475 asks for these fields, and takes a controller
	// without them for too old.
	response := &jobv1.StoredJobs{ExtendedSchedules: true, ManyDevices: true, WithCustomers: true}
	q := &query{Dispatcher: s.Dispatcher, now: time.Now(), response: response, outputBudget: maxOutput}
	q.mesh = s.currentMesh()
	q.reader = q.mesh.roster.Scope(rpc.RequestHeader(ctx))
	switch {
	case q.mesh.roster.GetLeader() == "":
		q.addWarning("no controller leads at the moment, so no job is handed out and " + incomplete)
	case s.hasReplayed.Load() || s.cfg.Confirmed(ctx):
		s.hasReplayed.Store(true)
	default:
		q.addWarning("the controller is still catching up on the jobs, so " + incomplete)
	}
	q.jobSet = s.currentJobs()

	var err error
	// Only the ID of a device without an agent names a source.
	if isAgentless := fleet.SourceOf(device) != ""; isAgentless {
		q.polled = device
	} else if device != "" {
		q.device, err = identity.ParseNodeID(device)
	}
	return q, err
}

// resolveDevice sets q.device to the target ID that the requested device without an agent has in a
// job. That ID depends on the device's poller (the machine that acts for it), so it differs between
// jobs.
func (q *query) resolveDevice(ref jobRef) {
	if q.polled == "" {
		return
	}

	q.device = job.TargetOf(&jobv1.Polled{Device: q.polled}) // the default, which matches no target
	resultsJob := ref.direct
	targetID := func(poller identity.NodeID) identity.NodeID {
		return job.TargetOf(&jobv1.Polled{Device: q.polled, Poller: poller[:]})
	}

	if j := ref.stored; j != nil {
		for poller := range j.pollers {
			if id := targetID(poller); j.polled[id] != nil {
				q.device = id
			}
		}
		for id, target := range j.kept {
			if target.Polled.GetDevice() == q.polled {
				q.device = id
			}
		}
		resultsJob.ID = j.ID
		if !j.GetScope().GetAgentless() {
			return
		}
	}

	// Without a list of targets, take the poller with the newest result.
	var newest *results.Entry
	for _, poller := range q.cfg.Results.Pollers(resultsJob) {
		for _, e := range q.cfg.Results.On(resultsJob, targetID(poller)) {
			if newest == nil || cmp.Or(cmp.Compare(e.Version, newest.Version), cmp.Compare(e.Time, newest.Time)) > 0 {
				q.device = e.Node
				newest = e
			}
		}
	}
}

func (q *query) addWarning(text string) {
	if !strings.Contains(q.response.GetWarning(), text) {
		q.response.Warning = strings.TrimPrefix(q.response.GetWarning()+"; "+text, "; ")
	}
}

// isPrivileged reports whether the reader is an admin, or the operator of a controller.
func (q *query) isPrivileged() bool { return q.reader.Admin || (q.reader.All && q.reader.Name == "") }

// ownsJob reports whether the reader is the job's author or is privileged.
func (q *query) ownsJob(h job.Header) bool {
	return q.isPrivileged() || (q.reader.Name != "" && q.mesh.members.Known[[32]byte(h.GetAuthor())] == q.reader.Name)
}

// jobRef refers to a stored job, or to a direct job, which controllers know only from its results.
type jobRef struct {
	stored  *storedJob
	direct  results.Job
	created int64
}

func (ref jobRef) jobID() job.ID {
	if ref.stored != nil {
		return ref.stored.ID
	}
	return ref.direct.ID
}

// listJobs returns all jobs, newest first.
func (q *query) listJobs() (out []jobRef) {
	for _, stored := range q.jobSet.newestFirst {
		if stored.decodeErr == nil {
			out = append(out, jobRef{stored: stored, created: stored.doc.Job.Time.UnixMilli()})
		} else if q.isPrivileged() || q.reader.Name == stored.doc.Job.Author {
			q.addWarning("this controller cannot hand out job " + stored.ID.Short() + ": " + stored.decodeErr.Error())
		}
	}

	for j, created := range q.cfg.Results.Direct() {
		// Any machine can sign a manifest for itself, so only technicians' jobs count.
		if _, known := q.mesh.members.Known[j.Author]; known && q.jobSet.byID[j.ID] == nil {
			out = append(out, jobRef{direct: j, created: created})
		}
	}

	slices.SortStableFunc(out, func(a, b jobRef) int { return cmp.Compare(b.created, a.created) })
	return out
}

// jobView is a job as one reader sees it.
type jobView struct {
	job.Header
	*jobv1.StoredJob
	// isOwner is true if the reader is the job's author or is privileged.
	isOwner bool
	// hasHiddenCustomer is true if the job also has customers whom the reader may not be shown.
	hasHiddenCustomer bool
	// customers maps targets to customer codes; see job.Draft.Customers.
	customers map[identity.NodeID]string
	kept      map[identity.NodeID]job.Listed // see job.Job.Kept
	rows      []row
	// runs returns a machine's stored results.
	runs func(*machine) []*results.Entry
}

// signedFor returns when the newest version that is for a machine was signed.
func (v *jobView) signedFor(m *machine) int64 { return cmp.Or(v.kept[m.ID].Created, v.GetCreated()) }

// viewJob returns the part of a job that the reader may see, or nil if the job does not concern the
// reader or the requested device.
func (q *query) viewJob(ctx context.Context, ref jobRef) *jobView {
	var v *jobView
	var concerned []*machine
	if j := ref.stored; j != nil {
		p := q.computeProgress(ctx, j, q.mesh, q.now, nil)
		v = &jobView{Header: j.Header, customers: j.customers, kept: j.kept, StoredJob: &jobv1.StoredJob{Signed: &jobv1.SignedJob{Manifest: j.statement}}}
		v.Progress, v.rows = p.buildStatus()
		v.runs = func(m *machine) []*results.Entry {
			earlier := slices.DeleteFunc(slices.Clone(p.resultsByNode[m.ID]), func(e *results.Entry) bool { return e.Version >= j.GetVersion() })
			return slices.Concat(p.newTarget(m, asUnwanted).runs, earlier)
		}
		concerned = p.targetMachines()
		if !q.device.IsZero() && len(p.resultsByNode[q.device]) > 0 {
			concerned = append(concerned, p.findMachine(q.device))
		}
	} else {
		if v = q.viewDirectJob(ref.direct); v == nil {
			return nil
		}
		for _, row := range v.rows {
			concerned = append(concerned, row.machine)
		}
	}

	v.isOwner = q.ownsJob(v.Header)
	visible := func(m *machine) bool {
		isReadable := v.isOwner || q.reader.Has(m.textID)
		isRequested := q.device.IsZero() || m.ID == q.device
		return isReadable && isRequested && !q.isHidden(v, m, nil)
	}
	// Without a visible machine, only an owner who has not asked for one device is shown the job.
	if !slices.ContainsFunc(concerned, visible) && (!v.isOwner || !q.device.IsZero()) {
		return nil
	}

	q.redactForReader(v, concerned)
	v.Progress.Customers = q.customersOf(v, concerned)
	v.rows = slices.DeleteFunc(v.rows, func(row row) bool { return !visible(row.machine) })
	if !q.mayReadWork(v) {
		v.Progress.Summary = ""
	}
	return v
}

// viewDirectJob reconstructs a direct job from the results that its machines have reported.
func (q *query) viewDirectJob(j results.Job) *jobView {
	resultsByNode := q.cfg.Results.Of(j)
	if !q.device.IsZero() && len(resultsByNode[q.device]) == 0 {
		return nil
	}

	// Each result has a copy of the manifest. Take it from a result of the newest version.
	var newest *results.Entry
	for _, runs := range resultsByNode {
		winsTie := newest != nil && runs[0].Version == newest.Version && bytes.Compare(runs[0].Node[:], newest.Node[:]) < 0
		if newest == nil || runs[0].Version > newest.Version || winsTie {
			newest = runs[0]
		}
	}
	if newest == nil {
		return nil
	}

	result, err := q.cfg.Results.Read(newest)
	if err != nil {
		return nil
	}
	v := &jobView{runs: func(m *machine) []*results.Entry { return resultsByNode[m.ID] }}
	if v.Header, err = job.OpenManifest(result.GetManifest()); err != nil {
		return nil
	}

	status := &jobv1.Job{Summary: result.GetSummary(), Targets: v.GetTargetCount(), Counts: map[string]uint32{}, State: jobv1.JobState_JOB_STATE_FAILED}
	v.StoredJob = &jobv1.StoredJob{Progress: status, Signed: &jobv1.SignedJob{Manifest: result.GetManifest()}}
	running := false
	for node, runs := range resultsByNode {
		if e := runs[0]; e.Version == newest.Version {
			one := row{machine: q.mesh.targetByID(node, e.Polled), entry: e, state: e.State}
			if !job.Over(e.State) && q.now.Sub(time.UnixMilli(e.Time)) > v.Timeout()+goneAfter {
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
		status.Reason = notAllReported
	}
	q.addKeptOfDirect(v, resultsByNode)
	return v
}

// mayReadOutput reports whether the reader may see a run's output. An earlier version of a stored
// job may have run as another user, so all but its author need the right to run jobs as root.
func (q *query) mayReadOutput(v *jobView, node identity.NodeID, version uint32) bool {
	user := v.GetUser()
	if version != v.GetVersion() && version != v.kept[node].Version {
		user = "root"
	}
	return v.isOwner || q.mesh.members.MayRun(q.reader.Name, node, user)
}

// mayReadWork reports whether the reader may see the job's work, whose arguments may hold
// passwords.
func (q *query) mayReadWork(v *jobView) bool {
	return v.isOwner || slices.ContainsFunc(v.rows, func(one row) bool { return q.mayReadOutput(v, one.ID, v.GetVersion()) })
}

// addResult adds the result of a row to the response.
func (q *query) addResult(v *jobView, one row, withOutput bool) {
	result := &jobv1.Result{Job: v.ID.String(), Version: v.GetVersion(), Node: one.textID, State: one.state}
	if e := one.entry; e != nil {
		stored, err := q.cfg.Results.Read(e)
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
	result.Node = one.textID
	result.Polled = one.polled
	result.Customer = v.customers[one.ID]

	size := len(result.GetStdout()) + len(result.GetStderr())
	switch {
	case !withOutput:
		result.Stdout = nil
		result.Stderr = nil
	case size == 0: // no output to withhold
	case !q.mayReadOutput(v, one.ID, result.GetVersion()):
		result.Stdout = nil
		result.Stderr = nil
		q.addWarning("output is shown only to the job's author, to admins, and to those who may run jobs there as its user")
	}

	q.outputBudget -= proto.Size(&jobv1.Result{Stdout: result.GetStdout(), Stderr: result.GetStderr(), Changes: result.GetChanges()})
	if q.outputBudget < 0 {
		result.Stdout = nil
		result.Stderr = nil
		result.Changes = nil
		q.addWarning("there is too much output to show at once, so ask for one device")
	}
	q.response.Results = append(q.response.Results, result)
}

func rowOf(m *machine, e *results.Entry) row { return row{machine: m, entry: e, state: e.State} }

// deviceHistory returns a row for each stored run on the requested device.
func (q *query) deviceHistory(v *jobView) (out []row) {
	m := q.mesh.machineByID(q.device)
	if out = slices.Clone(v.rows); len(out) > 0 {
		m = out[0].machine
	}

	for _, e := range v.runs(m) {
		handOver := e.Run == 0 && e.State == jobv1.State_STATE_SCHEDULED // only records that the machine has the job
		isListed := len(v.rows) > 0 && v.rows[0].entry == e
		if !handOver && !q.isHidden(v, m, e) && !isListed {
			out = append(out, rowOf(m, e))
		}
	}
	return out
}

// List implements JobStoreService.
func (s Service) List(ctx context.Context, req *jobv1.ListJobsRequest) (*jobv1.StoredJobs, error) {
	q, err := s.newQuery(ctx, req.GetDevice())
	if err != nil {
		return nil, err
	}

	remediations := req.GetRemediations() || req.GetAlert() != ""
	isUnfiltered := !remediations && req.GetDevice() == "" && req.GetCustomer() == "" && req.GetNamesakesOf() == ""
	if q.isPrivileged() && isUnfiltered {
		q.warnOfLost()
	}
	if name := req.GetNamesakesOf(); name != "" {
		q.response.HiddenNamesakeOn = q.hiddenNamesakeOn(ctx, name)
	}

	for _, ref := range q.listJobs() {
		if len(q.response.GetJobs()) >= int(min(cmp.Or(req.GetLimit(), defaultLimit), maxLimit)) {
			break
		}
		if remediations && (ref.stored == nil || !ref.stored.isRemediation()) {
			continue
		}
		since := req.GetAttentionSince()
		if ref.stored == nil && ref.created < since { // spares reading the results of old direct jobs
			continue
		}

		// The cheaper view of a large job has at most one row, which is too few to filter by alert
		// or customer.
		buildView := q.viewJobForList
		q.resolveDevice(ref)
		if remediations || req.GetCustomer() != "" {
			buildView = q.viewJob
		}
		v := buildView(ctx, ref)
		if v == nil || !q.isForCustomer(v, req.GetCustomer()) {
			continue
		}
		if since != 0 && !q.needsAttention(v, req.GetCustomer(), since) {
			continue
		}

		var rows []row
		if remediations {
			rows = q.runsForAlert(v, req.GetAlert())
		} else if !q.device.IsZero() {
			rows = q.rowsForCustomer(v, q.deviceHistory(v), req.GetCustomer())
		}
		if req.GetAlert() != "" && len(rows) == 0 {
			continue
		}

		q.response.Jobs = append(q.response.Jobs, v.StoredJob)
		const withOutput = false
		for _, one := range rows[:min(len(rows), maxListed-len(q.response.GetResults()))] {
			q.addResult(v, one, withOutput)
		}
	}
	return q.response, nil
}

// runsForAlert returns the runs of a remediation whose alert's ID has the given prefix, newest
// first.
func (q *query) runsForAlert(v *jobView, prefix string) (out []row) {
	for _, one := range v.rows {
		for _, e := range v.runs(one.machine) {
			if e.Alert != "" && strings.HasPrefix(e.Alert, prefix) && !q.isHidden(v, one.machine, e) {
				out = append(out, rowOf(one.machine, e))
			}
		}
	}
	slices.SortStableFunc(out, func(a, b row) int { return cmp.Compare(b.entry.Run, a.entry.Run) })
	return out
}

// Get implements JobStoreService.
func (s Service) Get(ctx context.Context, req *jobv1.GetJobRequest) (*jobv1.StoredJobs, error) {
	q, err := s.newQuery(ctx, req.GetDevice())
	if err != nil {
		return nil, err
	}

	// Look the job up as a whole, even if only one device is requested.
	device := q.device
	q.device = identity.NodeID{}
	ref, v, err := q.findJob(ctx, req.GetJob())
	if err != nil {
		return nil, err
	}

	// Add the signed work and targets, if the reader may see them.
	if j := ref.stored; j != nil && q.mayReadWork(v) && !v.hasHiddenCustomer {
		if err := proto.Unmarshal(j.doc.Job.Body, v.GetSigned()); err != nil {
			return nil, err
		}
		v.Signed.Manifest = j.statement
		// A request with a limit asks for no targets.
		if req.GetLimit() > 0 {
			v.Signed.Targets = nil
			v.Signed.Packed = nil
			v.Signed.Earlier = nil
		}
	}
	q.response.Jobs = []*jobv1.StoredJob{v.StoredJob}

	if req.GetPastRuns() {
		q.response.PastRuns = q.pastRuns(v)
	}

	// Add the requested device's history, or else one result for each machine, failures first.
	rows := v.rows
	if req.GetVersion() != 0 {
		rows = q.rowsOfRun(v, req.GetVersion(), req.GetRun())
	}
	q.device = device
	q.resolveDevice(ref)
	if !q.device.IsZero() {
		v = q.viewJob(ctx, ref)
		rows = nil
		if v != nil {
			rows = q.deviceHistory(v)
		}
	} else {
		slices.SortFunc(rows, func(a, b row) int {
			return cmp.Or(job.Pressing(req, a.state, b.state), strings.Compare(a.name, b.name))
		})
	}

	rows, q.response.More = job.Limited(req, rows)
	for _, one := range rows {
		q.addResult(v, one, req.GetOutput())
	}
	return q.response, nil
}

// findJob looks nameOrID up as a job's name, then as the prefix of an ID. A name selects the only
// job of that name that has not ended, or the newest job if all have ended.
func (q *query) findJob(ctx context.Context, nameOrID string) (jobRef, *jobView, error) {
	const minPrefix = 4
	all := q.listJobs()
	hasName := func(ref jobRef) bool {
		return ref.stored != nil && nameOrID != "" && ref.stored.GetTerms().GetName() == nameOrID
	}
	hasIDPrefix := func(ref jobRef) bool {
		return len(nameOrID) >= minPrefix && strings.HasPrefix(ref.jobID().String(), strings.ToLower(nameOrID))
	}

	for i, matches := range []func(jobRef) bool{hasName, hasIDPrefix} {
		byName := i == 0
		var found jobRef
		var best *jobView
		for _, ref := range all {
			if !matches(ref) {
				continue
			}
			// Take the first visible match. For a name, a job that has not ended displaces one that
			// has, and further ended jobs are ignored. Any other second match is ambiguous.
			switch v := q.viewJob(ctx, ref); {
			case v == nil, byName && v.hasHiddenCustomer:
				continue // the job, or its name, is hidden from the reader
			case best == nil, byName && Ended(best.GetProgress().GetState()) && !Ended(v.GetProgress().GetState()):
				found = ref
				best = v
			case !byName || !Ended(v.GetProgress().GetState()):
				return ref, nil, rpc.Refuse(connect.CodeInvalidArgument, "the job's id; warren job list shows them",
					"%.70q stands for more than one job, such as %s and %s", nameOrID, best.ID.Short(), v.ID.Short())
			}
		}
		if best != nil {
			return found, best, nil
		}
	}

	if warning := q.response.GetWarning(); IsIncomplete(warning) {
		return jobRef{}, nil, rpc.Refuse(connect.CodeNotFound, "again in a moment, or warren job list", "there is no job %.70q so far, but %s", nameOrID, warning)
	}
	return jobRef{}, nil, rpc.Refuse(connect.CodeNotFound, "warren job list", "there is no job %.70q", nameOrID)
}
