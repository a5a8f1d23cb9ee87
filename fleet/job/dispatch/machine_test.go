package dispatch_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/fleet/job/results"
	"warren/internal/retry"
	"warren/mesh/identity"
)

// machine is a fake that keeps RunnerService's promises: a ledger and an outbox that
// outlast it. It does not start recurring jobs by itself.
type machine struct {
	mesh     *mesh
	name     string
	key      ed25519.PublicKey
	id       identity.NodeID
	tags     []string
	role     string
	customer string
	news     chan struct{}
	done     chan struct{}

	mu      sync.Mutex
	offline bool
	since   time.Time
	// takes is how long a run lasts. The others say how the machine misbehaves; lose is
	// how many answers get lost, and lag how many jobs it refuses first.
	takes               time.Duration
	fails, refusesCalls bool
	lose, lag           int
	// connects is how long it takes to connect to it. With hangs, it then reads no request.
	connects time.Duration
	hangs    bool
	// device, if set, says how a device without an agent behaves.
	device    func(name string) (asleep, fails bool)
	ledger    map[results.Key]*run
	standing  map[job.ID]int // how many signatures each has
	cancelled map[job.ID]uint32
	// headers are those of the standing jobs, and endedBy has what it shows of ended versions.
	headers map[job.ID]job.Header
	endedBy map[job.ID]*warrenv1.Statement
	// surveys counts the calls of ListHeld, which it refuses with cannotList.
	surveys                          int
	cannotList, refusesCancellations bool
	outbox                           []*fleetv1.Entry
	// polled is the lane "polled-results", and pending what goes into its next entry.
	polled  []*fleetv1.Entry
	pending []*jobv1.Result
}

type run struct {
	*jobv1.Result
	thing string
	timer *time.Timer
}

func newMachine(m *mesh, name string) *machine {
	one := &machine{
		mesh: m, name: name, key: publicOf(name), id: nodeOf(name), news: make(chan struct{}, 1), done: make(chan struct{}), since: time.Now(), takes: time.Second,
		ledger: map[results.Key]*run{}, standing: map[job.ID]int{}, cancelled: map[job.ID]uint32{},
		headers: map[job.ID]job.Header{}, endedBy: map[job.ID]*warrenv1.Statement{},
	}
	go one.send()
	return one
}

func (m *machine) with(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

func (m *machine) halt() {
	close(m.done)
	m.with(func() {
		for _, r := range m.ledger {
			r.timer.Stop()
		}
	})
}

func (m *machine) listed() *fleetv1.Machine {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := &fleetv1.Machine{Id: m.id.String(), Name: m.name, Role: m.role, Customer: m.customer, Presence: fleetv1.Presence_PRESENCE_ONLINE, Since: m.since.UnixMilli()}
	if m.offline {
		out.Presence = fleetv1.Presence_PRESENCE_OFFLINE
	}
	return out
}

// disconnect cuts the machine off; what it runs goes on.
func (m *machine) disconnect() {
	m.with(func() { m.offline, m.since = true, time.Now() })
	m.mesh.publishRoster()
}

// crash also interrupts what it runs.
func (m *machine) crash() {
	m.disconnect()
	m.with(func() {
		for _, r := range m.ledger {
			if r.GetState() == jobv1.State_STATE_RUNNING {
				m.report(r, jobv1.State_STATE_FAILED)
			}
		}
	})
}

func (m *machine) connect() {
	m.with(func() { m.offline, m.since = false, time.Now() })
	m.mesh.publishRoster()
	m.poke()
}

func (m *machine) poke() {
	select {
	case m.news <- struct{}{}:
	default:
	}
}

// send feeds the controllers, each at its own moment.
func (m *machine) send() {
	for {
		select {
		case <-m.done:
			return
		case <-m.news:
		}
		for _, c := range m.mesh.controllers {
			select {
			case <-m.done:
				return
			case <-time.After(100 * time.Millisecond):
			}
			batch := &fleetv1.Batch{Node: m.id.String(), Stream: 1}
			polled := proto.CloneOf(batch)
			m.with(func() {
				for some := range slices.Chunk(m.pending, 2000) {
					body, _ := proto.Marshal(&jobv1.Results{Results: some})
					m.polled = append(m.polled, &fleetv1.Entry{Sequence: uint64(len(m.polled) + 1), Body: body})
				}
				m.pending = nil
				if !m.offline {
					batch.Entries, polled.Entries = slices.Clone(m.outbox), slices.Clone(m.polled)
				}
			})
			if p := c.up.Load(); p != nil {
				_, _ = p.store.DeliverPolled(context.Background(), polled)
				_, _ = p.store.Deliver(context.Background(), batch)
			}
		}
	}
}

func (m *machine) report(r *run, state jobv1.State) {
	r.State = state
	if state == jobv1.State_STATE_DONE {
		r.Stdout = []byte("up 3 days\n")
	}
	m.poke()
	if job.InDeviceSet(r.GetPolled()) {
		m.pending = append(m.pending, proto.CloneOf(r.Result))
		return
	}
	body, _ := proto.Marshal(r.Result)
	m.outbox = append(m.outbox, &fleetv1.Entry{Sequence: uint64(len(m.outbox) + 1), Body: body})
}

func (m *machine) starts(id job.ID) (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for k, r := range m.ledger {
		if k.Job == id && r.GetStarted() != 0 {
			n++
		}
	}
	return n
}

func (m *machine) signatures(id job.ID) (n int) {
	m.with(func() { n = m.standing[id] })
	return n
}

func (m *machine) plan() job.Plan {
	members := m.mesh.members.Load()
	allow := func(ed25519.PublicKey, string) error { return nil }
	plan := job.Plan{Members: members.Members, Authorise: allow, AuthoriseOn: allow, GroupsOf: func(string) job.Machine { return job.Machine{} }}
	for plan.Self = range members.Machines {
		if plan.Self.ID == m.id {
			break
		}
	}
	return plan
}

func (m *machine) submit(req *jobv1.SubmitRequest, j job.Accepted, err error) *jobv1.Result {
	k := results.Key{Job: j.ID, Version: j.GetVersion(), Run: req.GetRun()}
	if j.Polled != nil {
		k.Node = job.TargetOf(j.Polled)
	}
	switch {
	case m.ledger[k] != nil:
		return &jobv1.Result{State: m.ledger[k].GetState(), Due: m.ledger[k].GetDue()}
	case err != nil:
		m.mesh.t.Errorf("%s was handed a job that it must refuse: %v", m.name, err)
		fallthrough
	case m.lag > 0:
		m.lag--
		return &jobv1.Result{State: jobv1.State_STATE_DENIED}
	case m.cancelled[j.ID] >= j.GetVersion():
		return &jobv1.Result{State: jobv1.State_STATE_CANCELLED}
	case m.headers[j.ID].GetVersion() > j.GetVersion():
		return &jobv1.Result{State: jobv1.State_STATE_SKIPPED}
	case j.GetTerms().GetCheck() != nil || j.Schedule.Recurs() && !j.Staged():
		m.headers[j.ID] = j.Header
		if j.GetVersion() > 1 {
			m.endedBy[j.ID] = req.GetAssignment().GetManifest()
		}
		if m.standing[j.ID] == 0 {
			m.standing[j.ID] = len(j.Signers)
		}
		return &jobv1.Result{State: jobv1.State_STATE_SCHEDULED}
	}
	r := &run{Result: &jobv1.Result{Job: j.ID.String(), Version: k.Version, Run: k.Run, Alert: req.GetAlert(), Polled: j.Polled}, thing: req.GetThing()}
	m.ledger[k] = r
	after := func(d time.Duration, from jobv1.State, do func()) {
		r.timer = time.AfterFunc(d, func() {
			m.with(func() {
				if r.GetState() == from {
					do()
				}
			})
		})
	}
	begin := func() {
		r.Started, r.Due = time.Now().UnixMilli(), 0
		m.report(r, jobv1.State_STATE_RUNNING)
		var end func()
		end = func() {
			asleep, fails := false, m.fails
			if m.device != nil {
				asleep, fails = m.device(j.Polled.GetName())
			}
			switch was := r.GetAsleep(); {
			case !asleep:
				r.Asleep = false
				m.report(r, map[bool]jobv1.State{false: jobv1.State_STATE_DONE, true: jobv1.State_STATE_FAILED}[fails])
				return
			case !was:
				r.Asleep = true
				m.report(r, jobv1.State_STATE_RUNNING)
			}
			after(time.Minute, jobv1.State_STATE_RUNNING, end)
		}
		after(m.takes, jobv1.State_STATE_RUNNING, end)
	}
	if start := j.Schedule.Start(0, time.Now().UTC()); start.After(time.Now()) {
		r.Due = start.UnixMilli()
		m.report(r, jobv1.State_STATE_SCHEDULED)
		after(time.Until(start), jobv1.State_STATE_SCHEDULED, begin)
	} else {
		begin()
	}
	return &jobv1.Result{State: r.GetState(), Due: r.GetDue()}
}

// network implements dispatch.Machines.
type network struct{ *mesh }

func (n network) call(ctx context.Context, id identity.NodeID, do func(*machine)) error {
	n.calls.Add(1)
	travel := func() error {
		select {
		case <-ctx.Done():
		case <-time.After(10 * time.Millisecond):
		}
		return ctx.Err()
	}
	m := n.byID[id]
	var connects time.Duration
	var hangs bool
	m.with(func() { connects, hangs = m.connects, m.hangs })
	if connects > 0 && !retry.Pause(ctx, connects) {
		return dispatch.ErrUnreached
	}
	if hangs {
		<-ctx.Done()
		return ctx.Err()
	}

	err := travel()
	m.with(func() {
		switch {
		case err != nil || m.offline:
			err = dispatch.ErrUnreached
		case m.refusesCalls:
			err = &dispatch.RefusedError{Reason: "no"}
		default:
			do(m)
			if m.lose > 0 {
				m.lose--
				err = errors.New("the connection broke")
			}
		}
	})
	return errors.Join(err, travel())
}

func (n network) Submit(ctx context.Context, id identity.NodeID, req *jobv1.SubmitRequest) (r *jobv1.Result, err error) {
	err = n.call(ctx, id, func(m *machine) {
		j, err := m.plan().Accept(req.GetAssignment())
		r = m.submit(req, j, err)
	})
	return r, err
}

func (n network) SubmitMany(ctx context.Context, id identity.NodeID, req *jobv1.SubmitManyRequest) (out []*jobv1.Result, err error) {
	err = n.call(ctx, id, func(m *machine) {
		j, err := m.plan().AcceptForDeviceSets(&jobv1.Assignment{Manifest: req.GetManifest(), Work: req.GetWork()})
		for _, one := range req.GetRuns() {
			if j.Polled = j.Device(one); job.PollerOf(j.Polled) != m.id {
				err = job.ErrNotTarget
			}
			out = append(out, m.submit(&jobv1.SubmitRequest{Run: one.GetRun(), Alert: one.GetAlert()}, j, err))
		}
	})
	return out, err
}

func (n network) Cancel(ctx context.Context, id identity.NodeID, s *warrenv1.Statement) error {
	var c jobv1.Cancellation
	if _, err := identity.Open(s, identity.TypeJobCancellation, &c); err != nil {
		return err
	}
	refuses := false
	n.byID[id].with(func() { refuses = n.byID[id].refusesCancellations })
	if refuses {
		return &dispatch.RefusedError{Reason: "only its author or an admin can cancel a job"}
	}
	return n.call(ctx, id, func(m *machine) {
		m.endedBy[job.ID(c.GetId())] = s
		m.cancelled[job.ID(c.GetId())] = c.GetVersion()
		delete(m.standing, job.ID(c.GetId()))
		for k, r := range m.ledger {
			if k.Job == job.ID(c.GetId()) && k.Version <= c.GetVersion() && !job.Over(r.GetState()) {
				m.report(r, jobv1.State_STATE_CANCELLED)
			}
		}
	})
}

func (n network) Withdraw(ctx context.Context, id identity.NodeID, ids ...job.ID) error {
	return n.call(ctx, id, func(m *machine) {
		delete(m.standing, ids[0])
		for k, r := range m.ledger {
			if r.GetAsleep() && slices.Contains(ids, k.Job.On(r.GetPolled())) {
				r.Asleep, r.Started = false, 0
				m.report(r, jobv1.State_STATE_SKIPPED)
			}
		}
	})
}

func (n network) ListHeld(_ context.Context, id identity.NodeID) (*jobv1.HeldJobs, error) {
	m := n.byID[id]
	m.mu.Lock()
	defer m.mu.Unlock()
	m.surveys++
	switch {
	case m.offline:
		return nil, dispatch.ErrUnreached
	case m.refusesCalls || m.cannotList:
		return nil, &dispatch.RefusedError{Reason: "no"}
	}

	held := &jobv1.HeldJobs{}
	for id := range m.standing {
		h := m.headers[id]
		held.Runs = append(held.Runs, &jobv1.Result{Job: id.String(), Version: h.GetVersion(), State: jobv1.State_STATE_SCHEDULED, Summary: h.GetTerms().GetName()})
	}
	for _, r := range m.ledger {
		if !job.Over(r.GetState()) {
			held.Runs = append(held.Runs, proto.CloneOf(r.Result))
		}
	}
	for id, proof := range m.endedBy {
		held.Ended = append(held.Ended, &jobv1.EndedJob{Job: id.String(), Proof: proof})
	}
	return held, nil
}
