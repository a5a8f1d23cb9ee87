package api

import (
	"context"
	"crypto/sha256"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/directory"
	"warren/node/host"
	"warren/node/presence"
	"warren/node/view"
)

const (
	// watchPause is the shortest time between two messages of a Watch.
	watchPause = 250 * time.Millisecond
	// keepAlive is the longest time between two messages.
	keepAlive = 15 * time.Second
	// localPollInterval is how often presence and sessions are polled. Both are in this machine's
	// memory.
	localPollInterval = time.Second
	// Peers' paths are probed every probeInterval, plus probeDelayPerPeer for each peer. A
	// controller is polled every ledgerInterval for the ledger (invites and requests to join) and
	// for agentless devices.
	probeInterval     = 5 * time.Second
	probeDelayPerPeer = 10 * time.Millisecond
	ledgerInterval    = 3 * time.Second
	// refreshDelayPerDevice, times the number of devices, is the time between two refreshes of
	// their rows while presence does not change.
	refreshDelayPerDevice = 10 * time.Millisecond
)

// allTopics returns the topics that a Watch can report as changed, so that the page fetches them
// again. "agentless" stands for sources, which are polled without an agent, such as a switch or a
// cloud account. "many" stands for device sets: all sensors or VMs behind one source.
func allTopics() []string {
	return []string{"status", "devices", "peers", "invites", "pending", "policy", "sessions", "audit", "controllers", "technicians", "agentless", "many"}
}

// watcher serves the Watch stream of one console page. It compares the node's state with what the
// page has, and sends the changed topics, and the changed rows of the device and peer tables. The
// view is this machine's copy of the mesh's replicated state.
//
//	view     (as it changes)  ----+
//	gossip, sessions (1 s)    ----+--> pending message --> stream, at most 4 a second
//	paths (5 s), ledger (3 s) ----+
type watcher struct {
	member           *Member
	opener           host.Opener                          // nil if the node has no sessions
	snapshot         view.Now                             // the view at the last check
	visible          trust.Shown                          // the members that the page may see
	devices          map[identity.NodeID]*warrenv1.Device // as the page knows them
	peers            map[identity.NodeID]*warrenv1.Peer
	sessionsHash     [sha256.Size]byte
	lastPresence     []gossip.Member // at the last refresh of the rows
	refreshed        time.Time       // when that was
	lastLedger       *warrenv1.LedgerResponse
	ledgerHashes     [2][sha256.Size]byte // of invites, of claims
	agentlessDigests <-chan agentlessDigest
	lastAgentless    agentlessDigest

	// The pending message.
	changed      map[string]bool // topics
	dirtyDevices map[identity.NodeID]bool
	gone         []string // IDs of removed devices
	dirtyPeers   map[identity.NodeID]bool
}

// Watch implements ConsoleService.
func (s consoleService) Watch(ctx context.Context, _ *warrenv1.WatchRequest, stream warrenv1connect.ConsoleServiceWatchServerStream) error {
	m, err := s.local.joinedMember()
	if err != nil {
		return err
	}

	w := &watcher{member: m, opener: s.local.Features.Opener(), changed: map[string]bool{}, dirtyDevices: map[identity.NodeID]bool{}, dirtyPeers: map[identity.NodeID]bool{}}
	uid := caller.UID(ctx)
	g, ctx := errgroup.WithContext(ctx)
	probes := make(chan []presence.Path)
	ledgers := make(chan *warrenv1.LedgerResponse)

	// Other machines may be slow to respond, so each poll has its own goroutine.
	g.Go(func() error {
		pause := func(paths []presence.Path) time.Duration {
			return probeInterval + time.Duration(len(paths))*probeDelayPerPeer
		}
		return pollInto(ctx, probes, m.Peers.LookAtAll, pause)
	})
	g.Go(func() error {
		pause := func(*warrenv1.LedgerResponse) time.Duration { return ledgerInterval }
		return pollInto(ctx, ledgers, m.fetchLedger, pause)
	})
	polled := make(chan agentlessDigest)
	w.agentlessDigests = polled
	g.Go(func() error {
		return pollInto(ctx, polled, m.digestAgentless, func(agentlessDigest) time.Duration { return ledgerInterval })
	})

	g.Go(func() error {
		return w.run(ctx, stream.Send, func() error { return s.local.Admit(uid) }, probes, ledgers)
	})
	return g.Wait()
}

// pollInto calls fetch repeatedly and sends each result to the channel, until ctx ends.
func pollInto[T any](ctx context.Context, to chan<- T, fetch func(context.Context) T, pause func(T) time.Duration) error {
	for {
		result := fetch(ctx)
		select {
		case to <- result:
		case <-ctx.Done():
			return ctx.Err()
		}
		if !retry.Pause(ctx, pause(result)) {
			return ctx.Err()
		}
	}
}

// fetchLedger returns the ledger, or nil if no controller responds or the caller may not see it.
func (m *Member) fetchLedger(ctx context.Context) *warrenv1.LedgerResponse {
	if _, err := m.Caller.Who(ctx); err != nil || m.SharedReads == nil {
		return nil
	}
	return m.SharedReads.cachedLedger(ctx, m)
}

// agentlessDigest summarises the agentless devices, to detect changes. It is zero if the caller
// sees none.
type agentlessDigest struct {
	records    [sha256.Size]byte // a hash of the records of all sources
	deviceSets uint64            // the revision of the device sets
}

func (m *Member) digestAgentless(ctx context.Context) (digest agentlessDigest) {
	f := m.Devices.Finder(ctx)
	found, _ := f.Agentless(ctx) // without a controller they are unknown, which also counts as a change
	records := slices.Clone(f.Sources(ctx))
	for _, d := range found {
		records = append(records, d.Record)
	}

	for _, record := range records {
		text, _ := proto.MarshalOptions{Deterministic: true}.MarshalAppend(digest.records[:], record)
		digest.records = sha256.Sum256(text)
	}
	digest.deviceSets = f.DeviceSetRevision(ctx)
	return digest
}

// run sends changes until ctx ends, the page disconnects, or admit reports that its user has lost
// access.
func (w *watcher) run(ctx context.Context, send func(*warrenv1.WatchResponse) error, admit func() error, probes <-chan []presence.Path, ledgers <-chan *warrenv1.LedgerResponse) error {
	w.takeBaseline()
	ticker := time.NewTicker(localPollInterval)
	defer ticker.Stop()
	keepAliveTimer := time.NewTimer(keepAlive)
	defer keepAliveTimer.Stop()

	for {
		watch := w.member.View.Watch()
		w.checkView()
		if out := w.takePending(); out != nil {
			if err := send(out); err != nil {
				return err
			}
			keepAliveTimer.Reset(keepAlive)
			if !retry.Pause(ctx, watchPause) {
				return ctx.Err()
			}
			continue // what changed meanwhile goes next
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-watch:
		case <-ticker.C:
			if err := admit(); err != nil {
				return err
			}
			w.checkPresenceAndSessions()
		case paths := <-probes:
			w.checkPaths(paths)
		case ledger := <-ledgers:
			w.checkLedger(ledger)
		case digest := <-w.agentlessDigests:
			if digest.records != w.lastAgentless.records {
				w.changed["agentless"] = true
			}
			if digest.deviceSets != w.lastAgentless.deviceSets {
				w.changed["many"] = true
			}
			w.lastAgentless = digest
		case <-keepAliveTimer.C:
			if err := send(&warrenv1.WatchResponse{}); err != nil {
				return err
			}
			keepAliveTimer.Reset(keepAlive)
		}
	}
}

// takeBaseline records the current state, and marks all topics as changed so that the page fetches
// it.
func (w *watcher) takeBaseline() {
	w.snapshot = w.member.View.Now()
	w.visible = w.member.visibleLog()
	w.devices = map[identity.NodeID]*warrenv1.Device{}
	w.peers = map[identity.NodeID]*warrenv1.Peer{}
	presenceNow := w.member.Peers.Sight()
	for d := range w.visible.Devices() {
		w.devices[d.ID] = w.member.describeDevice(w.visible, d, presenceNow)
	}
	w.sessionsHash = w.hashSessions()

	for _, t := range allTopics() {
		w.changed[t] = true
	}
}

// checkView marks the topics that have changed in the replicated state.
func (w *watcher) checkView() {
	before := w.snapshot
	after := w.member.View.Now()
	w.snapshot = after

	if after.Revision != before.Revision {
		w.changed["status"] = true
		w.changed["audit"] = true
	}
	if after.Leader != before.Leader || !slices.Equal(after.Voters, before.Voters) {
		w.changed["status"] = true
		w.changed["controllers"] = true
	}
	if string(after.PolicyText) != string(before.PolicyText) {
		w.changed["policy"] = true
	}

	visible := w.member.visibleLog()
	if visible == w.visible {
		return
	}
	w.visible = visible
	for _, t := range []string{"status", "controllers", "technicians", "invites"} {
		w.changed[t] = true
	}
	w.checkRecords()
}

// checkPresenceAndSessions detects machines that went online or offline, and sessions that began or
// ended.
func (w *watcher) checkPresenceAndSessions() {
	same := func(a, b gossip.Member) bool {
		sameState := a.Online == b.Online && a.Power == b.Power
		return a.ID == b.ID && sameState && a.Since.Equal(b.Since)
	}
	isRefreshDue := time.Since(w.refreshed) >= time.Duration(len(w.devices))*refreshDelayPerDevice
	if isRefreshDue || !slices.EqualFunc(w.lastPresence, w.member.Peers.Picture(), same) {
		w.refreshRows()
	}

	if s := w.hashSessions(); s != w.sessionsHash {
		w.sessionsHash = s
		w.changed["sessions"] = true
		w.changed["audit"] = true
	}
}

// checkRecords queues the devices whose records differ from the page's, or that have gone.
func (w *watcher) checkRecords() {
	presenceNow := w.member.Peers.Sight()
	gone := maps.Clone(w.devices)
	for d := range w.visible.Devices() {
		delete(gone, d.ID)
		next := w.member.describeDevice(w.visible, d, presenceNow)
		if before, known := w.devices[d.ID]; !known || !proto.Equal(before, next) {
			w.queueDevice(d.ID, next)
			if before.GetUnconfirmed() || next.GetUnconfirmed() { // listed among the machines to approve
				w.changed["pending"] = true
			}
		}
	}

	for id := range gone {
		delete(w.devices, id)
		delete(w.dirtyDevices, id)
		w.gone = append(w.gone, id.String())
		w.changed["devices"] = true
	}
}

// refreshRows queues the devices whose presence, OS or path has changed. It ignores the round-trip
// time, which always differs.
func (w *watcher) refreshRows() {
	w.lastPresence = w.member.Peers.Picture()
	w.refreshed = time.Now()

	presenceNow := w.member.Peers.Sight()
	for d := range w.visible.Devices() {
		before := w.devices[d.ID]
		gossiped := presenceNow.Heard(d.ID)
		presenceChanged := before.GetState() != presenceNow.State(d) || before.GetAsleep() != presenceNow.Asleep(d) || before.GetMayBeOff() != w.member.mayBeOff(d, gossiped)
		if presenceChanged {
			w.changed["status"] = true
		} else if before.GetOs() == w.member.SharedReads.osOf(d.ID) && presence.SameWay(before.GetPath(), w.member.pathTo(d)) {
			continue
		}
		w.queueDevice(d.ID, w.member.describeDevice(w.visible, d, presenceNow))
	}
}

func (w *watcher) queueDevice(id identity.NodeID, next *warrenv1.Device) {
	w.devices[id] = next
	w.dirtyDevices[id] = true
	w.changed["devices"] = true
}

// checkPaths queues the peers whose path or presence has changed.
func (w *watcher) checkPaths(paths []presence.Path) {
	gossiped := w.member.Peers.Heard()
	isBaseline := len(w.peers) == 0
	for _, p := range paths {
		d, ok := w.visible.Device(p.ID)
		if !ok {
			continue
		}
		next := w.member.describePeer(w.visible, d, p, gossiped[p.ID])
		before := w.peers[p.ID]
		samePresence := before != nil && before.GetOnline() == next.GetOnline() && before.GetAsleep() == next.GetAsleep()
		if samePresence && presence.SameWay(before.GetPath(), next.GetPath()) {
			continue
		}

		w.peers[p.ID] = next
		if !isBaseline {
			w.dirtyPeers[p.ID] = true
			w.changed["peers"] = true
			w.changed["status"] = true
		}
	}

	w.refreshRows()
}

// checkLedger detects changed invites and claims. A nil ledger means that they are unknown, and
// changes nothing. The first ledger counts as a change, since the page may have fetched an earlier
// one.
func (w *watcher) checkLedger(ledger *warrenv1.LedgerResponse) {
	if ledger == nil || ledger == w.lastLedger {
		return
	}

	before := w.ledgerHashes
	w.lastLedger = ledger
	for i, m := range []proto.Message{
		&warrenv1.LedgerResponse{Invites: ledger.GetInvites()}, &warrenv1.LedgerResponse{Claims: ledger.GetClaims(), Withdrawn: ledger.GetWithdrawn()},
	} {
		text, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
		if err != nil {
			return
		}
		w.ledgerHashes[i] = sha256.Sum256(text)
	}

	w.refreshRows() // the ledger is also where machines state their OS
	if w.ledgerHashes[0] != before[0] {
		w.changed["invites"] = true
	}
	if w.ledgerHashes[1] != before[1] {
		w.changed["pending"] = true
		w.changed["invites"] = true // a claim changes an invite's count of uses
	}
}

// hashSessions returns a hash of the live sessions.
func (w *watcher) hashSessions() [sha256.Size]byte {
	if w.opener == nil {
		return [sha256.Size]byte{}
	}
	text, _ := proto.MarshalOptions{Deterministic: true}.Marshal(&warrenv1.ListSessionsResponse{Sessions: w.opener.Live()})
	return sha256.Sum256(text)
}

// takePending returns the pending message and resets it. It returns nil if nothing has changed.
func (w *watcher) takePending() *warrenv1.WatchResponse {
	if len(w.changed) == 0 {
		return nil
	}

	out := &warrenv1.WatchResponse{Gone: w.gone}
	for _, t := range allTopics() {
		if w.changed[t] {
			out.Changed = append(out.Changed, t)
		}
	}
	for id := range w.dirtyDevices {
		out.Devices = append(out.Devices, w.devices[id])
	}
	for id := range w.dirtyPeers {
		out.Peers = append(out.Peers, w.peers[id])
	}

	w.gone = nil
	clear(w.changed)
	clear(w.dirtyDevices)
	clear(w.dirtyPeers)
	return out
}

// describeDevice returns a machine's record together with its presence, OS and path.
func (m *Member) describeDevice(log trust.Shown, d trust.Device, presenceNow presence.Sight) *warrenv1.Device {
	out := directory.Describe(log, d, presenceNow)
	out.MayBeOff = m.mayBeOff(d, presenceNow.Heard(d.ID))
	out.Server = out.Asleep && !out.MayBeOff // asleep although it should stay up
	out.Os = m.SharedReads.osOf(d.ID)
	out.Path = m.pathTo(d)
	return out
}

// pathTo returns the path that the last probe of a machine took, or nil if it is unknown.
func (m *Member) pathTo(d trust.Device) *warrenv1.Path {
	if p, ok := m.Peers.Last(d.ID); ok && !d.Revoked {
		return p.Wire()
	}
	return nil
}
