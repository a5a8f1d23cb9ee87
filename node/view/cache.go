package view

import (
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

// MaxSize bounds a View that comes from elsewhere or from disk.
const MaxSize = 64 << 20

// ErrFork means that another history than ours was offered. The one held
// stays in force.
var ErrFork = errors.New("trust log forks from the one this machine holds")

// ErrGap means that entries between ours and those offered are missing. Ask
// for more.
var ErrGap = errors.New("part of the trust log is missing")

// Now is one consistent picture. It is immutable.
type Now struct {
	Revision   uint64
	Log        *trust.Log // nil until the first part has come
	Policy     *policy.Policy
	PolicyText []byte
	PolicyErr  error // why Policy is nil although there is one
	// Fork is set once a controller told another history than ours.
	Fork error
	// Astray is why changes of members' records that were offered last are not
	// taken: signed by somebody who was revoked since, or of another history.
	// The log itself goes on without them.
	Astray error
	// Controller that sent the newest part, and the leader it named.
	Controller, Leader identity.NodeID
	// Voters are the controllers that vote, as it named them. Not to be changed.
	Voters []identity.NodeID
}

// Standing is what a controller's own replica says of the cluster.
type Standing struct {
	Self   identity.NodeID
	Leader identity.NodeID // zero where none is known
	Voters []identity.NodeID
}

// OnlyRevised tells that the revision has moved on since before, and that the log, the policy and
// the cluster have not. Each audit record, document and job does that.
func (n Now) OnlyRevised(before Now) bool {
	return n.Revision != before.Revision && n.Log == before.Log && n.Policy == before.Policy &&
		n.Leader == before.Leader && slices.Equal(n.Voters, before.Voters)
}

// PolicyHash is the SHA-256 of the policy text held, for others to tell
// whether theirs is another.
func (n Now) PolicyHash() [32]byte { return sha256.Sum256(n.PolicyText) }

// Cache holds the newest Now. Safe for concurrent use.
type Cache struct {
	self    identity.NodeID
	mesh    identity.MeshID
	storage Storage
	facts   *mesh.Directory
	wanted  atomic.Pointer[[]identity.NodeID]
	formats formats
	reports keptReports
	visible visibilities
	shown   shown

	later   chan struct{} // holds one where the newest picture is not stored
	running atomic.Bool   // Run is there to take from later

	merging sync.Mutex // one change or write at a time; held over the disk write
	packed  *packed    // what now.Log descends from; nil while the log is short
	onDisk  *packed    // the one that the stored View names
	partial *partial

	mu      sync.Mutex
	now     Now
	stored  uint64 // revision that is on disk
	changed chan struct{}
}

// Open reads the stored View of mesh. It verifies it anew, but for the part of a long log that
// is packed under checksums.
func Open(meshID identity.MeshID, storage Storage) (*Cache, error) {
	return OpenFor(identity.NodeID{}, meshID, storage)
}

// OpenFor is Open for the running node of the machine self. If that is a controller or a
// technician's, the records of all machines stay in memory.
func OpenFor(self identity.NodeID, meshID identity.MeshID, storage Storage) (*Cache, error) {
	c := &Cache{self: self, mesh: meshID, storage: storage, changed: make(chan struct{}), later: make(chan struct{}, 1)}
	c.facts = mesh.NewDirectory(meshID, c.keepsFacts)
	if err := c.load(); err != nil {
		return nil, err
	}
	return c, nil
}

// Decode reads a View's bytes, at most MaxSize of them.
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

func (c *Cache) known(id identity.NodeID) bool {
	log := c.Now().Log
	if log == nil {
		return false
	}
	d, ok := log.Device(id)
	return ok && !d.Gone() && d.Client == nil
}

// Now is the newest picture.
func (c *Cache) Now() Now {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

// Facts are the members' key and endpoint statements.
func (c *Cache) Facts() *mesh.Directory { return c.facts }

// Watch is closed at the next change of log, policy or revision.
func (c *Cache) Watch() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

// Await returns when the revision has come and is stored, or with ctx's error.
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

// Merge takes over what is newer in v, and stores it before it returns unless it
// may wait for Run. changed is false where v brought nothing new but perhaps a
// revision. The entries of a View with More come into force with the last part.
func (c *Cache) Merge(v *warrenv1.View) (changed bool, err error) {
	c.merging.Lock()
	defer c.merging.Unlock()
	if c.partial.resumesWith(v) {
		return !v.GetMore(), c.resume(v)
	}
	before := c.Now()
	changed, late, err := c.merge(v)
	if err != nil {
		return changed, err
	}
	return changed, errors.Join(c.keep(before, changed), late)
}

// Revoke takes in one revocation, whoever brings it, and stores it before it
// returns. news is false where its target is revoked already; one that its
// signer may not sign, as far as this machine knows, is an error.
func (c *Cache) Revoke(s *warrenv1.Statement) (news bool, err error) {
	c.merging.Lock()
	defer c.merging.Unlock()
	next := c.Now()
	if next.Log == nil {
		return false, errors.New("revocation: this machine has no trust log yet")
	}
	log, err := next.Log.Revoke(s)
	if err != nil || log == next.Log {
		return false, err
	}
	next.Log = log
	c.swap(next, true)
	return true, c.save()
}

// merge takes over all it can of v. late is ErrGap where only changes of records
// are missing.
func (c *Cache) merge(v *warrenv1.View) (changed bool, late, err error) {
	if len(v.GetMesh()) > 0 && string(v.GetMesh()) != string(c.mesh[:]) {
		return false, nil, fmt.Errorf("view of another mesh: %w", identity.ErrStatement)
	}
	before := c.Now()
	next, late, err := c.grownInParts(before, v)
	if errors.Is(err, ErrFork) || errors.Is(err, ErrGap) {
		changed, err = c.revocationsOnly(before, v, err)
		return changed, nil, err
	}
	if err != nil {
		return false, nil, err
	}
	changed = next.Log != before.Log || string(next.PolicyText) != string(before.PolicyText)
	c.swap(next, changed)
	c.mergeBeside(v)
	return changed, late, nil
}

// mergeBeside takes over what is no part of the history.
func (c *Cache) mergeBeside(v *warrenv1.View) {
	for _, f := range v.GetFacts() { // a bad fact is its sender's shame, not a reason to stop
		_, _ = c.facts.Merge(f)
	}
	c.mergeFormats(v.GetFormats())
	c.NoteKeptElsewhere(v.GetKeptElsewhere())
}

// grown is next with what v has beyond it. held is as amend's, and late as merge's.
func (c *Cache) grown(next Now, held *trust.Log, v *warrenv1.View) (_ Now, late, err error) {
	log, err := grow(c.mesh, next.Log, v, false)
	if err != nil {
		return next, nil, err
	}
	if log != nil && len(v.GetChanges()) > 0 {
		log, next.Astray = amend(log, held, v)
		if errors.Is(next.Astray, ErrGap) {
			next.Astray, late = nil, next.Astray
		}
	}
	next.Log = log
	if log != nil {
		adopt(&next, v.GetPolicy())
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
	return next, late, nil
}

// revocationsOnly takes from a View whose entries do not fit ours what needs
// no entries: nobody stays in because somebody told another history.
func (c *Cache) revocationsOnly(next Now, v *warrenv1.View, fork error) (bool, error) {
	if next.Log == nil {
		return false, fork
	}
	log, _, err := next.Log.Extend(nil, v.GetRevocations())
	if err != nil {
		return false, errors.Join(fork, err)
	}
	changed := log != next.Log
	if errors.Is(fork, ErrFork) && len(v.GetController()) > 0 { // a peer's word may be garbage, and proves nothing
		next.Fork = fork
	}
	next.Log = log
	c.swap(next, changed)
	if changed {
		fork = errors.Join(fork, c.save())
	}
	return false, fork
}

// Adopt takes over what this machine's own replica has verified already. A
// replica that has just started reads its log anew; until it is as far as this
// machine was, only the leader is news. One that tells another history is
// ErrFork.
func (c *Cache) Adopt(log *trust.Log, policyText []byte, revision uint64, at Standing) error {
	c.merging.Lock()
	defer c.merging.Unlock()
	next := c.Now()
	before := next
	next.Controller = at.Self
	next.Leader = at.Leader
	next.Voters = at.Voters
	log, err := joined(log, before.Log)
	if err != nil {
		next.Fork = err
		c.swap(next, false)
		return err
	}
	if log != nil {
		next.Log = log
		next.Revision = max(revision, next.Revision)
		adopt(&next, policyText)
	}
	changed := next.Log != before.Log || string(next.PolicyText) != string(before.PolicyText)
	c.swap(next, changed)
	return c.keep(before, changed)
}

// joined is log with the revocations of held that it lacks: those that were
// made while no controller led are entered by and by. It is nil where log is
// not as far as held, and held where log has nothing beyond it.
func joined(log, held *trust.Log) (*trust.Log, error) {
	if held == nil || log == held {
		return log, nil
	}
	older := held
	newer := log
	if log.Len() < held.Len() {
		older = log
		newer = held
	}
	if !newer.Contains(older.Head(), older.Len()-1) {
		return nil, fmt.Errorf("own replica: %w", ErrFork)
	}
	if log.Len() < held.Len() {
		return nil, nil
	}
	log = withChanges(log, held)
	if lacking := Beyond(held, log); len(lacking) > 0 {
		grown, _, err := log.Extend(nil, lacking)
		if err != nil {
			return nil, fmt.Errorf("own replica: %w", err)
		}
		log = grown
	}
	if log.Len() == held.Len() && log.LastChange() == held.LastChange() && len(Beyond(log, held)) == 0 {
		return held, nil
	}
	return log.Keep(held.Kept()), nil
}

// Beyond are the revocations that log has and other has not.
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

// keep stores what Merge or Adopt took over, and tells those who await it.
func (c *Cache) keep(before Now, changed bool) error {
	if changed && c.mayWait(before, c.Now()) {
		c.storeLater()
	} else if changed {
		if err := c.save(); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stored < c.now.Revision {
		c.stored = c.now.Revision
		c.wake()
	}
	return nil
}

func (c *Cache) storedRevision() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stored
}

func (c *Cache) swap(next Now, changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	news := changed || next.Revision != c.now.Revision || next.Leader != c.now.Leader || !slices.Equal(next.Voters, c.now.Voters)
	c.now = next
	if news {
		c.wake()
	}
}

// stir has all who watch look again.
func (c *Cache) stir() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wake()
}

func (c *Cache) wake() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// grow appends what v has beyond log. Nothing of log is ever dropped. A
// revocation that cannot be taken yet, because its signer is not known here,
// comes again with the next View. more tells that further entries follow.
func grow(meshID identity.MeshID, log *trust.Log, v *warrenv1.View, more bool) (_ *trust.Log, err error) {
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

// adopt takes text as the policy if it is the one the log names. A policy that
// this version cannot read must not keep revocations out: it allows nothing,
// and PolicyErr says why; so does one whose text is withheld.
func adopt(n *Now, text []byte) {
	want, revision := n.Log.Policy()
	switch {
	case revision == 0 || n.PolicyText != nil && sha256.Sum256(n.PolicyText) == want:
		return
	case sha256.Sum256(text) != want:
		// The old one was replaced: it must not stay in force because somebody
		// keeps the new one back.
		n.Policy = nil
		n.PolicyText = nil
		n.PolicyErr = fmt.Errorf("the text of policy revision %d has not come yet", revision)
		return
	}
	p, err := policy.Parse(text)
	n.Policy = p
	n.PolicyText = text
	n.PolicyErr = nil
	if err != nil {
		n.Policy, n.PolicyErr = nil, fmt.Errorf("policy revision %d cannot be read by this version of warren: %w", revision, err)
	}
}
