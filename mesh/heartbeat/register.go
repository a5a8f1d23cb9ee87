package heartbeat

import (
	"cmp"
	"context"
	"sync"
	"time"

	"warren/mesh/gossip"
	"warren/mesh/identity"
)

const (
	// grace is how long a machine has to connect again. A connection that falls silent ends
	// after 20 s, and an alert waits 10 s more: together that stays below 45 s.
	grace = 10 * time.Second
	// signLasts is how long a sign of life keeps a machine online. It allows for one lost sign.
	signLasts = 3 * gossip.StrandedEvery
	// firstSign is how long a machine has to show up, after this controller has started or
	// has been overloaded.
	firstSign = 40 * time.Second
	tick      = time.Second
)

// Register tracks which machines are connected to the controllers, and writes their presence to a Table.
type Register struct {
	table, attending *Table
	load             Load

	mu       sync.Mutex
	machines map[identity.NodeID]*machine
	// waiting are the machines that have no stream and are not yet declared offline.
	waiting map[identity.NodeID]*machine
}

type machine struct {
	// streams counts its streams to this controller, and witnesses the other controllers that it attends.
	streams, witnesses int
	// left is when it was last heard, and until is when it will be declared offline.
	left, until time.Time
	// counter is that of the newest metadata that it has signed.
	counter uint64
}

func (m *machine) connected() bool { return m.streams+m.witnesses > 0 }

// NewRegister returns an empty Register that writes to t.
func NewRegister(t *Table) *Register {
	return &Register{table: t, attending: NewTable(t.mesh), machines: map[identity.NodeID]*machine{}, waiting: map[identity.NodeID]*machine{}}
}

// Load is how busy this controller is.
func (r *Register) Load() *Load { return &r.load }

// Attending lists as online only the machines with a stream to this controller. The other
// controllers are sent this table, so that none of them passes on second-hand presence.
func (r *Register) Attending() *Table { return r.attending }

func (r *Register) of(id identity.NodeID) *machine {
	if r.machines[id] == nil {
		r.machines[id] = &machine{}
	}
	return r.machines[id]
}

// Attend counts a machine as online until leave is called. Its metadata may be nil.
func (r *Register) Attend(id identity.NodeID, metadata []byte) (leave func()) {
	sleep := r.table.sleep(id, metadata)
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.of(id)
	m.streams++
	if a, ok := gossip.Glance(metadata); ok && a.ID == id {
		m.counter = a.Counter // even a lower one: its clock may have been set back
	}
	delete(r.waiting, id)
	r.heard(id, sleep)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if m.streams--; m.streams == 0 {
			r.attending.set(id, State{})
		}
		r.left(id, m)
	}
}

// left starts the grace period if the machine's last stream to any controller has ended.
func (r *Register) left(id identity.NodeID, m *machine) {
	if !m.connected() {
		r.await(id, m, time.Now(), grace)
	}
}

func (r *Register) await(id identity.NodeID, m *machine, left time.Time, patience time.Duration) {
	if until := time.Now().Add(patience); until.After(m.until) || r.waiting[id] == nil {
		m.until = until
	}
	m.left, r.waiting[id] = left, m
}

// heard notes a machine that has just spoken. One that suspends is offline at once.
func (r *Register) heard(id identity.NodeID, sleep *gossip.Absentee) {
	s := r.table.Get(id)
	online := sleep == nil || sleep.Power&gossip.Suspending == 0
	if s.Online != online || s.Since.IsZero() {
		s.Online = online
		s.Since = time.Now()
	}
	s.Sleep = sleep
	r.table.set(id, s)
	if r.machines[id].streams > 0 {
		r.attending.set(id, State{Online: true, Since: s.Since, Sleep: sleep})
	}
}

// Hear accepts a machine's metadata if it is newer than the last: its own announcement of sleep or
// waking, or a sign of life that its pool has forwarded.
func (r *Register) Hear(from identity.NodeID, metadata []byte) {
	a, ok := gossip.Glance(metadata)
	news := func() bool {
		m := r.machines[a.ID]
		return m != nil && a.Counter > m.counter && (a.ID == from || !m.connected() && a.Power&gossip.Stranded != 0)
	}
	r.mu.Lock()
	ok = ok && news()
	r.mu.Unlock()
	if !ok || !gossip.Verify(r.table.mesh, metadata) {
		return
	}
	sleep := r.table.sleep(a.ID, metadata)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !news() {
		return
	}
	m := r.machines[a.ID]
	m.counter = a.Counter
	r.heard(a.ID, sleep)
	if !m.connected() {
		r.await(a.ID, m, time.Now(), signLasts)
	}
}

// Expect gives a machine that has been up before firstSign to connect, unless it is known here
// already. seen returns when it was last up, or zero.
func (r *Register) Expect(id identity.NodeID, seen func() time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.machines[id] == nil {
		r.await(id, r.of(id), cmp.Or(seen(), time.Now()), firstSign)
	}
}

// Forget resets all disconnected machines to unknown. It is for a small mesh, where nobody attends.
func (r *Register) Forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, m := range r.machines {
		if !m.connected() {
			delete(r.machines, id)
			delete(r.waiting, id)
			r.table.set(id, State{})
		}
	}
}

// Recall takes the metadata of a machine that went to sleep before it could attend here.
func (r *Register) Recall(metadata []byte) {
	a, _ := gossip.Glance(metadata)
	sleep := r.table.sleep(a.ID, metadata)
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.table.Get(a.ID); sleep != nil && s == (State{}) {
		r.table.set(a.ID, State{Sleep: sleep})
	}
}

// Run declares silent machines offline and measures this controller's load, until ctx ends.
func (r *Register) Run(ctx context.Context) error {
	for r.load.wait(ctx, tick) {
		r.expire(time.Now())
	}
	return nil
}

func (r *Register) expire(now time.Time) {
	overloaded := !r.load.Since().IsZero()
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, m := range r.waiting {
		switch s := r.table.Get(id); {
		case now.Before(m.until) && (!overloaded || s.Online):
		case !s.Online && !s.Since.IsZero(): // it has said that it suspends
			delete(r.waiting, id)
		case overloaded:
			m.until = now.Add(firstSign)
			r.table.set(id, State{Sleep: s.Sleep})
		default:
			delete(r.waiting, id)
			since := m.left
			if s.Online {
				since = now // gossip also dates a death from its detection, so alerts wait equally long
			}
			r.table.set(id, State{Since: since, Sleep: s.Sleep})
		}
	}
}
