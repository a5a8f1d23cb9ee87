package view

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh"
	"warren/mesh/identity"
)

// Every machine keeps a copy of the mesh's trust log, which has three kinds of signed statements.
// Entries form a hash chain, and admit members or name the policy by its hash. Changes form a
// second chain, and edit the records of members and sites. Revocations belong to neither chain at
// first. A View is the message that carries all three, from a controller, a peer or the disk.

// MaxSize limits the size of an encoded View from the network or from disk, in bytes.
const MaxSize = 64 << 20

// ErrFork means that a received trust log diverges from the local one, which stays in force.
var ErrFork = errors.New("trust log forks from the one this machine holds")

// ErrGap means that entries between the local log and the received entries are missing. The caller
// should request them.
var ErrGap = errors.New("part of the trust log is missing")

// Now is an immutable snapshot of this machine's copy of the mesh's state.
type Now struct {
	Revision   uint64     // how far the controllers' replicated state had come
	Log        *trust.Log // nil until the first View has arrived
	Policy     *policy.Policy
	PolicyText []byte
	PolicyErr  error // why Policy is nil although the log names a policy
	// replacedPolicy is the text that the log names, while a newer one from before a restore is in
	// force instead.
	replacedPolicy []byte
	// Fork is set once a controller has sent a history that diverges from the local one.
	Fork error
	// Astray is why the last received changes of members' records were rejected: their signer has
	// been revoked since, or they belong to another history. The log itself continues without them.
	Astray error
	// Controller sent the newest View.
	Controller identity.NodeID
	// Leader is the Raft leader that Controller named.
	Leader identity.NodeID
	// Voters are the voting controllers that it named. The slice must not be modified.
	Voters []identity.NodeID
}

// Standing is the Raft cluster's status as a controller's own replica sees it.
type Standing struct {
	Self   identity.NodeID
	Leader identity.NodeID // zero if no leader is known
	Voters []identity.NodeID
}

// OnlyRevised reports whether the revision has changed since before, while the log, the policy and
// the cluster have not. Every audit record, document and job has that effect.
func (n Now) OnlyRevised(before Now) bool {
	sameRecords := n.Log == before.Log && n.Policy == before.Policy
	return n.Revision != before.Revision && sameRecords && n.sameCluster(before)
}

func (n Now) sameCluster(other Now) bool {
	return n.Leader == other.Leader && slices.Equal(n.Voters, other.Voters)
}

// PolicyHash returns the SHA-256 of the log's policy text, so that peers can compare it with theirs.
func (n Now) PolicyHash() [32]byte { return sha256.Sum256(n.loggedPolicy()) }

// loggedPolicy returns the policy text that goes with the log, which is the one to pass on.
func (n Now) loggedPolicy() []byte {
	if n.replacedPolicy != nil {
		return n.replacedPolicy
	}
	return n.PolicyText
}

// Cache is this machine's verified copy of the mesh's trust log and policy. Updates arrive as View
// messages, and are stored on disk. It is safe for concurrent use.
type Cache struct {
	self    identity.NodeID
	mesh    identity.MeshID
	storage Storage
	facts   *mesh.Directory                   // the members' signed keys and endpoints
	wanted  atomic.Pointer[[]identity.NodeID] // the machines whose facts are cached
	formats formatTable                       // the schema version that each member reads
	reports keptReports                       // revocations that only other members have
	visible visibilityCache                   // which customers each viewer may see
	shown   shownCache                        // the log without the hidden customers

	saveRequests chan struct{} // has an element while a save is pending
	running      atomic.Bool   // Run is receiving from saveRequests

	mergeMu sync.Mutex  // serialises changes and saves; held during disk writes
	packed  *packedLog  // the start of current.Log, in files of its own; nil while the log is short
	onDisk  *packedLog  // the packed log that the stored View refers to
	partial *partialLog // a long log whose parts are still arriving

	mu      sync.Mutex
	current Now
	stored  uint64 // revision that is on disk
	changed chan struct{}
}

// Open loads the stored View of a mesh and verifies it again. For the packed part of a long log,
// checksums replace that verification.
func Open(meshID identity.MeshID, storage Storage) (*Cache, error) {
	return OpenFor(identity.NodeID{}, meshID, storage)
}

// OpenFor loads the stored View for the running node of the machine self. On a controller or a
// technician's machine, the records of all machines stay in memory.
func OpenFor(self identity.NodeID, meshID identity.MeshID, storage Storage) (*Cache, error) {
	c := &Cache{self: self, mesh: meshID, storage: storage, changed: make(chan struct{}), saveRequests: make(chan struct{}, 1)}
	c.facts = mesh.NewDirectory(meshID, c.keepsFacts)
	if err := c.loadStored(); err != nil {
		return nil, err
	}
	return c, nil
}

// Decode parses a View of at most MaxSize bytes.
func Decode(data []byte) (*warrenv1.View, error) {
	if len(data) > MaxSize {
		return nil, fmt.Errorf("view of %d bytes is over %d", len(data), MaxSize)
	}

	v := &warrenv1.View{}
	if err := proto.Unmarshal(data, v); err != nil {
		return nil, fmt.Errorf("decode view: %w", err)
	}
	return v, nil
}

// isMemberNode reports whether id is a current member, other than a stock WireGuard client.
func (c *Cache) isMemberNode(id identity.NodeID) bool {
	log := c.Now().Log
	if log == nil {
		return false
	}
	d, ok := log.Device(id)
	return ok && !d.Gone() && d.Client == nil
}

// Now returns the current snapshot.
func (c *Cache) Now() Now {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current
}

// Facts returns the members' signed statements of their keys and endpoints.
func (c *Cache) Facts() *mesh.Directory { return c.facts }

// Watch returns a channel that is closed at the next change of log, policy or revision.
func (c *Cache) Watch() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

// Await waits until a revision has arrived and is stored, or returns ctx's error.
func (c *Cache) Await(ctx context.Context, revision uint64) error {
	for {
		watch := c.Watch()
		if c.storedRevision() >= revision {
			return nil
		}
		select {
		case <-watch:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Merge verifies and applies the updates in v. It stores them before it returns, unless they can
// safely wait for Run. changed is false if at most the revision is new. The entries of a View with
// More set take effect when the last part arrives.
func (c *Cache) Merge(v *warrenv1.View) (changed bool, err error) {
	c.mergeMu.Lock()
	defer c.mergeMu.Unlock()

	if c.partial.resumesWith(v) {
		return !v.GetMore(), c.continueResume(v)
	}

	before := c.Now()
	changed, gapErr, err := c.mergeView(v)
	if err != nil {
		return changed, err
	}
	return changed, errors.Join(c.persistUpdate(before, changed), gapErr)
}

// Revoke applies one revocation from any sender, and stores it before it returns. isNew is false if
// the target is revoked already. It fails if the local log does not authorise the signer.
func (c *Cache) Revoke(s *warrenv1.Statement) (isNew bool, err error) {
	c.mergeMu.Lock()
	defer c.mergeMu.Unlock()

	next := c.Now()
	if next.Log == nil {
		return false, errors.New("revocation: this machine has no trust log yet")
	}
	log, err := next.Log.Revoke(s)
	if err != nil || log == next.Log {
		return false, err
	}

	next.Log = log
	const changed = true
	c.setCurrent(next, changed)
	return true, c.saveLocked()
}

// mergeView applies as much of v as it can. gapErr is ErrGap if only changes of records are
// missing.
func (c *Cache) mergeView(v *warrenv1.View) (changed bool, gapErr, err error) {
	if len(v.GetMesh()) > 0 && string(v.GetMesh()) != string(c.mesh[:]) {
		return false, nil, fmt.Errorf("view of another mesh: %w", identity.ErrStatement)
	}

	before := c.Now()
	next, gapErr, err := c.applyViewInParts(before, v)
	if errors.Is(err, ErrFork) || errors.Is(err, ErrGap) {
		changed, err = c.mergeRevocationsOnly(before, v, err)
		return changed, nil, err
	}
	if err != nil {
		return false, nil, err
	}

	changed = next.Log != before.Log || string(next.PolicyText) != string(before.PolicyText)
	c.setCurrent(next, changed)
	c.mergeMetadata(v)
	return changed, gapErr, nil
}

// mergeMetadata applies the parts of v that are not in the signed history.
func (c *Cache) mergeMetadata(v *warrenv1.View) {
	for _, f := range v.GetFacts() { // an invalid fact is skipped
		_, _ = c.facts.Merge(f)
	}
	c.mergeFormats(v.GetFormats())
	c.NoteKeptElsewhere(v.GetKeptElsewhere())
}

// applyView returns next with the updates of v applied. prior is the log before v arrived. gapErr
// is ErrGap if only changes of records are missing.
func (c *Cache) applyView(next Now, prior *trust.Log, v *warrenv1.View) (_ Now, gapErr, err error) {
	const moreFollows = false
	log, err := extendLog(c.mesh, next.Log, v, moreFollows)
	if err != nil {
		return next, nil, err
	}
	if log != nil && len(v.GetChanges()) > 0 {
		log, next.Astray = applyChanges(log, prior, v)
		if errors.Is(next.Astray, ErrGap) {
			gapErr = next.Astray
			next.Astray = nil
		}
	}

	next.Log = log
	if log != nil {
		applyPolicy(&next, v.GetPolicy())
	}

	next.Revision = max(next.Revision, v.GetRevision())
	copy(next.Controller[:], v.GetController())
	copy(next.Leader[:], v.GetLeader())
	if len(v.GetVoters()) > 0 {
		next.Voters = nil
		for _, id := range v.GetVoters() {
			if len(id) == len(identity.NodeID{}) {
				next.Voters = append(next.Voters, identity.NodeID(id))
			}
		}
	}
	return next, gapErr, nil
}

// mergeRevocationsOnly applies the revocations of a View whose entries do not fit the local log, so
// that a fork or a gap cannot keep a revoked member in the mesh. It returns mismatch as its error.
func (c *Cache) mergeRevocationsOnly(next Now, v *warrenv1.View, mismatch error) (bool, error) {
	if next.Log == nil {
		return false, mismatch
	}
	log, _, err := next.Log.Extend(nil, v.GetRevocations())
	if err != nil {
		return false, errors.Join(mismatch, err)
	}

	changed := log != next.Log
	if errors.Is(mismatch, ErrFork) && len(v.GetController()) > 0 { // a mere peer's View may be garbage, and proves no fork
		next.Fork = mismatch
	}
	next.Log = log
	c.setCurrent(next, changed)
	if changed {
		mismatch = errors.Join(mismatch, c.saveLocked())
	}
	return false, mismatch
}

// Adopt applies the state that this controller's own replica has already verified. A replica that
// has just started replays its log; until it has caught up with the cache, only the cluster's
// status is updated. If the replica has another history, the error is ErrFork.
func (c *Cache) Adopt(log *trust.Log, policyText []byte, revision uint64, cluster Standing) error {
	c.mergeMu.Lock()
	defer c.mergeMu.Unlock()

	next := c.Now()
	before := next
	next.Controller = cluster.Self
	next.Leader = cluster.Leader
	next.Voters = cluster.Voters

	log, err := combineLogs(log, before.Log)
	if err != nil {
		next.Fork = err
		const changed = false
		c.setCurrent(next, changed)
		return err
	}
	if log != nil {
		next.Log = log
		next.Revision = max(revision, next.Revision)
		applyPolicy(&next, policyText)
	}

	changed := next.Log != before.Log || string(next.PolicyText) != string(before.PolicyText)
	c.setCurrent(next, changed)
	return c.persistUpdate(before, changed)
}

// combineLogs returns a replica's log plus the changes and revocations that only cached has.
// Revocations that were signed while there was no leader are committed only gradually. It returns
// nil if log is shorter than cached, and cached if log adds nothing to it.
func combineLogs(log, cached *trust.Log) (*trust.Log, error) {
	if cached == nil || log == cached {
		return log, nil
	}

	older := cached
	newer := log
	if log.Len() < cached.Len() {
		older = log
		newer = cached
	}
	if !newer.Contains(older.Head(), older.Len()-1) {
		return nil, fmt.Errorf("own replica: %w", ErrFork)
	}
	if log.Len() < cached.Len() {
		return nil, nil
	}

	log = withChanges(log, cached)
	if lacking := Beyond(cached, log); len(lacking) > 0 {
		grown, _, err := log.Extend(nil, lacking)
		if err != nil {
			return nil, fmt.Errorf("own replica: %w", err)
		}
		log = grown
	}

	if log.Len() == cached.Len() && log.LastChange() == cached.LastChange() && len(Beyond(log, cached)) == 0 {
		return cached, nil
	}

	// Carry over the revocations that this machine remembers from before a restore.
	return log.Keep(cached.Kept()), nil
}

// Beyond returns the revocations that are in log but not in other.
func Beyond(log, other *trust.Log) []*warrenv1.Statement {
	common := log // the chain up to its head has the same revocations in both
	if other.Len() < log.Len() {
		common = other
	}
	ours := log.RevocationsSince(common)
	theirs := other.RevocationsSince(common)
	if !log.Contains(common.Head(), common.Len()-1) || !other.Contains(common.Head(), common.Len()-1) {
		ours, theirs = log.Revocations(), other.Revocations()
	}

	have := map[[32]byte]bool{}
	for _, s := range theirs {
		have[identity.HashOf(s)] = true
	}
	return slices.DeleteFunc(ours, func(s *warrenv1.Statement) bool { return have[identity.HashOf(s)] })
}

// persistUpdate saves the result of Merge or Adopt, or schedules the save, and wakes Await.
func (c *Cache) persistUpdate(before Now, changed bool) error {
	if changed && c.canDeferSave(before, c.Now()) {
		c.storeLater()
	} else if changed {
		if err := c.saveLocked(); err != nil {
			return err
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stored < c.current.Revision {
		c.stored = c.current.Revision
		c.notifyLocked()
	}
	return nil
}

func (c *Cache) storedRevision() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stored
}

// setCurrent publishes next, and wakes the watchers if changed is true or the revision or the
// cluster differs.
func (c *Cache) setCurrent(next Now, changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	differs := changed || next.Revision != c.current.Revision || !next.sameCluster(c.current)
	c.current = next
	if differs {
		c.notifyLocked()
	}
}

// notifyWatchers closes the channel that Watch has returned.
func (c *Cache) notifyWatchers() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notifyLocked()
}

func (c *Cache) notifyLocked() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// extendLog appends the new entries and revocations of v to log, and never drops anything. It skips
// a revocation whose signer is not known yet; the next View repeats it. more says that further
// entries follow.
func extendLog(meshID identity.MeshID, log *trust.Log, v *warrenv1.View, more bool) (_ *trust.Log, err error) {
	entries := v.GetEntries()
	from := v.GetFromSequence()
	if log == nil {
		if len(entries) == 0 {
			return nil, nil
		}
		if from != 0 {
			return nil, fmt.Errorf("view begins at entry %d, and this machine holds none: %w", from, ErrFork)
		}
		if !more {
			return trust.Open(meshID, entries, v.GetRevocations())
		}
		if log, err = trust.Open(meshID, entries[:1], nil); err != nil {
			return nil, err
		}
	}

	if from > log.Len() {
		return nil, fmt.Errorf("view begins at entry %d, and this machine holds %d: %w", from, log.Len(), ErrGap)
	}

	// Skip the entries that the log already has, provided that they are the same.
	for len(entries) > 0 && from < log.Len() {
		if !log.Contains(identity.HashOf(entries[0]), from) {
			return nil, cmp.Or(log.Err(), fmt.Errorf("entry %d differs: %w", from, ErrFork))
		}
		entries = entries[1:]
		from++
	}

	if more {
		return extendPart(log, entries, v.GetRevocations())
	}
	grown, _, err := log.Extend(entries, v.GetRevocations())
	return grown, err
}

// applyPolicy makes text the current policy if its hash is in the log. If the text is withheld, or
// this version cannot parse it, the policy allows nothing and PolicyErr says why. That is not
// returned as an error, because it must not block revocations.
func applyPolicy(snapshot *Now, text []byte) {
	want, revision := snapshot.Log.Policy()
	if revision == 0 {
		return
	}
	held := snapshot.loggedPolicy()
	snapshot.replacedPolicy = nil
	if held != nil && sha256.Sum256(held) == want {
		text = held
	} else if sha256.Sum256(text) != want {
		// The old policy was replaced, and must not stay in force just because somebody withholds
		// the new text.
		snapshot.Policy = nil
		snapshot.PolicyText = nil
		snapshot.PolicyErr = fmt.Errorf("the text of policy revision %d has not come yet", revision)
		return
	}

	if kept := snapshot.Log.KeptPolicy(); kept != nil {
		snapshot.replacedPolicy = text
		text = kept
	}
	if isUpToDate := snapshot.PolicyText != nil && bytes.Equal(text, snapshot.PolicyText); isUpToDate {
		return
	}

	p, err := policy.Parse(text)
	snapshot.Policy = p
	snapshot.PolicyText = text
	snapshot.PolicyErr = nil
	if err != nil {
		snapshot.Policy = nil
		snapshot.PolicyErr = fmt.Errorf("policy revision %d cannot be read by this version of warren: %w", revision, err)
	}
}
