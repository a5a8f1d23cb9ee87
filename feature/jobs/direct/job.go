package direct

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/fleet/job"
	"warren/fleet/job/rollout"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
)

const (
	// maxConnecting limits the machines to which one job is connecting at a time, and maxStreams
	// limits the job's open streams.
	maxConnecting, maxStreams = 128, 1024
	// maxJobOutput is how many bytes of output are kept for a whole job. maxStreamOutput is the
	// limit for one machine's stdout or stderr.
	maxJobOutput, maxStreamOutput = 4 << 20, 64 << 10
	// cancelWait is how long machines have to confirm a cancellation.
	cancelWait = 20 * time.Second
	// maxReplaced is how many results of a machine are kept besides its latest two.
	maxReplaced = 18
)

// Request is a job to start.
type Request struct {
	Manifest *jobv1.Manifest
	Work     *jobv1.Work
	// Signed is nil if all targets are refused.
	Signed *job.Job
	Author string
	Key    ed25519.PrivateKey
	// Targets are in the order of the roll-out.
	Targets []Target
	// Connect connects to a machine. If the machine is offline, it fails with a fault of the kind
	// Unavailable, at the latest when ctx ends.
	Connect Connect
	// ConnectPoller is like Connect, for the poller of a device without an agent.
	ConnectPoller Connect
	// Events, unless nil, receives the job's progress and output, and is closed after the last
	// event. The reader must keep reading until then, or call Job.DropEvents.
	Events chan<- *jobv1.RunEvent
	// Previous is the job's previous version, if any. If KeepOthers is true, the machines of that
	// version that are not among Targets stay in the job with their results.
	Previous   *Job
	KeepOthers bool
}

// Connect returns a client for the runner of a machine. The caller calls done when it no longer
// needs the client.
type Connect func(ctx context.Context, node identity.NodeID) (c jobv1connect.RunnerServiceClient, done func(), err error)

func (r Request) connectTo(ctx context.Context, t Target) (jobv1connect.RunnerServiceClient, func(), error) {
	if t.Polled != nil {
		return r.ConnectPoller(ctx, t.runnerNode())
	}
	return r.Connect(ctx, t.Node)
}

// Target is one machine of a job.
type Target struct {
	Node identity.NodeID
	Name string
	// Customer is the code of the machine's customer when the job starts, or empty if it has none.
	Customer string
	// Offline is true if this node believes the machine to be offline. Such a machine still gets a
	// moment to answer.
	Offline bool
	// Refusal, if set, is the reason why the machine is not handed the job.
	Refusal *fault.Error
	// Polled is set for a device without an agent. Node is then job.TargetOf(Polled), and Offline
	// refers to the device's poller.
	Polled *jobv1.Polled
	// Explain adds to an "offline" error a reason why the machine may only seem offline. It may be
	// nil.
	Explain func(*fault.Error) *fault.Error
}

// runnerNode returns the machine that executes the target's run: the target itself, or its poller.
func (t Target) runnerNode() identity.NodeID {
	if t.Polled != nil {
		return job.PollerOf(t.Polled)
	}
	return t.Node
}

// Job is a direct job, running or over. Its methods are safe for concurrent use.
type Job struct {
	ID       job.ID
	Manifest *jobv1.Manifest
	Work     *jobv1.Work
	// Restored is true if the job was read from disk, and so has no output. Interrupted is true if
	// the node stopped before the job ended, so that the machines may have later results.
	Restored, Interrupted bool

	// fixedResults are the latest results of the machines that this node does not follow: the
	// machines kept from an earlier version, and all machines of a restored job. replaced are the
	// results that a later version has superseded, newest first. Neither list changes.
	fixedResults, replaced []*jobv1.Result

	author string
	req    Request // zero once the job is over
	// connecting is a semaphore with maxConnecting slots.
	connecting chan struct{}
	changed    chan struct{} // wakes the roll-out
	// Cancel closes cancelled, DropEvents closes eventsDropped, and markOver closes over.
	cancelled     chan struct{}
	eventsDropped chan struct{}
	over          chan struct{}
	cancel        func()
	dropEvents    func()
	size          int // the approximate bytes of memory that the job takes once it is over

	mu       sync.Mutex
	machines []*machine
	decision rollout.Decision
}

// machine is the state of the job on one target. It is changed under Job.mu, by one goroutine at a
// time. The exception is started, which only the roll-out's goroutine uses.
type machine struct {
	Target
	result         *jobv1.Result // replaced as a whole, never modified
	ended          time.Time
	started        bool // the roll-out has started the machine, and counts it as running
	stdout, stderr client.Excerpt
}

func newJob(req Request) *Job {
	j := &Job{
		ID: job.ID(req.Manifest.GetId()), Manifest: req.Manifest, Work: req.Work, author: req.Author, req: req,
		connecting: make(chan struct{}, maxConnecting), changed: make(chan struct{}, 1),
		cancelled: make(chan struct{}), eventsDropped: make(chan struct{}), over: make(chan struct{}),
	}
	j.cancel, j.dropEvents = sync.OnceFunc(func() { close(j.cancelled) }), sync.OnceFunc(func() { close(j.eventsDropped) })

	for _, t := range req.Targets {
		excerpt := client.Excerpt{Limit: min(maxStreamOutput, maxJobOutput/len(req.Targets)/2)}
		m := &machine{Target: t, stdout: excerpt, stderr: excerpt}
		m.result = j.stampResult(m, &jobv1.Result{State: jobv1.State_STATE_QUEUED})
		j.machines = append(j.machines, m)
	}
	if req.Previous != nil {
		j.inheritResults(req.Previous, req.KeepOthers)
	}
	return j
}

// inheritResults takes over the results of the job's previous version.
func (j *Job) inheritResults(previous *Job, keepOthers bool) {
	isTarget := map[string]bool{}
	for _, m := range j.machines {
		isTarget[m.result.GetNode()] = true
	}
	for _, r := range previous.Results(true) {
		if keepOthers && !isTarget[r.GetNode()] {
			j.fixedResults = append(j.fixedResults, r)
		} else {
			j.replaced = append(j.replaced, r)
		}
	}

	runs := map[string]int{}
	for _, r := range previous.replaced {
		runs[r.GetNode()]++
		if runs[r.GetNode()] <= maxReplaced {
			j.replaced = append(j.replaced, r)
		}
	}
}

// stampResult overwrites the fields of r for which this node does not trust the machine, and
// returns r.
func (j *Job) stampResult(m *machine, r *jobv1.Result) *jobv1.Result {
	r.Job = j.ID.String()
	r.Version = j.Manifest.GetVersion()
	r.Node = cmp.Or(m.Polled.GetDevice(), m.Node.String())
	r.Device = m.Name
	r.Customer = m.Customer
	r.Stdout = nil
	r.Stderr = nil
	r.Manifest = nil
	r.Polled = m.Polled
	r.StdoutSize, r.StderrSize = max(r.GetStdoutSize(), m.stdout.Size()), max(r.GetStderrSize(), m.stderr.Size())
	return r
}

// Cancel ends the runs that have started, and starts no further ones. It does not wait; see Done.
func (j *Job) Cancel() { j.cancel() }

// DropEvents tells the job that nobody reads its events any more. The job goes on.
func (j *Job) DropEvents() { j.dropEvents() }

// Done returns a channel that is closed when the job is over.
func (j *Job) Done() <-chan struct{} { return j.over }

// Over reports whether the job is over.
func (j *Job) Over() bool { return isClosed(j.over) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Summary returns the job's present state, with the number of machines in each state.
func (j *Job) Summary() *jobv1.Job {
	j.mu.Lock()
	defer j.mu.Unlock()

	m := j.Manifest
	decision := j.decision
	out := &jobv1.Job{
		Id: j.ID.String(), Version: m.GetVersion(), Author: j.author, Created: m.GetCreated(), Expires: m.GetExpires(), User: m.GetUser(),
		Summary: job.Summary(j.Work), Terms: m.GetTerms(), Direct: true, Reason: decision.Stopped,
		Counts: map[string]uint32{}, Ring: uint32(decision.Ring), Rings: uint32(decision.Rings),
	}

	allOver := true
	customers := map[string]bool{}
	count := func(r *jobv1.Result) {
		out.Targets++
		if r.GetVersion() != m.GetVersion() {
			out.Kept++
		}
		out.Counts[job.Word(r.GetState())]++
		allOver = allOver && job.Over(r.GetState())
		customers[r.GetCustomer()] = true
	}
	for _, target := range j.machines {
		count(target.result)
	}
	for _, r := range j.fixedResults {
		count(r)
	}
	delete(customers, "")
	out.Customers = slices.Sorted(maps.Keys(customers))

	switch {
	case !allOver && !decision.Wake.IsZero():
		out.State = jobv1.JobState_JOB_STATE_WAITING
		out.Next = decision.Wake.UnixMilli()
		out.Reason = "it pauses between two rings"
	case !allOver:
		out.State = jobv1.JobState_JOB_STATE_RUNNING
	case out.GetCounts()[job.Word(jobv1.State_STATE_DONE)] == out.GetTargets():
		out.State = jobv1.JobState_JOB_STATE_DONE
	case out.GetCounts()[job.Word(jobv1.State_STATE_CANCELLED)] > 0:
		out.State = jobv1.JobState_JOB_STATE_CANCELLED
	case decision.Stopped != "":
		out.State = jobv1.JobState_JOB_STATE_STOPPED
	default:
		out.State = jobv1.JobState_JOB_STATE_FAILED
	}
	return out
}

// Replaced returns copies of the results that are no longer their machines' latest, newest first.
func (j *Job) Replaced(withOutput bool) []*jobv1.Result { return copyResults(j.replaced, withOutput) }

func copyResults(results []*jobv1.Result, withOutput bool) (out []*jobv1.Result) {
	for _, r := range results {
		r = proto.CloneOf(r)
		if !withOutput {
			r.Stdout = nil
			r.Stderr = nil
		}
		out = append(out, r)
	}
	return out
}

// Results returns a copy of each machine's latest result, with failures first and then sorted by
// name.
func (j *Job) Results(withOutput bool) []*jobv1.Result {
	out := copyResults(j.fixedResults, withOutput)
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, m := range j.machines {
		r := j.stampResult(m, proto.CloneOf(m.result))
		if withOutput {
			r.Stdout, r.Stderr = m.stdout.Bytes(), m.stderr.Bytes()
		}
		out = append(out, r)
	}

	slices.SortFunc(out, func(a, b *jobv1.Result) int {
		return cmp.Or(job.FailuresFirst(a.GetState(), b.GetState()), strings.Compare(a.GetDevice(), b.GetDevice()))
	})
	return out
}

// setResult records a machine's result and sends it as an event. A final result also wakes the
// roll-out.
func (j *Job) setResult(ctx context.Context, m *machine, r *jobv1.Result) {
	j.mu.Lock()
	m.result = j.stampResult(m, r)
	m.ended = time.Now()
	j.mu.Unlock()
	j.sendEvent(ctx, &jobv1.RunEvent{Device: m.Name, Update: &jobv1.RunUpdate{Result: r}})
	if job.Over(r.GetState()) {
		j.wakeRollout()
	}
}

func (j *Job) wakeRollout() {
	select {
	case j.changed <- struct{}{}:
	default:
	}
}

func (j *Job) sendEvent(ctx context.Context, e *jobv1.RunEvent) {
	if j.req.Events == nil || ctx.Err() != nil {
		return
	}
	select {
	case j.req.Events <- e:
	case <-j.eventsDropped:
	case <-ctx.Done():
	}
}
