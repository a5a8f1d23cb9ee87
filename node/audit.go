package node

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/audit"
	"warren/consensus/auditqueue"
	"warren/internal/disk"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/api"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/fault"
)

const (
	// vouchEvery and vouchPause: a controller vouches each minute, and after
	// changes no sooner than that.
	vouchEvery = time.Minute
	vouchPause = 2 * time.Second
	// compareAgain is how long an open question waits; one that stays open for
	// longer than doubtAfter is a warning.
	compareAgain = 15 * time.Second
	doubtAfter   = 2 * time.Minute
	// rememberEvery is how often what is no news reaches the disk.
	rememberEvery = 10 * time.Minute
	// resumedFor is how long people are reminded that a controller was restored.
	resumedFor = 30 * 24 * time.Hour
	// askFor bounds one question to one controller.
	askFor = 10 * time.Second
)

// auditor is this machine's part in the audit log: it notes its own sessions,
// and is a witness of what controllers vouch for.
type auditor struct {
	member  *member
	witness *audit.Witness
	queue   *auditqueue.Queue
	rates   *api.Rates

	mu    sync.Mutex
	lies  map[identity.NodeID]string    // controllers that showed something else than they should
	doubt map[identity.NodeID]time.Time // whose checkpoints cannot be compared, since when
	// gapFrom is the time of the last checkpoint that was too old to compare, which was found at gapFound.
	gapFrom, gapFound time.Time

	storing sync.Mutex // guards what follows, and is held over the disk write
	kept    string     // the line that is on disk
	stored  time.Time
}

func (m *member) openAuditor() *auditor {
	a := &auditor{member: m, rates: api.NewRates(), lies: map[identity.NodeID]string{}, doubt: map[identity.NodeID]time.Time{}}
	a.witness = audit.NewWitness(m.mesh, func(id identity.NodeID) bool {
		log := m.view.Now().Log
		return log != nil && log.IsController(id)
	})
	a.witness.Now = time.Now
	data, err := m.files.Checkpoints()
	if err == nil && len(data) > 0 {
		err = a.witness.Unmarshal(data)
	}
	if err != nil {
		m.log.Error("what this machine remembered of the audit log is lost", "part", "audit", "err", err)
	}
	a.queue = auditqueue.Open(auditqueue.Config{Key: m.key, Mesh: m.mesh, Storage: m.files.AuditQueue(), Log: m.log.With("part", "audit")})
	return a
}

// run does its part until ctx ends. Nothing of it ends the node: without an
// audit log machines still have to be reached.
func (a *auditor) run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		a.queue.Run(ctx)
		return nil
	})
	g.Go(func() error {
		a.deliver(ctx)
		return nil
	})
	g.Go(func() error {
		a.compare(ctx)
		return nil
	})
	return g.Wait()
}

// api is what handlers use of it.
func (a *auditor) api() api.Audit {
	return api.Audit{Witness: a.witness, Ways: a.ways, Settle: a.settle}
}

// close writes what was noted while all else ended.
func (a *auditor) close() error {
	err := a.queue.Save()
	if disk.Unwritable(err) {
		a.member.log.Error("newest notes of sessions are lost", "part", "audit", "err", err)
		return nil
	}
	return err
}

// service answers members, where this machine is a controller.
func (a *auditor) service(caller func(context.Context) (identity.NodeID, error)) api.WitnessService {
	return api.WitnessService{
		View: a.member.view, Replica: a.member.replica.Load(), Witness: a.witness, Key: a.member.key, Caller: caller, Rates: a.rates,
		Problems: a.member.problems,
	}
}

// ways are the controllers to ask: this machine itself where it is one.
func (a *auditor) ways() []api.Way {
	var out []api.Way
	if a.member.isController() {
		self := a.member.key.ID()
		out = append(out, api.Way{
			Node: self, Close: func() {},
			WitnessServiceClient: a.service(func(context.Context) (identity.NodeID, error) { return self, nil }),
		})
	}
	for _, c := range a.member.knownControllers() {
		if a.member.now().Pool != nil { // thousands of handshakes would follow each checkpoint
			to := &http.Client{Transport: a.member.links.To(c.Node)}
			out = append(out, api.Way{Node: c.Node, Close: func() {}, WitnessServiceClient: controller.Client(to, warrenv1connect.NewWitnessServiceClient)})
			continue
		}
		w := client.NewWitness(a.member.proxy, a.member.key, c.Node, c.Addresses)
		out = append(out, api.Way{Node: c.Node, WitnessServiceClient: w, Close: w.Close})
	}
	return out
}

// deliver hands notes to a controller, oldest first, until ctx ends.
func (a *auditor) deliver(ctx context.Context) {
	backoff := retry.Backoff{First: 500 * time.Millisecond, Max: 15 * time.Second}
	for {
		watch := a.queue.Watch()
		if notes := a.queue.Waiting(); len(notes) > 0 {
			if a.hand(ctx, notes) {
				backoff.Reset()
				continue
			}
			if !backoff.Wait(ctx) {
				return
			}
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-watch:
		}
	}
}

// hand gives notes to the first controller that shows that its log has them.
func (a *auditor) hand(ctx context.Context, notes []*warrenv1.Statement) bool {
	for _, w := range a.ways() {
		if ctx.Err() != nil {
			return false
		}
		ask, cancel := context.WithTimeout(ctx, askFor)
		res, err := w.Note(ask, &warrenv1.NoteRequest{Notes: notes})
		cancel()
		w.Close()
		switch {
		case err != nil && fault.KindOf(err) == fault.Unavailable:
			continue
		case err != nil:
			a.member.log.Warn("notes of sessions were refused", "part", "audit", "node", w.Node.Short(), "err", err)
			continue
		case res.GetChain() != nil:
			a.queue.Anew(res.GetChain().GetChain())
			return true
		}
		done, err := a.shown(w.Node, notes, res)
		if done != nil {
			a.queue.Done(*done)
		}
		if err != nil {
			a.suspect(w.Node, "it took notes of sessions and did not show them in its log: "+err.Error())
			continue
		}
		return true
	}
	return false
}

// shown checks that a controller's signed log has the notes, and gives the
// last one it has.
func (a *auditor) shown(node identity.NodeID, notes []*warrenv1.Statement, res *warrenv1.NoteResponse) (done *audit.Note, err error) {
	c, err := audit.OpenCheckpoint(res.GetCheckpoint(), a.member.mesh)
	if err != nil || c.Node != node || len(res.GetNoted()) != len(notes) {
		return nil, fmt.Errorf("%d records under no checkpoint of its own: %w", len(res.GetNoted()), errors.Join(err))
	}
	_, _ = a.hear(c.Statement) // what contradicts is told there
	for i, s := range notes {
		n, err := audit.OpenNote(s, a.member.mesh)
		if err != nil {
			return done, err
		}
		r, err := audit.Decode(res.GetNoted()[i].GetRecord())
		if err != nil {
			return done, err
		}
		if !proto.Equal(r.GetNote(), s) || !bytes.Equal(r.GetStatement(), n.Hash[:]) {
			return done, fmt.Errorf("record %d carries another note", r.GetSequence())
		}
		if err := audit.CheckInclusion(res.GetNoted()[i].GetRecord(), r.GetSequence(), res.GetNoted()[i].GetProof(), c.Size, c.Root); err != nil {
			return done, err
		}
		done = &n
	}
	return done, nil
}

// suspect keeps why a controller is not believed.
func (a *auditor) suspect(node identity.NodeID, why string) {
	a.mu.Lock()
	_, known := a.lies[node]
	a.lies[node] = why
	a.mu.Unlock()
	if !known {
		a.member.log.Error("controller is not to be believed", "part", "audit", "node", node.Short(), "err", why)
	}
}

// hear takes in a checkpoint. One that contradicts others comes again and again.
func (a *auditor) hear(s *warrenv1.Statement) (news bool, err error) {
	known := len(a.witness.Contradictions())
	news, err = a.witness.Hear(s)
	if errors.Is(err, audit.ErrContradiction) && len(a.witness.Contradictions()) > known {
		a.member.log.Error("controllers vouch for two histories of the audit log", "part", "audit", "err", err)
	}
	return news, err
}

// resume takes in that a controller resumed an older log, where an admin says so.
func (a *auditor) resume(s *warrenv1.Statement) error {
	log := a.member.view.Now().Log
	if log == nil {
		return nil // this machine has nothing to compare
	}
	news, err := a.witness.Resume(s, func(key ed25519.PublicKey) bool {
		t, ok := log.Technician(key)
		return ok && t.Admin && !t.Revoked || key.Equal(log.RecoveryKey())
	})
	if news {
		a.remember(true)
		if !a.member.isController() {
			a.member.view.ForgetRevision()
		}
	}
	return err
}

// resumed is the word of those who let controllers go on from an older log.
func (a *auditor) resumed() (out []*warrenv1.Statement) {
	for _, r := range a.witness.Resumed() {
		out = append(out, r.Statement)
	}
	return out
}

// lastResumed is when any controller last resumed an older log, in Unix milliseconds.
func (a *auditor) lastResumed() (last int64) {
	for _, r := range a.witness.Resumed() {
		last = max(last, r.Time.UnixMilli())
	}
	return last
}

// resumedAt is when a controller resumed an older log, if it did.
func (a *auditor) resumedAt(controller identity.NodeID) (time.Time, bool) {
	for _, r := range a.witness.Resumed() {
		if r.Node == controller {
			return r.Time, true
		}
	}
	return time.Time{}, false
}

// vouch signs for this controller's log each minute and after changes.
func (a *auditor) vouch(ctx context.Context, r *replica) {
	// A replica that has just started reads its log anew: until it holds all
	// that was ordered, it would vouch for less than it did before.
	for r.cluster.Current(ctx) != nil {
		if !retry.Pause(ctx, vouchPause) {
			return
		}
	}
	var size uint64
	for due := time.Now(); a.member.isController(); {
		watch := r.State().Watch()
		log := r.State().Snapshot().Audit()
		if now := time.Now(); log.Size() != size || !now.Before(due) {
			signed, err := a.witness.Vouch(log, a.member.key, now)
			switch {
			case err != nil:
				a.suspect(a.member.key.ID(), err.Error())
			case signed:
				a.remember(true) // or a clock set back would make it contradict itself
				c, _ := a.witness.Of(a.member.key.ID())
				a.member.gossip.Say(c.Statement)
			}
			size, due = log.Size(), now.Add(vouchEvery)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(due)):
		case <-watch:
			if !retry.Pause(ctx, vouchPause) {
				return
			}
		}
	}
}

// compareWithin is the time over which the members' questions for proofs are
// spread. Each costs a controller a handshake, and every change brings one from
// every member.
func compareWithin(members int) time.Duration {
	return min(max(time.Duration(members)*200*time.Millisecond, 2*time.Second), time.Minute)
}

// members counts the machines that ask about a new checkpoint at the same time. In a large mesh
// that is none, since the controllers tell them of it one after the other.
func (a *auditor) members() (n int) {
	if log := a.member.view.Now().Log; log != nil && a.member.now().Pool == nil {
		for range log.Devices() {
			n++
		}
	}
	return n
}

// compare asks for the proofs that are due, and keeps what this machine
// remembers on disk.
func (a *auditor) compare(ctx context.Context) {
	for {
		watch := a.witness.Watch()
		a.remember(false)
		wait := time.Duration(-1)
		if len(a.witness.Due()) > 0 {
			if !retry.Pause(ctx, rand.N(compareWithin(a.members()))) {
				return
			}
			if a.settle(ctx) {
				continue
			}
			wait = compareAgain
		}
		var again <-chan time.Time
		if wait >= 0 {
			again = time.After(retry.Jitter(wait))
		}
		select {
		case <-ctx.Done():
			return
		case <-watch:
		case <-again:
		}
	}
}

// remember stores what the witness knows: at once where it was compared, and
// now and then that a controller vouched for the same once more.
func (a *auditor) remember(now bool) {
	a.storing.Lock()
	defer a.storing.Unlock()
	kept := fmt.Sprint(len(a.witness.Contradictions()))
	for _, c := range a.witness.Line() {
		kept += fmt.Sprint(" ", c.Size)
	}
	if !now && kept == a.kept && time.Since(a.stored) < rememberEvery {
		return
	}
	a.kept = kept
	a.stored = time.Now()
	data, err := a.witness.Marshal()
	if err == nil {
		err = a.member.files.SaveCheckpoints(data)
	}
	if err != nil {
		a.member.log.Error("checkpoints of the audit log were not stored", "part", "audit", "err", err)
	}
}

// settle asks for every proof that is due, and reports whether none is left.
func (a *auditor) settle(ctx context.Context) bool {
	open := map[identity.NodeID]bool{}
	for _, q := range a.witness.Due() {
		if !a.ask(ctx, q) {
			open[q.Told.Node] = true
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for id := range a.doubt {
		if !open[id] {
			delete(a.doubt, id)
		}
	}
	for id := range open {
		if _, since := a.doubt[id]; !since {
			a.doubt[id] = time.Now()
		}
	}
	return len(open) == 0
}

// ask puts one question: to the controller in question first, for its proof
// decides either way.
func (a *auditor) ask(ctx context.Context, q audit.Question) bool {
	from, to := q.Sizes()
	ways := a.ways()
	for i, w := range ways {
		if w.Node == q.Told.Node {
			ways[0], ways[i] = ways[i], ways[0]
		}
	}
	var settled, dropped bool
	for _, w := range ways {
		if !settled && ctx.Err() == nil {
			one, cancel := context.WithTimeout(ctx, askFor/2)
			res, err := w.Consistency(one, &warrenv1.ConsistencyRequest{From: from, To: to})
			cancel()
			if err == nil {
				err = a.witness.Settle(q, res.GetProof(), w.Node)
				if errors.Is(err, audit.ErrContradiction) {
					a.member.log.Error("controller vouches for two histories of the audit log", "part", "audit", "node", q.Told.Node.Short(), "err", err)
					a.member.gossip.Say(q.Held.Statement)
					a.member.gossip.Say(q.Told.Statement)
				}
				settled = err == nil || errors.Is(err, audit.ErrContradiction)
			} else if fault.Of(err).Reason == api.HashesDropped {
				dropped = true
			}
		}
		w.Close()
	}
	return settled || dropped && a.waive(q)
}

// waive does without a proof that no controller can give any more, and remembers the gap for the status.
func (a *auditor) waive(q audit.Question) bool {
	if !a.witness.Waive(q, time.Now()) {
		return false
	}
	if line := a.witness.Line(); len(line) > 0 && line[len(line)-1].Size == q.Told.Size { // not the last word of a former controller
		a.mu.Lock()
		defer a.mu.Unlock()
		a.gapFrom = q.Held.Time
		a.gapFound = time.Now()
	}
	return true
}
