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
	// gracePeriod is how long a machine has to connect again. A connection that falls silent ends
	// after 20 s, and an alert waits 10 s more: together that stays below 45 s.
	gracePeriod = 10 * time.Second
	// signOfLifeTimeout is how long a sign of life keeps a machine online. A machine that reaches
	// no controller signs these regularly, and its gossip peers forward them. The timeout allows
	// for one lost sign.
	signOfLifeTimeout = 3 * gossip.StrandedEvery
	// firstContactTimeout is how long a machine has to connect after this controller has started or
	// has been overloaded.
	firstContactTimeout = 40 * time.Second
	tick                = time.Second
)

// Register tracks which machines are connected to the controllers, and writes their presence to a
// Table. A machine "attends" a controller by keeping a stream open to it.
type Register struct {
	table, attending *Table
	load             Load

	mu       sync.Mutex
	machines map[identity.NodeID]*machine
	// waiting are the machines that have no stream and are not yet declared offline.
	waiting map[identity.NodeID]*machine
}

type machine struct {
	// streams counts its streams to this controller, and witnesses the other controllers that it
	// attends.
	streams, witnesses int
	// heardAt is when the machine was last heard, and offlineAt is when it will be declared
	// offline.
	heardAt, offlineAt time.Time
	// counter is the counter in the newest gossip metadata that the machine has signed.
	counter uint64
}

func (m *machine) isConnected() bool { return m.streams+m.witnesses > 0 }

// NewRegister returns an empty Register that writes to t.
func NewRegister(t *Table) *Register {
	return &Register{table: t, attending: NewTable(t.mesh), machines: map[identity.NodeID]*machine{}, waiting: map[identity.NodeID]*machine{}}
}

// Load returns this controller's overload detector.
func (r *Register) Load() *Load { return &r.load }

// Attending lists as online only the machines with a stream to this controller. The other
// controllers are sent this table, so that none of them passes on second-hand presence.
func (r *Register) Attending() *Table { return r.attending }

func (r *Register) ensureMachine(id identity.NodeID) *machine {
	if r.machines[id] == nil {
		r.machines[id] = &machine{}
	}
	return r.machines[id]
}

// Attend counts a machine as online until leave is called. Its metadata may be nil.
func (r *Register) Attend(id identity.NodeID, metadata []byte) (leave func()) {
	sleep := r.table.verifiedSleep(id, metadata)
	r.mu.Lock()
	defer r.mu.Unlock()

	m := r.ensureMachine(id)
	m.streams++
	if meta, ok := gossip.Glance(metadata); ok && meta.ID == id {
		m.counter = meta.Counter // even if lower, since its clock may have been set back
	}
	delete(r.waiting, id)
	r.markHeard(id, sleep)

	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		m.streams--
		if m.streams == 0 {
			r.attending.set(id, State{})
		}
		r.onStreamEnded(id, m)
	}
}

// onStreamEnded starts the grace period if the machine's last stream to any controller has ended.
func (r *Register) onStreamEnded(id identity.NodeID, m *machine) {
	if !m.isConnected() {
		r.scheduleOffline(id, m, time.Now(), gracePeriod)
	}
}

// scheduleOffline has a machine declared offline after timeout, unless it already has a later
// deadline.
func (r *Register) scheduleOffline(id identity.NodeID, m *machine, heardAt time.Time, timeout time.Duration) {
	if until := time.Now().Add(timeout); until.After(m.offlineAt) || r.waiting[id] == nil {
		m.offlineAt = until
	}
	m.heardAt = heardAt
	r.waiting[id] = m
}

// markHeard records that a machine has just been heard, and so is online. If it announces that it
// is suspending, it is offline at once. sleep is its announcement of sleep or a reboot, or nil.
func (r *Register) markHeard(id identity.NodeID, sleep *gossip.Absentee) {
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
	meta, ok := gossip.Glance(metadata) // decoded, but not verified yet
	isAcceptable := func() bool {
		m := r.machines[meta.ID]
		if m == nil || meta.Counter <= m.counter {
			return false
		}
		if meta.ID == from {
			return true
		}
		return !m.isConnected() && meta.Power&gossip.Stranded != 0
	}

	r.mu.Lock()
	ok = ok && isAcceptable()
	r.mu.Unlock()
	if !ok || !gossip.Verify(r.table.mesh, metadata) {
		return
	}

	sleep := r.table.verifiedSleep(meta.ID, metadata)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !isAcceptable() {
		return
	}

	m := r.machines[meta.ID]
	m.counter = meta.Counter
	r.markHeard(meta.ID, sleep)
	if !m.isConnected() {
		r.scheduleOffline(meta.ID, m, time.Now(), signOfLifeTimeout)
	}
}

// Expect starts to wait, for firstContactTimeout, for a machine that has been up before. It does
// nothing if the machine is already known here. seen returns when the machine was last up, or zero.
func (r *Register) Expect(id identity.NodeID, seen func() time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.machines[id] == nil {
		r.scheduleOffline(id, r.ensureMachine(id), cmp.Or(seen(), time.Now()), firstContactTimeout)
	}
}

// Forget resets all disconnected machines to unknown. It is for a small mesh, where nobody attends.
func (r *Register) Forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, m := range r.machines {
		if !m.isConnected() {
			delete(r.machines, id)
			delete(r.waiting, id)
			r.table.set(id, State{})
		}
	}
}

// Recall stores the metadata of a machine that went to sleep before it could attend this
// controller.
func (r *Register) Recall(metadata []byte) {
	meta, _ := gossip.Glance(metadata)
	sleep := r.table.verifiedSleep(meta.ID, metadata)

	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.table.Get(meta.ID); sleep != nil && s == (State{}) {
		r.table.set(meta.ID, State{Sleep: sleep})
	}
}

// Run declares silent machines offline and measures this controller's load, until ctx ends.
func (r *Register) Run(ctx context.Context) error {
	for r.load.pauseAndMeasure(ctx, tick) {
		r.expireWaiting(time.Now())
	}
	return nil
}

func (r *Register) expireWaiting(now time.Time) {
	overloaded := !r.load.Since().IsZero()
	r.mu.Lock()
	defer r.mu.Unlock()

	for id, m := range r.waiting {
		switch s := r.table.Get(id); {
		case now.Before(m.offlineAt) && (!overloaded || s.Online):
			// Keep waiting.
		case !s.Online && !s.Since.IsZero(): // it has announced that it is suspending
			delete(r.waiting, id)
		case overloaded:
			// The silence may be this controller's fault, so the machine becomes unknown.
			m.offlineAt = now.Add(firstContactTimeout)
			r.table.set(id, State{Sleep: s.Sleep})
		default:
			delete(r.waiting, id)
			since := m.heardAt
			if s.Online {
				since = now // gossip also dates a death from its detection, so alerts wait equally long
			}
			r.table.set(id, State{Since: since, Sleep: s.Sleep})
		}
	}
}
