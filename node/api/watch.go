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
	// watchPause is the least time between two messages of a Watch.
	watchPause = 250 * time.Millisecond
	// keepAlive is the most.
	keepAlive = 15 * time.Second
	// hearEvery is how often gossip and sessions are looked at, both of which
	// lie in this machine's memory.
	hearEvery = time.Second
	// lookEvery is how often the peers are asked for their paths, and lookEach
	// later for each of many; ledgerEvery is how often a controller is asked for
	// invites and claims, and for the devices without an agent.
	lookEvery   = 5 * time.Second
	lookEach    = 10 * time.Millisecond
	ledgerEvery = 3 * time.Second
	// refreshEach, for each device, is how long their rows rest while nobody comes or goes.
	refreshEach = 10 * time.Millisecond
)

// topics are all that a Watch may name.
func topics() []string {
	return []string{"status", "devices", "peers", "invites", "pending", "policy", "sessions", "audit", "controllers", "technicians", "agentless", "many"}
}

// watcher is one page that watches.
//
//	view     (as it changes)  ----+
//	gossip, sessions (1 s)    ----+--> pending message --> stream, at most 4 a second
//	paths (5 s), ledger (3 s) ----+
type watcher struct {
	member  *Member
	opener  host.Opener // nil where there are no sessions
	now     view.Now
	shown   trust.Shown
	devices map[identity.NodeID]*warrenv1.Device // as the page knows them
	peers   map[identity.NodeID]*warrenv1.Peer
	session [sha256.Size]byte
	// picture is the presence by which the rows were last refreshed, at that time.
	picture   []gossip.Member
	refreshed time.Time
	counted   *warrenv1.LedgerResponse
	ledger    [2][sha256.Size]byte // of invites, of claims
	// polled brings a digest of the devices without an agent, and agentless is the last one.
	polled    <-chan polledDigest
	agentless polledDigest

	changed map[string]bool
	rows    map[identity.NodeID]bool // devices to send
	gone    []string
	paths   map[identity.NodeID]bool
}

// Watch implements ConsoleService.
func (s consoleService) Watch(ctx context.Context, _ *warrenv1.WatchRequest, stream warrenv1connect.ConsoleServiceWatchServerStream) error {
	m, err := s.local.joined()
	if err != nil {
		return err
	}
	w := &watcher{member: m, opener: s.local.Features.Opener(), changed: map[string]bool{}, rows: map[identity.NodeID]bool{}, paths: map[identity.NodeID]bool{}}
	uid := caller.UID(ctx)
	g, ctx := errgroup.WithContext(ctx)
	looked := make(chan []presence.Path)
	ledgers := make(chan *warrenv1.LedgerResponse)
	// Who is asked may not answer for long; the rest goes on meanwhile.
	g.Go(func() error {
		pause := func(paths []presence.Path) time.Duration { return lookEvery + time.Duration(len(paths))*lookEach }
		return every(ctx, looked, m.Peers.LookAtAll, pause)
	})
	g.Go(func() error {
		pause := func(*warrenv1.LedgerResponse) time.Duration { return ledgerEvery }
		return every(ctx, ledgers, m.ledger, pause)
	})
	polled := make(chan polledDigest)
	w.polled = polled
	g.Go(func() error {
		return every(ctx, polled, m.agentless, func(polledDigest) time.Duration { return ledgerEvery })
	})
	g.Go(func() error {
		return w.work(ctx, stream.Send, func() error { return s.local.Admit(uid) }, looked, ledgers)
	})
	return g.Wait()
}

// every asks again and again, and hands over what it hears.
func every[T any](ctx context.Context, to chan<- T, ask func(context.Context) T, pause func(T) time.Duration) error {
	for {
		heard := ask(ctx)
		select {
		case to <- heard:
		case <-ctx.Done():
			return ctx.Err()
		}
		if !retry.Pause(ctx, pause(heard)) {
			return ctx.Err()
		}
	}
}

// ledger is what a controller has of invites and claims; nil where none
// answers, or the caller may not know.
func (m *Member) ledger(ctx context.Context) *warrenv1.LedgerResponse {
	if _, err := m.Caller.Who(ctx); err != nil || m.SharedReads == nil {
		return nil
	}
	return m.SharedReads.look(ctx, m)
}

// polledDigest names the devices without an agent in a few bytes, which are zero where the
// caller sees none.
type polledDigest struct {
	// records is a hash of the records of all sources, and deviceSets the revision of the device
	// sets.
	records    [sha256.Size]byte
	deviceSets uint64
}

func (m *Member) agentless(ctx context.Context) (digest polledDigest) {
	f := m.Devices.Finder(ctx)
	found, _ := f.Agentless(ctx) // without a controller they are unknown, which is news too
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

// work sends what is news until ctx ends, the page is gone, or admit says that
// it is not answered any more.
func (w *watcher) work(ctx context.Context, send func(*warrenv1.WatchResponse) error, admit func() error, looked <-chan []presence.Path, ledgers <-chan *warrenv1.LedgerResponse) error {
	w.begin()
	hear := time.NewTicker(hearEvery)
	defer hear.Stop()
	quiet := time.NewTimer(keepAlive)
	defer quiet.Stop()
	for {
		watch := w.member.View.Watch()
		w.agree()
		if out := w.take(); out != nil {
			if err := send(out); err != nil {
				return err
			}
			quiet.Reset(keepAlive)
			if !retry.Pause(ctx, watchPause) {
				return ctx.Err()
			}
			continue // what changed meanwhile goes next
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-watch:
		case <-hear.C:
			if err := admit(); err != nil {
				return err
			}
			w.hear()
		case paths := <-looked:
			w.look(paths)
		case ledger := <-ledgers:
			w.count(ledger)
		case digest := <-w.polled:
			if digest.records != w.agentless.records {
				w.changed["agentless"] = true
			}
			if digest.deviceSets != w.agentless.deviceSets {
				w.changed["many"] = true
			}
			w.agentless = digest
		case <-quiet.C:
			if err := send(&warrenv1.WatchResponse{}); err != nil {
				return err
			}
			quiet.Reset(keepAlive)
		}
	}
}

// begin takes what the page will fetch first as known to it.
func (w *watcher) begin() {
	w.now = w.member.View.Now()
	w.shown = w.member.log()
	w.devices = map[identity.NodeID]*warrenv1.Device{}
	w.peers = map[identity.NodeID]*warrenv1.Peer{}
	seen := w.member.Peers.Sight()
	for d := range w.shown.Devices() {
		w.devices[d.ID] = w.member.deviceNow(w.shown, d, seen)
	}
	w.session = w.sessions()
	for _, t := range topics() {
		w.changed[t] = true
	}
}

// agree finds what is new in what all agree on.
func (w *watcher) agree() {
	before, now := w.now, w.member.View.Now()
	w.now = now
	if now.Revision != before.Revision {
		w.changed["status"], w.changed["audit"] = true, true
	}
	if now.Leader != before.Leader || !slices.Equal(now.Voters, before.Voters) {
		w.changed["status"], w.changed["controllers"] = true, true
	}
	if string(now.PolicyText) != string(before.PolicyText) {
		w.changed["policy"] = true
	}
	shown := w.member.log()
	if shown == w.shown {
		return
	}
	w.shown = shown
	for _, t := range []string{"status", "controllers", "technicians", "invites"} {
		w.changed[t] = true
	}
	w.compare()
}

// hear finds who came and went, and which sessions began and ended.
func (w *watcher) hear() {
	same := func(a, b gossip.Member) bool {
		return a.ID == b.ID && a.Online == b.Online && a.Power == b.Power && a.Since.Equal(b.Since)
	}
	if time.Since(w.refreshed) >= time.Duration(len(w.devices))*refreshEach || !slices.EqualFunc(w.picture, w.member.Peers.Picture(), same) {
		w.refresh()
	}
	if s := w.sessions(); s != w.session {
		w.session = s
		w.changed["sessions"], w.changed["audit"] = true, true
	}
}

// compare finds the devices whose records are not as the page knows them.
func (w *watcher) compare() {
	seen := w.member.Peers.Sight()
	gone := maps.Clone(w.devices)
	for d := range w.shown.Devices() {
		delete(gone, d.ID)
		next := w.member.deviceNow(w.shown, d, seen)
		if before, known := w.devices[d.ID]; !known || !proto.Equal(before, next) {
			w.row(d.ID, next)
			if before.GetUnconfirmed() || next.GetUnconfirmed() {
				w.changed["pending"] = true
			}
		}
	}
	for id := range gone {
		delete(w.devices, id)
		delete(w.rows, id)
		w.gone = append(w.gone, id.String())
		w.changed["devices"] = true
	}
}

// refresh finds the devices that came or went, or are reached in another way.
// How long the way takes is never the same, and no news.
func (w *watcher) refresh() {
	w.picture = w.member.Peers.Picture()
	w.refreshed = time.Now()
	seen := w.member.Peers.Sight()
	for d := range w.shown.Devices() {
		before := w.devices[d.ID]
		if before.GetState() != seen.State(d) || before.GetAsleep() != seen.Asleep(d) || before.GetMayBeOff() != w.member.mayBeOff(d, seen.Heard(d.ID)) {
			w.changed["status"] = true
		} else if before.GetOs() == w.member.SharedReads.system(d.ID) && presence.SameWay(before.GetPath(), w.member.pathTo(d)) {
			continue
		}
		w.row(d.ID, w.member.deviceNow(w.shown, d, seen))
	}
}

func (w *watcher) row(id identity.NodeID, next *warrenv1.Device) {
	w.devices[id], w.rows[id] = next, true
	w.changed["devices"] = true
}

// look finds the peers that are reached in another way, or not any more.
func (w *watcher) look(paths []presence.Path) {
	heard := w.member.Peers.Heard()
	first := len(w.peers) == 0
	for _, p := range paths {
		d, ok := w.shown.Device(p.ID)
		if !ok {
			continue
		}
		next := w.member.peerNow(w.shown, d, p, heard[p.ID])
		before := w.peers[p.ID]
		if before != nil && before.GetOnline() == next.GetOnline() && before.GetAsleep() == next.GetAsleep() && presence.SameWay(before.GetPath(), next.GetPath()) {
			continue
		}
		w.peers[p.ID] = next
		if !first {
			w.paths[p.ID] = true
			w.changed["peers"], w.changed["status"] = true, true
		}
	}
	w.refresh()
}

// count finds new invites and claims. What a controller does not tell is
// unknown, and changes nothing. The first ledger is news too, since the page may have
// fetched its own before it.
func (w *watcher) count(ledger *warrenv1.LedgerResponse) {
	if ledger == nil || ledger == w.counted {
		return
	}
	before := w.ledger
	w.counted = ledger
	for i, m := range []proto.Message{
		&warrenv1.LedgerResponse{Invites: ledger.GetInvites()}, &warrenv1.LedgerResponse{Claims: ledger.GetClaims(), Withdrawn: ledger.GetWithdrawn()},
	} {
		text, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
		if err != nil {
			return
		}
		w.ledger[i] = sha256.Sum256(text)
	}
	w.refresh()
	if w.ledger[0] != before[0] {
		w.changed["invites"] = true
	}
	if w.ledger[1] != before[1] {
		w.changed["pending"], w.changed["invites"] = true, true // what was used
	}
}

// sessions names the live sessions in a few bytes.
func (w *watcher) sessions() [sha256.Size]byte {
	if w.opener == nil {
		return [sha256.Size]byte{}
	}
	text, _ := proto.MarshalOptions{Deterministic: true}.Marshal(&warrenv1.ListSessionsResponse{Sessions: w.opener.Live()})
	return sha256.Sum256(text)
}

// take gives what is to be told, and forgets it; nil where there is nothing.
func (w *watcher) take() *warrenv1.WatchResponse {
	if len(w.changed) == 0 {
		return nil
	}
	out := &warrenv1.WatchResponse{Gone: w.gone}
	for _, t := range topics() {
		if w.changed[t] {
			out.Changed = append(out.Changed, t)
		}
	}
	for id := range w.rows {
		out.Devices = append(out.Devices, w.devices[id])
	}
	for id := range w.paths {
		out.Peers = append(out.Peers, w.peers[id])
	}
	w.gone = nil
	clear(w.changed)
	clear(w.rows)
	clear(w.paths)
	return out
}

// deviceNow is a machine's record with what this node knows of it beyond that.
func (m *Member) deviceNow(log trust.Shown, d trust.Device, seen presence.Sight) *warrenv1.Device {
	out := directory.Describe(log, d, seen)
	out.MayBeOff = m.mayBeOff(d, seen.Heard(d.ID))
	out.Server = out.Asleep && !out.MayBeOff
	out.Os, out.Path = m.SharedReads.system(d.ID), m.pathTo(d)
	return out
}

// pathTo is how a machine was reached when it was asked last; nil where that
// is unknown.
func (m *Member) pathTo(d trust.Device) *warrenv1.Path {
	if p, ok := m.Peers.Last(d.ID); ok && !d.Revoked {
		return p.Wire()
	}
	return nil
}
