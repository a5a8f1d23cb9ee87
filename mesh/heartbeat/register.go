package heartbeat

import (
	"cmp"
	"context"
	"sync"
	"time"

	"warren/mesh/gossip"
	"warren/mesh/identity"
)

// In a large mesh, controllers decide which machines are online. A machine "attends" a controller
// by keeping a stream open to it, and is online while it attends any of them. It also sends its
// gossip metadata: a small signed record, with a counter against replays, that can announce sleep
// or a reboot. A machine that reaches no controller is "stranded". It signs new metadata regularly,
// which its gossip peers forward as a sign of life.

const (
	// gracePeriod is how long a machine has to connect again. A connection that falls silent ends
	// after 20 s, and an alert waits 10 s more: together that stays below 45 s.
	gracePeriod = 10 * time.Second
	// signOfLifeTimeout is how long a sign of life keeps a machine online. It is three times their
	// interval, which allows for one lost sign.
	signOfLifeTimeout = 3 * gossip.StrandedEvery
	// firstContactTimeout is how long a machine has to connect after this controller has started or
	// has been overloaded.
	firstContactTimeout = 40 * time.Second
	tick                = time.Second
)

// Register runs on a controller. It tracks which machines are connected to the controllers, and
// writes their presence to a Table, in which the zero State means unknown.
type Register struct {
	table     *Table // the presence of all machines
	attending *Table // only the machines that attend this controller
	load      Load

	mu       sync.Mutex
	machines map[identity.NodeID]*machine
	// waiting are the machines that have no stream and are not yet declared offline.
	waiting map[identity.NodeID]*machine
}

type machine struct {
	streams          int       // its streams to this controller
	otherControllers int       // the other controllers that it attends
	lastContactAt    time.Time // when it was last known to be up
	offlineAt        time.Time // when it will be declared offline, if it is in Register.waiting
	// counter is the counter in the newest gossip metadata that the machine has signed.
	counter uint64
}

func (m *machine) isConnected() bool { return m.streams+m.otherControllers > 0 }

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
	absence := r.table.verifiedAbsence(id, metadata)
	r.mu.Lock()
	defer r.mu.Unlock()

	m := r.ensureMachine(id)
	m.streams++
	// Glance decodes without verifying, which suffices for metadata from the machine itself.
	if meta, ok := gossip.Glance(metadata); ok && meta.ID == id {
		m.counter = meta.Counter // even if lower, since its clock may have been set back
	}
	delete(r.waiting, id)
	r.recordContact(id, absence)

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
func (r *Register) scheduleOffline(id identity.NodeID, m *machine, lastContactAt time.Time, timeout time.Duration) {
	if until := time.Now().Add(timeout); until.After(m.offlineAt) || r.waiting[id] == nil {
		m.offlineAt = until
	}
	m.lastContactAt = lastContactAt
	r.waiting[id] = m
}

// recordContact marks a machine as online, or as offline at once if it announces that it is
// suspending. absence is its announcement of sleep or a reboot, or nil.
func (r *Register) recordContact(id identity.NodeID, absence *gossip.Absentee) {
	s := r.table.Get(id)
	online := absence == nil || absence.Power&gossip.Suspending == 0
	if s.Online != online || s.Since.IsZero() {
		s.Online = online
		s.Since = time.Now()
	}
	s.Sleep = absence

	r.table.set(id, s)
	if r.machines[id].streams > 0 {
		r.attending.set(id, State{Online: true, Since: s.Since, Sleep: absence})
	}
}

// Hear handles metadata that the member from has delivered. It must be newer than the last, and
// validly signed. A machine may always deliver its own metadata, as when it sleeps or wakes.
// Another member may deliver it only as the sign of life of a stranded machine without a stream.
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

	// Check before the costly verification, which runs without the lock, and again after it.
	r.mu.Lock()
	ok = ok && isAcceptable()
	r.mu.Unlock()
	if !ok || !gossip.Verify(r.table.mesh, metadata) {
		return
	}

	absence := r.table.verifiedAbsence(meta.ID, metadata)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !isAcceptable() {
		return
	}

	m := r.machines[meta.ID]
	m.counter = meta.Counter
	r.recordContact(meta.ID, absence)
	if !m.isConnected() {
		r.scheduleOffline(meta.ID, m, time.Now(), signOfLifeTimeout)
	}
}

// Expect starts to wait, for firstContactTimeout, for a machine that has been up before. It does
// nothing if the machine is already known here. lastUp returns when it was last up, or zero.
func (r *Register) Expect(id identity.NodeID, lastUp func() time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.machines[id] == nil {
		r.scheduleOffline(id, r.ensureMachine(id), cmp.Or(lastUp(), time.Now()), firstContactTimeout)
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
// controller. It does nothing if anything is known about the machine's presence already.
func (r *Register) Recall(metadata []byte) {
	meta, _ := gossip.Glance(metadata) // only for the ID; the next call rejects invalid metadata
	absence := r.table.verifiedAbsence(meta.ID, metadata)

	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.table.Get(meta.ID); absence != nil && s == (State{}) {
		r.table.set(meta.ID, State{Sleep: absence})
	}
}

// Run declares silent machines offline and measures this controller's load, until ctx ends.
func (r *Register) Run(ctx context.Context) error {
	for r.load.pauseAndMeasure(ctx, tick) {
		r.expireWaiting(time.Now())
	}
	return nil
}

// expireWaiting declares the disconnected machines whose deadline has passed offline.
func (r *Register) expireWaiting(now time.Time) {
	overloadedSince := r.load.Since()
	overloaded := !overloadedSince.IsZero()
	r.mu.Lock()
	defer r.mu.Unlock()

	for id, m := range r.waiting {
		state := r.table.Get(id)
		// During an overload, a machine that is not online gets its deadline extended at every
		// tick.
		keepWaiting := now.Before(m.offlineAt) && (!overloaded || state.Online)
		if keepWaiting {
			continue
		}

		switch {
		case !state.Online && !state.Since.IsZero(): // already offline, because it has announced sleep
			delete(r.waiting, id)
		case overloaded:
			// The silence may be this controller's fault, so the machine becomes unknown.
			m.offlineAt = now.Add(firstContactTimeout)
			r.table.set(id, State{Sleep: state.Sleep})
		default:
			delete(r.waiting, id)
			since := m.lastContactAt
			if state.Online {
				since = now // gossip also dates a death from its detection, so alerts wait equally long
			}
			r.table.set(id, State{Since: since, Sleep: state.Sleep})
		}
	}
}
