package audit

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Copy is a log as a controller hands it out.
type Copy struct {
	// Leaves and Levels cover the records before First, as in an AuditSnapshot.
	Leaves, Levels []byte
	First          uint64
	// Retained are the canonical bytes of some records before First, the oldest first.
	Retained [][]byte
	// Records are canonical bytes, of First and all after it.
	Records [][]byte
	// Checkpoint is what the controller vouches for.
	Checkpoint Checkpoint
}

// Held is what the machine that verifies knows by itself.
type Held struct {
	Mesh identity.MeshID
	// Log is its own trust log, of that revision, read before the copy was made.
	Log      *trust.Log
	Revision uint64
	// Checkpoints are all it holds, of whatever controller.
	Checkpoints []Checkpoint
	// Name gives a machine's name.
	Name func(identity.NodeID) string
}

// Report is what Verify found.
type Report struct {
	Size uint64
	Root Hash
	// Checkpoints that the log was compared with, and Entries of the trust log
	// that were found in it.
	Checkpoints int
	Vouchers    []identity.NodeID
	Entries     int
	// Devices with a chain of notes, and their notes.
	Devices int
	Notes   int
	// Outdated counts the checkpoints whose hashes the log has dropped.
	Outdated int
	// Findings are the contradictions, by record.
	Findings []Finding
}

// Finding is one contradiction: something is wrong with the records from First
// to Last.
type Finding struct {
	First, Last uint64
	Text        string
}

// maxFindings is enough to see what is wrong.
const maxFindings = 100

// Verify compares a whole log with all that this machine holds.
func Verify(c Copy, h Held) Report {
	v := &verifier{held: h, claims: map[[32]byte]claim{}, changed: map[changedKey]changedAt{}, chains: map[identity.NodeID]Chain{}}
	if h.Log != nil {
		v.called = h.Log.Names()
	}
	v.tree, _ = treeOf(c.Leaves, c.Levels) // after an error it is empty
	if v.tree.Size() != c.First {
		v.find(0, c.First, "the controller gave %d hashes for the %d records it has no more", v.tree.Size(), c.First)
		return v.report
	}
	v.checkRetained(c.Retained)
	for _, raw := range c.Records {
		v.record(v.tree.Size(), raw)
		v.tree = v.tree.grow(LeafOf(raw))
	}
	if base := v.tree.Base(); base > 0 && base+KeepHashes > v.tree.Size() {
		v.find(0, base-1, "the controller has dropped the hashes of %d records too early", base)
	}
	v.checkpoints(c.Checkpoint)
	v.entries()
	slices.SortStableFunc(v.report.Findings, func(a, b Finding) int { return int(a.First) - int(b.First) }) // below MaxSize
	v.report.Size, v.report.Root = v.tree.Size(), v.tree.Root()
	v.report.Devices = len(v.chains)
	return v.report
}

// checkRetained judges each retained record by itself. Gaps between them are no finding.
func (v *verifier) checkRetained(records [][]byte) {
	for _, raw := range records {
		r, err := v.tree.decodeOwn(raw)
		if err != nil {
			v.find(r.GetSequence(), r.GetSequence(), "%v", err)
			continue
		}
		v.record(r.GetSequence(), raw)
		v.whole = false
		clear(v.chains)
	}
}

// claim is a record that rests on a signed statement.
type claim struct {
	at  uint64
	raw []byte
}

// changedKey is one machine or site in one change.
type changedKey struct {
	change  [32]byte
	machine identity.NodeID
	site    string
}

func (v *verifier) nameOf(k changedKey) string {
	if k.site != "" {
		return fmt.Sprintf("site %q", k.site)
	}
	return v.held.Name(k.machine)
}

// changedAt is the record of it.
type changedAt struct{ record, revision uint64 }

type verifier struct {
	held   Held
	tree   Log
	report Report
	// claims are the statements that records rest on.
	claims map[[32]byte]claim
	// changed are the records of changed machines: several rest on one change.
	changed map[changedKey]changedAt
	// called are the names each machine ever had.
	called   map[identity.NodeID][]string
	chains   map[identity.NodeID]Chain
	revision uint64
	// whole: the records are there from the founding on.
	whole bool
}

func (v *verifier) find(first, last uint64, format string, args ...any) {
	if len(v.report.Findings) < maxFindings {
		v.report.Findings = append(v.report.Findings, Finding{first, last, fmt.Sprintf(format, args...)})
	}
}

// record judges one record by itself, and by those before.
func (v *verifier) record(at uint64, raw []byte) {
	r, err := Decode(raw)
	if err != nil {
		v.find(at, at, "record %d: %v", at, err)
		return
	}
	if r.GetSequence() != at {
		v.find(at, at, "record %d stands where %d should", r.GetSequence(), at)
	}
	if r.GetRevision() < v.revision {
		v.find(at, at, "record %d is of revision %d, and the one before it of %d", at, r.GetRevision(), v.revision)
	}
	v.revision = max(v.revision, r.GetRevision())
	v.names(at, r)
	if at == 0 {
		v.whole = r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_MESH_FOUNDED
	}
	if r.GetNote() != nil || isSession(r.GetAct()) {
		v.note(at, r)
		return
	}
	restoreChange(r)
	if isChange(r.GetAct()) {
		v.change(at, r)
		return
	}
	if hash := r.GetStatement(); len(hash) == sha256.Size {
		if before, twice := v.claims[[32]byte(hash)]; twice {
			v.find(at, at, "record %d repeats record %d", at, before.at)
		}
		v.claims[[32]byte(hash)] = claim{at, raw}
	}
}

// change notes the record of a changed machine or site.
func (v *verifier) change(at uint64, r *warrenv1.AuditRecord) {
	var key changedKey
	copy(key.change[:], r.GetStatement())
	if r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_SITE_CHANGED {
		key.site = r.GetTarget().GetName()
	} else {
		copy(key.machine[:], r.GetTarget().GetId())
	}
	if before, twice := v.changed[key]; twice {
		v.find(at, at, "record %d repeats record %d", at, before.record)
	}
	v.changed[key] = changedAt{at, r.GetRevision()}
}

// names holds what a record calls people and machines against the trust log: a
// technician's name never changes, a machine's is one it has or had. A claim
// names a machine as it wishes to be called.
func (v *verifier) names(at uint64, r *warrenv1.AuditRecord) {
	if v.held.Log == nil {
		return
	}
	for _, p := range append(slices.Clone(r.GetActors()), r.GetTarget()) {
		name := ""
		known := false
		switch {
		case p.GetKind() == warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_TECHNICIAN:
			t, ok := v.held.Log.Technician(p.GetId())
			name = t.Name
			known = ok
		case p.GetKind() == warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_MACHINE && len(p.GetId()) == len(identity.NodeID{}) &&
			p.GetName() != "" && !isClaim(r.GetAct()):
			id := identity.NodeID(p.GetId())
			d, ok := v.held.Log.Device(id)
			name, known = d.Name, ok && !slices.Contains(v.called[id], p.GetName())
		}
		if known && name != p.GetName() {
			v.find(at, at, "record %d calls %s %q", at, name, p.GetName())
		}
	}
}

func isClaim(a warrenv1.AuditAct) bool {
	return a == warrenv1.AuditAct_AUDIT_ACT_MACHINE_CLAIMED || a == warrenv1.AuditAct_AUDIT_ACT_CLAIM_REFUSED ||
		a == warrenv1.AuditAct_AUDIT_ACT_CLAIM_REJECTED
}

func isSession(a warrenv1.AuditAct) bool {
	return a == warrenv1.AuditAct_AUDIT_ACT_SESSION_OPENED || a == warrenv1.AuditAct_AUDIT_ACT_SESSION_ENDED ||
		a == warrenv1.AuditAct_AUDIT_ACT_SESSION_REFUSED || a == warrenv1.AuditAct_AUDIT_ACT_SESSION_NOTED
}

// note holds a session's record against what the device signed.
func (v *verifier) note(at uint64, r *warrenv1.AuditRecord) {
	n, err := OpenNote(r.GetNote(), v.held.Mesh)
	if err != nil {
		v.find(at, at, "record %d: %v", at, err)
		return
	}
	if r.GetAct() != n.Act || string(r.GetStatement()) != string(n.Hash[:]) {
		v.find(at, at, "record %d says something else than the device it is of", at)
	}
	v.report.Notes++
	chain, started := v.chains[n.Device]
	next, known, missing, anew, err := chain.Next(n)
	switch {
	case err != nil:
		v.find(at, at, "record %d of device %s: %v", at, v.held.Name(n.Device), err)
		return
	case known:
		v.find(at, at, "record %d repeats a note of device %s", at, v.held.Name(n.Device))
		return
	case (started || v.whole) && (missing != r.GetMissing() || anew != r.GetAnew()):
		v.find(at, at, "record %d: %d notes of device %s before it are missing, and the record says %d", at, missing, v.held.Name(n.Device), r.GetMissing())
	}
	v.chains[n.Device] = next
}

// checkpoints compares the tree with each checkpoint, and narrows what differs
// to the records between the last that fits and the first that does not.
func (v *verifier) checkpoints(given Checkpoint) {
	list := append(slices.Clone(v.held.Checkpoints), given)
	slices.SortStableFunc(list, func(a, b Checkpoint) int { return bySize(a, b.Size) })
	size := v.tree.Size()
	fits := uint64(0)
	vouched := map[identity.NodeID]bool{}
	for _, c := range list {
		if c.Size < v.tree.Base() {
			v.report.Outdated++
			continue
		}
		if c.Size > size {
			v.find(size, c.Size-1, "records %d to %d are missing: %s vouched for %d records at %s",
				size, c.Size-1, v.held.Name(c.Node), c.Size, c.Time.UTC().Format("2006-01-02 15:04:05"))
			break
		}
		if root, err := v.tree.RootAt(c.Size); err != nil || root != c.Root {
			last := c.Size - 1
			text := fmt.Sprintf("record %d was altered, dropped or moved", last)
			if fits != last {
				text = fmt.Sprintf("one of the records %d to %d was altered, dropped or moved", fits, last)
			}
			v.find(fits, last, "%s: the log is not the one of %d records that %s vouched for at %s",
				text, c.Size, v.held.Name(c.Node), c.Time.UTC().Format("2006-01-02 15:04:05"))
			break
		}
		fits = c.Size
		v.report.Checkpoints++
		if !vouched[c.Node] {
			vouched[c.Node] = true
			v.report.Vouchers = append(v.report.Vouchers, c.Node)
		}
	}
}

// entries looks for each entry of this machine's own trust log, and the
// revocations folded into it. Only a log that begins with the founding has to
// have them all; what is revoked beside the chain may not be ordered yet.
func (v *verifier) entries() {
	log := v.held.Log
	if log == nil {
		return
	}
	folded := map[[32]byte]bool{}
	for s := range log.Stream(0) {
		var e warrenv1.Entry
		if err := proto.Unmarshal(s.GetPayload(), &e); err != nil {
			continue // the log is verified: it cannot be
		}
		for _, hash := range e.GetRevocations() {
			folded[[32]byte(hash)] = true
		}
		v.expect(s, true)
	}
	for _, s := range log.Revocations() {
		v.expect(s, folded[identity.HashOf(s)])
	}
	v.changes()
	for _, c := range v.claims {
		r, err := Decode(c.raw)
		if err == nil && restsOnLog(r.GetAct()) && r.GetRevision() <= v.held.Revision {
			v.find(c.at, c.at, "record %d rests on a statement that is not in the trust log", c.at)
		}
	}
}

// changes looks for a record of each machine and site in each change of records.
func (v *verifier) changes() {
	for _, s := range v.held.Log.Changes(0) {
		var m warrenv1.Change
		if err := proto.Unmarshal(s.GetPayload(), &m); err != nil {
			continue // it is verified: it cannot be
		}
		var keys []changedKey
		for _, one := range m.GetMembers() {
			keys = append(keys, changedKey{machine: identity.NodeID(one.GetNode())})
		}
		for _, one := range m.GetSites() {
			keys = append(keys, changedKey{site: one.GetSite()})
		}
		hash := identity.HashOf(s)
		for _, key := range keys {
			key.change = hash
			if _, found := v.changed[key]; found {
				v.report.Entries++
				delete(v.changed, key)
			} else if v.whole {
				v.find(v.tree.Size(), v.tree.Size(), "there is no record of a change of %s", v.nameOf(key))
			}
		}
	}
	for key, at := range v.changed {
		if at.revision <= v.held.Revision {
			v.find(at.record, at.record, "record %d says that %s was changed, and nobody signed that", at.record, v.nameOf(key))
		}
	}
}

// expect looks for the record of a signed statement.
func (v *verifier) expect(s *warrenv1.Statement, due bool) {
	hash := identity.HashOf(s)
	c, found := v.claims[hash]
	delete(v.claims, hash)
	switch {
	case found:
		v.report.Entries++
		v.matches(c.at, c.raw, s)
	case due && v.whole:
		v.find(v.tree.Size(), v.tree.Size(), "there is no record of %s", describe(s))
	}
}

// matches compares a record with the signed entry or revocation it rests on.
func (v *verifier) matches(at uint64, raw []byte, s *warrenv1.Statement) {
	r, err := Decode(raw)
	if err != nil {
		return // found before
	}
	act, target, err := Of(s)
	if err != nil {
		return
	}
	if r.GetAct() != act || string(r.GetTarget().GetId()) != string(target) {
		v.find(at, at, "record %d says something else than the entry it rests on: %s", at, describe(s))
	}
}

// restsOnLog tells of acts whose statements are in the trust log.
func restsOnLog(a warrenv1.AuditAct) bool {
	switch a {
	case warrenv1.AuditAct_AUDIT_ACT_MACHINE_ADMITTED,
		warrenv1.AuditAct_AUDIT_ACT_MACHINE_RENEWED, warrenv1.AuditAct_AUDIT_ACT_TECHNICIAN_ADMITTED,
		warrenv1.AuditAct_AUDIT_ACT_CONTROLLER_NAMED, warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED,
		warrenv1.AuditAct_AUDIT_ACT_MANAGER_NAMED, warrenv1.AuditAct_AUDIT_ACT_MANAGER_REMOVED,
		warrenv1.AuditAct_AUDIT_ACT_MESH_FOUNDED, warrenv1.AuditAct_AUDIT_ACT_RECOVERY_KEY_REPLACED:
		return true
	default:
		return false
	}
}

func describe(s *warrenv1.Statement) string {
	act, target, err := Of(s)
	if err != nil {
		return "a statement that cannot be read"
	}
	return fmt.Sprintf("%q of %.16x", Word(act), target)
}
