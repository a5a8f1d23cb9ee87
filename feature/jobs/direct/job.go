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
	// For each job: how many machines are being connected to, and how many streams
	// are open.
	maxConnecting, maxStreams = 128, 1024
	// keptOutput is shared by the streams of a job, each of which keeps at most
	// keptOfOne. Both are in bytes.
	keptOutput, keptOfOne = 4 << 20, 64 << 10
	// cancelWait is how long machines have to confirm a cancellation.
	cancelWait = 20 * time.Second
	// maxReplaced is how many runs of a machine are kept, besides its latest two.
	maxReplaced = 18
)

// Request is a job to start.
type Request struct {
	Manifest *jobv1.Manifest
	Work     *jobv1.Work
	// Signed is nil where all targets are refused.
	Signed *job.Job
	Author string
	Key    ed25519.PrivateKey
	// Targets are in the order of the roll-out.
	Targets []Target
	// Connect reaches a machine. It fails with a fault that is Unavailable, by the
	// end of ctx at the latest, where the machine is offline.
	Connect Connect
	// ConnectPoller does that for the poller of a device without an agent.
	ConnectPoller Connect
	// Events, unless nil, is sent all that happens and is closed after the last
	// event. Its reader keeps up until then, or calls Leave.
	Events chan<- *jobv1.RunEvent
	// Before is the job's previous version, if any. With KeepOthers, its machines that are not among
	// the targets stay in the job with their results.
	Before     *Job
	KeepOthers bool
}

// Connect gives the runner of a machine, and what to call when it is no longer needed.
type Connect func(ctx context.Context, node identity.NodeID) (c jobv1connect.RunnerServiceClient, done func(), err error)

func (r Request) connect(ctx context.Context, t Target) (jobv1connect.RunnerServiceClient, func(), error) {
	if t.Polled != nil {
		return r.ConnectPoller(ctx, t.runner())
	}
	return r.Connect(ctx, t.Node)
}

// Target is one machine of a job.
type Target struct {
	Node identity.NodeID
	Name string
	// Customer is the code of the machine's customer when the job starts; empty for none.
	Customer string
	// Offline is what this node believes. Such a machine gets a moment to answer.
	Offline bool
	// Refusal is why it is not handed the job.
	Refusal *fault.Error
	// Polled is set for a device without an agent. Node is then its job.TargetOf, and
	// Offline is about its poller.
	Polled *jobv1.Polled
	// Explain adds why the machine may only seem offline. It may be nil.
	Explain func(*fault.Error) *fault.Error
}

// runner is the machine that takes the target's run.
func (t Target) runner() identity.NodeID {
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
	// Restored means that it was read from disk, and has no output. Interrupted means that the node
	// had not followed it to its end, so that its machines may know more.
	Restored, Interrupted bool

	// settled are the latest results of the machines that this node does not follow: those that only
	// an earlier version is for, and all of a restored job. replaced are the results before the latest,
	// newest first. Neither changes.
	settled, replaced []*jobv1.Result

	author     string
	req        Request // zero once the job is over
	connecting chan struct{}
	changed    chan struct{} // wakes the roll-out
	cancelled  chan struct{}
	left       chan struct{}
	over       chan struct{}
	cancel     func()
	leave      func()
	size       int // of what is remembered, once it is over

	mu       sync.Mutex
	machines []*machine
	decision rollout.Decision
}

// machine is changed under Job.mu, by one goroutine at a time. taken is the roll-out's
// alone.
type machine struct {
	Target
	result         *jobv1.Result // replaced, never changed
	ended          time.Time
	taken          bool // by the roll-out, which counts it as running from then on
	stdout, stderr client.Excerpt
}

func newJob(req Request) *Job {
	j := &Job{
		ID: job.ID(req.Manifest.GetId()), Manifest: req.Manifest, Work: req.Work, author: req.Author, req: req,
		connecting: make(chan struct{}, maxConnecting), changed: make(chan struct{}, 1),
		cancelled: make(chan struct{}), left: make(chan struct{}), over: make(chan struct{}),
	}
	j.cancel, j.leave = sync.OnceFunc(func() { close(j.cancelled) }), sync.OnceFunc(func() { close(j.left) })
	for _, t := range req.Targets {
		kept := client.Excerpt{Limit: min(keptOfOne, keptOutput/len(req.Targets)/2)}
		m := &machine{Target: t, stdout: kept, stderr: kept}
		m.result = j.own(m, &jobv1.Result{State: jobv1.State_STATE_QUEUED})
		j.machines = append(j.machines, m)
	}
	if req.Before != nil {
		j.inherit(req.Before, req.KeepOthers)
	}
	return j
}

// inherit takes over the results of the previous version.
func (j *Job) inherit(before *Job, keepOthers bool) {
	isTarget := map[string]bool{}
	for _, m := range j.machines {
		isTarget[m.result.GetNode()] = true
	}
	for _, r := range before.Results(true) {
		if keepOthers && !isTarget[r.GetNode()] {
			j.settled = append(j.settled, r)
		} else {
			j.replaced = append(j.replaced, r)
		}
	}

	runs := map[string]int{}
	for _, r := range before.replaced {
		runs[r.GetNode()]++
		if runs[r.GetNode()] <= maxReplaced {
			j.replaced = append(j.replaced, r)
		}
	}
}

// own fills in what a machine is not believed about.
func (j *Job) own(m *machine, r *jobv1.Result) *jobv1.Result {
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

// Cancel starts no further machine and ends what runs. It does not wait: see Done.
func (j *Job) Cancel() { j.cancel() }

// Leave says that nobody reads the events any more.
func (j *Job) Leave() { j.leave() }

// Done is closed when the job is over.
func (j *Job) Done() <-chan struct{} { return j.over }

// Over reports whether Done is closed.
func (j *Job) Over() bool { return closed(j.over) }

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Summary is the job as it stands.
func (j *Job) Summary() *jobv1.Job {
	j.mu.Lock()
	defer j.mu.Unlock()
	m := j.Manifest
	d := j.decision
	out := &jobv1.Job{
		Id: j.ID.String(), Version: m.GetVersion(), Author: j.author, Created: m.GetCreated(), Expires: m.GetExpires(), User: m.GetUser(),
		Summary: job.Summary(j.Work), Terms: m.GetTerms(), Direct: true, Reason: d.Stopped,
		Counts: map[string]uint32{}, Ring: uint32(d.Ring), Rings: uint32(d.Rings),
	}
	over := true
	customers := map[string]bool{}
	count := func(r *jobv1.Result) {
		out.Targets++
		if r.GetVersion() != m.GetVersion() {
			out.Kept++
		}
		out.Counts[job.Word(r.GetState())]++
		over = over && job.Over(r.GetState())
		customers[r.GetCustomer()] = true
	}
	for _, one := range j.machines {
		count(one.result)
	}
	for _, r := range j.settled {
		count(r)
	}
	delete(customers, "")
	out.Customers = slices.Sorted(maps.Keys(customers))

	switch {
	case !over && !d.Wake.IsZero():
		out.State = jobv1.JobState_JOB_STATE_WAITING
		out.Next = d.Wake.UnixMilli()
		out.Reason = "it pauses between two rings"
	case !over:
		out.State = jobv1.JobState_JOB_STATE_RUNNING
	case out.GetCounts()[job.Word(jobv1.State_STATE_DONE)] == out.GetTargets():
		out.State = jobv1.JobState_JOB_STATE_DONE
	case out.GetCounts()[job.Word(jobv1.State_STATE_CANCELLED)] > 0:
		out.State = jobv1.JobState_JOB_STATE_CANCELLED
	case d.Stopped != "":
		out.State = jobv1.JobState_JOB_STATE_STOPPED
	default:
		out.State = jobv1.JobState_JOB_STATE_FAILED
	}
	return out
}

// Replaced returns copies of the results that are no longer their machines' latest, newest first.
func (j *Job) Replaced(output bool) []*jobv1.Result { return copyResults(j.replaced, output) }

func copyResults(results []*jobv1.Result, output bool) (out []*jobv1.Result) {
	for _, r := range results {
		r = proto.CloneOf(r)
		if !output {
			r.Stdout = nil
			r.Stderr = nil
		}
		out = append(out, r)
	}
	return out
}

// Results are copies of each machine's latest, failures first and then by name.
func (j *Job) Results(output bool) []*jobv1.Result {
	out := copyResults(j.settled, output)
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, m := range j.machines {
		r := j.own(m, proto.CloneOf(m.result))
		if output {
			r.Stdout, r.Stderr = m.stdout.Bytes(), m.stderr.Bytes()
		}
		out = append(out, r)
	}
	slices.SortFunc(out, func(a, b *jobv1.Result) int {
		return cmp.Or(job.FailuresFirst(a.GetState(), b.GetState()), strings.Compare(a.GetDevice(), b.GetDevice()))
	})
	return out
}

// set records a machine's state, and tells the reader and the roll-out.
func (j *Job) set(ctx context.Context, m *machine, r *jobv1.Result) {
	j.mu.Lock()
	m.result = j.own(m, r)
	m.ended = time.Now()
	j.mu.Unlock()
	j.emit(ctx, &jobv1.RunEvent{Device: m.Name, Update: &jobv1.RunUpdate{Result: r}})
	if job.Over(r.GetState()) {
		j.wake()
	}
}

func (j *Job) wake() {
	select {
	case j.changed <- struct{}{}:
	default:
	}
}

func (j *Job) emit(ctx context.Context, e *jobv1.RunEvent) {
	if j.req.Events == nil || ctx.Err() != nil {
		return
	}
	select {
	case j.req.Events <- e:
	case <-j.left:
	case <-ctx.Done():
	}
}
