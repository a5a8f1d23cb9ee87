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
	// A controller signs a checkpoint every checkpointInterval, and checkpointDelay after a change.
	checkpointInterval = time.Minute
	checkpointDelay    = 2 * time.Second
	// proofRetryInterval is how soon a missing consistency proof is requested again. A proof that
	// is missing for longer than unverifiedWarnAfter causes a warning.
	proofRetryInterval  = 15 * time.Second
	unverifiedWarnAfter = 2 * time.Minute
	// witnessSaveInterval is how often checkpoints that add nothing new are saved to disk.
	witnessSaveInterval = 10 * time.Minute
	// auditNoticeDuration is how long the status mentions a restored controller or a gap in the
	// log.
	auditNoticeDuration = 30 * 24 * time.Hour
	// auditRequestTimeout limits one request to one controller.
	auditRequestTimeout = 10 * time.Second
)

// auditor does this machine's work for the audit log, a Merkle log that the controllers keep. It
// has two jobs:
//   - It delivers notes, which are signed records of this machine's sessions, and checks that the
//     log includes them.
//   - It is a witness. Controllers sign checkpoints (the log's size and root hash), and must prove
//     that each extends the earlier ones. Two that cannot both be true are a contradiction.
//
// The log may go back only if an admin signs that a controller has resumed from a backup.
type auditor struct {
	member  *member
	witness *audit.Witness    // stores and compares the checkpoints
	queue   *auditqueue.Queue // notes that are not in the log yet
	rates   *api.Rates        // limits members' requests, on a controller

	mu              sync.Mutex
	distrusted      map[identity.NodeID]string    // why each of these controllers is distrusted
	unverifiedSince map[identity.NodeID]time.Time // controllers whose checkpoints lack a proof
	gapFrom         time.Time                     // of the last checkpoint that was too old to verify
	gapFound        time.Time                     // when that was noticed

	saveMu       sync.Mutex // guards the fields below, and is held during the disk write
	savedSummary string     // summarises the witness state that is on disk
	savedAt      time.Time
}

func (m *member) openAuditor() *auditor {
	a := &auditor{member: m, rates: api.NewRates(), distrusted: map[identity.NodeID]string{}, unverifiedSince: map[identity.NodeID]time.Time{}}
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

// run delivers notes and verifies checkpoints until ctx ends. No failure here ends the node,
// because machines must stay reachable even without an audit log.
func (a *auditor) run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		a.queue.Run(ctx)
		return nil
	})
	g.Go(func() error {
		a.deliverNotes(ctx)
		return nil
	})
	g.Go(func() error {
		a.verifyCheckpoints(ctx)
		return nil
	})
	return g.Wait()
}

// forAPI returns the parts of the auditor that API handlers use.
func (a *auditor) forAPI() api.Audit {
	return api.Audit{Witness: a.witness, Ways: a.witnessClients, Settle: a.fetchDueProofs}
}

// close saves the notes that were added during shutdown.
func (a *auditor) close() error {
	err := a.queue.Save()
	if disk.Unwritable(err) {
		a.member.log.Error("newest notes of sessions are lost", "part", "audit", "err", err)
		return nil
	}
	return err
}

// witnessService returns the audit service that this machine offers if it is a controller.
func (a *auditor) witnessService(caller func(context.Context) (identity.NodeID, error)) api.WitnessService {
	return api.WitnessService{
		View: a.member.view, Replica: a.member.replica.Load(), Witness: a.witness, Key: a.member.key, Caller: caller, Rates: a.rates,
		Problems: a.member.listProblems,
	}
}

// witnessClients returns a client (api.Way) for each controller's audit service, starting with this
// machine if it is a controller.
func (a *auditor) witnessClients() []api.Way {
	var out []api.Way
	if a.member.isController() {
		self := a.member.key.ID()
		out = append(out, api.Way{
			Node: self, Close: func() {},
			WitnessServiceClient: a.witnessService(func(context.Context) (identity.NodeID, error) { return self, nil }),
		})
	}

	for _, c := range a.member.knownControllers() {
		// A large mesh reuses connections, or each checkpoint would cost thousands of handshakes.
		if a.member.isLargeMesh() {
			to := &http.Client{Transport: a.member.links.To(c.Node)}
			out = append(out, api.Way{Node: c.Node, Close: func() {}, WitnessServiceClient: controller.Client(to, warrenv1connect.NewWitnessServiceClient)})
			continue
		}
		w := client.NewWitness(a.member.proxy, a.member.key, c.Node, c.Addresses)
		out = append(out, api.Way{Node: c.Node, WitnessServiceClient: w, Close: w.Close})
	}
	return out
}

// deliverNotes sends the queued notes to a controller, oldest first, until ctx ends.
func (a *auditor) deliverNotes(ctx context.Context) {
	backoff := retry.Backoff{First: 500 * time.Millisecond, Max: 15 * time.Second}
	for {
		watch := a.queue.Watch()
		if notes := a.queue.Waiting(); len(notes) > 0 {
			if a.sendNotes(ctx, notes) {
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

// sendNotes tries the controllers in turn until one proves that its log includes the notes. It
// reports whether the queue made progress.
func (a *auditor) sendNotes(ctx context.Context, notes []*warrenv1.Statement) bool {
	for _, w := range a.witnessClients() {
		if ctx.Err() != nil {
			return false
		}

		callCtx, cancel := context.WithTimeout(ctx, auditRequestTimeout)
		res, err := w.Note(callCtx, &warrenv1.NoteRequest{Notes: notes})
		cancel()
		w.Close()
		switch {
		case err != nil && fault.KindOf(err) == fault.Unavailable:
			continue
		case err != nil:
			a.member.log.Warn("notes of sessions were refused", "part", "audit", "node", w.Node.Short(), "err", err)
			continue
		case res.GetChain() != nil:
			// The log has notes of this machine that the queue does not know of, so the queued
			// notes move to a new hash chain and are sent again.
			a.queue.Anew(res.GetChain().GetChain())
			return true
		}

		lastIncluded, err := a.verifyInclusion(w.Node, notes, res)
		if lastIncluded != nil {
			a.queue.Done(*lastIncluded)
		}
		if err != nil {
			a.distrustController(w.Node, "it took notes of sessions and did not show them in its log: "+err.Error())
			continue
		}
		return true
	}
	return false
}

// verifyInclusion checks that a controller's signed log includes the notes. It returns the last
// note that it could verify, even with an error.
func (a *auditor) verifyInclusion(node identity.NodeID, notes []*warrenv1.Statement, res *warrenv1.NoteResponse) (lastIncluded *audit.Note, err error) {
	c, err := audit.OpenCheckpoint(res.GetCheckpoint(), a.member.mesh)
	if err != nil || c.Node != node || len(res.GetNoted()) != len(notes) {
		return nil, fmt.Errorf("%d records under no checkpoint of its own: %w", len(res.GetNoted()), errors.Join(err))
	}
	_, _ = a.addCheckpoint(c.Statement) // addCheckpoint logs a contradiction

	for i, s := range notes {
		n, err := audit.OpenNote(s, a.member.mesh)
		if err != nil {
			return lastIncluded, err
		}
		r, err := audit.Decode(res.GetNoted()[i].GetRecord())
		if err != nil {
			return lastIncluded, err
		}

		if !proto.Equal(r.GetNote(), s) || !bytes.Equal(r.GetStatement(), n.Hash[:]) {
			return lastIncluded, fmt.Errorf("record %d carries another note", r.GetSequence())
		}
		if err := audit.CheckInclusion(res.GetNoted()[i].GetRecord(), r.GetSequence(), res.GetNoted()[i].GetProof(), c.Size, c.Root); err != nil {
			return lastIncluded, err
		}
		lastIncluded = &n
	}
	return lastIncluded, nil
}

// distrustController records why a controller is not to be trusted, and logs the first reason.
func (a *auditor) distrustController(node identity.NodeID, reason string) {
	a.mu.Lock()
	_, known := a.distrusted[node]
	a.distrusted[node] = reason
	a.mu.Unlock()

	if !known {
		a.member.log.Error("controller is not to be believed", "part", "audit", "node", node.Short(), "err", reason)
	}
}

// addCheckpoint passes a checkpoint to the witness. It logs each contradiction only once, because a
// contradicting checkpoint arrives again and again.
func (a *auditor) addCheckpoint(s *warrenv1.Statement) (isNew bool, err error) {
	known := len(a.witness.Contradictions())
	isNew, err = a.witness.Hear(s)
	if errors.Is(err, audit.ErrContradiction) && len(a.witness.Contradictions()) > known {
		a.member.log.Error("controllers vouch for two histories of the audit log", "part", "audit", "err", err)
	}
	return isNew, err
}

// acceptRestore accepts the statement that a controller has resumed from an older log, if an admin
// or the recovery key has signed it.
func (a *auditor) acceptRestore(s *warrenv1.Statement, details []*warrenv1.Statement) error {
	log := a.member.view.Now().Log
	if log == nil {
		return nil // this machine has nothing to compare
	}

	isNew, err := a.witness.Resume(s, func(key ed25519.PublicKey) bool {
		t, ok := log.Technician(key)
		isAdmin := ok && t.Admin && !t.Revoked
		return isAdmin || key.Equal(log.RecoveryKey())
	}, details...)
	if isNew {
		a.saveWitness(saveAlways)
		if !a.member.isController() {
			a.member.view.ForgetRevision() // the restored controller counts from a lower revision
		}
	}
	return err
}

// lastRestore returns the newest resumption of any controller, or the zero value.
func (a *auditor) lastRestore() (last audit.Resumption) {
	if all := a.witness.Resumed(); len(all) > 0 {
		last = all[len(all)-1]
	}
	return last
}

// resumptionOf returns the statement that a controller has resumed from an older log, if it has.
func (a *auditor) resumptionOf(controller identity.NodeID) (audit.Resumption, bool) {
	for _, r := range a.witness.Resumed() {
		if r.Node == controller {
			return r, true
		}
	}
	return audit.Resumption{}, false
}

// signCheckpoints signs a checkpoint of this controller's audit log each minute and after changes.
func (a *auditor) signCheckpoints(ctx context.Context, r *replica) {
	// A replica that has just started replays its log. Until it has applied all committed entries,
	// it would sign a shorter log than it did before.
	for r.cluster.Current(ctx) != nil {
		if !retry.Pause(ctx, checkpointDelay) {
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
				a.distrustController(a.member.key.ID(), err.Error())
			case signed:
				a.saveWitness(saveAlways) // or a clock set back would make it contradict itself
				c, _ := a.witness.Of(a.member.key.ID())
				a.member.gossip.Say(c.Statement)
			}
			size = log.Size()
			due = now.Add(checkpointInterval)
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(due)):
		case <-watch:
			if !retry.Pause(ctx, checkpointDelay) {
				return
			}
		}
	}
}

// proofRequestSpread returns the period over which the members spread their requests for proofs.
// Each request costs a controller a handshake, and every change causes one from every member.
func proofRequestSpread(members int) time.Duration {
	return min(max(time.Duration(members)*200*time.Millisecond, 2*time.Second), time.Minute)
}

// countRequesters counts the machines that request a proof for a new checkpoint at the same time.
// In a large mesh it returns 0, because the controllers send the checkpoint to one machine after
// another.
func (a *auditor) countRequesters() (n int) {
	if log := a.member.view.Now().Log; log != nil && !a.member.isLargeMesh() {
		for range log.Devices() {
			n++
		}
	}
	return n
}

// verifyCheckpoints requests consistency proofs as they become due, and saves the witness's state,
// until ctx ends.
func (a *auditor) verifyCheckpoints(ctx context.Context) {
	for {
		watch := a.witness.Watch()
		a.saveWitness(saveIfDue)

		wait := time.Duration(-1) // negative: nothing to retry
		if len(a.witness.Due()) > 0 {
			if !retry.Pause(ctx, rand.N(proofRequestSpread(a.countRequesters()))) {
				return
			}
			if a.fetchDueProofs(ctx) {
				continue
			}
			wait = proofRetryInterval
		}

		var retryTimer <-chan time.Time
		if wait >= 0 {
			retryTimer = time.After(retry.Jitter(wait))
		}
		select {
		case <-ctx.Done():
			return
		case <-watch:
		case <-retryTimer:
		}
	}
}

// Values for the argument of saveWitness.
const saveAlways, saveIfDue = true, false

// saveWitness writes the witness's state to disk. It does so at once if force is set or the
// verified checkpoints or contradictions have changed, and otherwise at most every
// witnessSaveInterval.
func (a *auditor) saveWitness(force bool) {
	a.saveMu.Lock()
	defer a.saveMu.Unlock()

	summary := fmt.Sprint(len(a.witness.Contradictions()))
	verified := a.witness.Line()
	for _, c := range verified {
		summary += fmt.Sprint(" ", c.Size)
	}
	if !force && summary == a.savedSummary && time.Since(a.savedAt) < witnessSaveInterval {
		return
	}

	a.savedSummary = summary
	a.savedAt = time.Now()
	data, err := a.witness.Marshal()
	if err == nil {
		err = a.member.files.SaveCheckpoints(data)
	}
	if err != nil {
		a.member.log.Error("checkpoints of the audit log were not stored", "part", "audit", "err", err)
	}
}

// fetchDueProofs requests every proof that is due, and reports whether none is still missing.
func (a *auditor) fetchDueProofs(ctx context.Context) bool {
	unverified := map[identity.NodeID]bool{}
	for _, q := range a.witness.Due() {
		if !a.fetchProof(ctx, q) {
			signer := q.Told.Node // of the checkpoint that lacks its proof
			unverified[signer] = true
		}
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	for id := range a.unverifiedSince {
		if !unverified[id] {
			delete(a.unverifiedSince, id)
		}
	}
	for id := range unverified {
		if _, known := a.unverifiedSince[id]; !known {
			a.unverifiedSince[id] = time.Now()
		}
	}
	return len(unverified) == 0
}

// fetchProof requests a proof that a new checkpoint (q.Told) is consistent with a verified one
// (q.Held), and reports whether q is resolved. It asks the new checkpoint's signer first, because
// that controller's proof is conclusive whether it is valid or not.
func (a *auditor) fetchProof(ctx context.Context, q audit.Question) bool {
	from, to := q.Sizes()
	clients := a.witnessClients()
	for i, w := range clients {
		if w.Node == q.Told.Node {
			clients[0], clients[i] = clients[i], clients[0]
		}
	}

	// The loop continues after a conclusive response, in order to close every client.
	var settled, hashesDropped bool
	for _, w := range clients {
		if !settled && ctx.Err() == nil {
			callCtx, cancel := context.WithTimeout(ctx, auditRequestTimeout/2)
			res, err := w.Consistency(callCtx, &warrenv1.ConsistencyRequest{From: from, To: to})
			cancel()
			if err == nil {
				err = a.witness.Settle(q, res.GetProof(), w.Node)
				if errors.Is(err, audit.ErrContradiction) {
					a.member.log.Error("controller vouches for two histories of the audit log", "part", "audit", "node", q.Told.Node.Short(), "err", err)
					// Spread both checkpoints, so that other machines see the evidence.
					a.member.gossip.Say(q.Held.Statement)
					a.member.gossip.Say(q.Told.Statement)
				}
				settled = err == nil || errors.Is(err, audit.ErrContradiction)
			} else if fault.Of(err).Reason == api.HashesDropped {
				hashesDropped = true
			}
		}
		w.Close()
	}

	return settled || (hashesDropped && a.waiveProof(q))
}

// waiveProof gives up on a proof that no controller can supply any more, and records the gap for
// the status.
func (a *auditor) waiveProof(q audit.Question) bool {
	if !a.witness.Waive(q, time.Now()) {
		return false
	}

	if verified := a.witness.Line(); len(verified) > 0 && verified[len(verified)-1].Size == q.Told.Size { // excludes a former controller's last checkpoint
		a.mu.Lock()
		defer a.mu.Unlock()
		a.gapFrom = q.Held.Time
		a.gapFound = time.Now()
	}
	return true
}
