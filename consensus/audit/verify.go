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

// This file lets any machine check that a controller has not tampered with the audit log. It has
// three kinds of evidence. Checkpoints are sizes and Merkle roots of the log that controllers
// signed earlier. Notes are devices' signed, hash-chained reports of sessions, carried in the
// records. And the machine's own trust log has the signed statements that records cite: entries,
// revocations, and changes (edits of machines and sites).

// Copy is an audit log as downloaded from a controller, for Verify to check.
type Copy struct {
	// Leaves and Levels are the hashes, and the heights of the subtrees, that stand in for the
	// records before First.
	Leaves, Levels []byte
	First          uint64
	// Retained are the canonical bytes of some records before First, the oldest first.
	Retained [][]byte
	// Records are the canonical bytes of all records from First on.
	Records [][]byte
	// Checkpoint is the controller's signed size and root of this log.
	Checkpoint Checkpoint
}

// Held is the evidence that the verifying machine has independently of the Copy.
type Held struct {
	Mesh identity.MeshID
	// Log is the machine's own trust log at Revision, read before the copy was made.
	Log      *trust.Log
	Revision uint64
	// Checkpoints are all the checkpoints that the machine has, from any controller.
	Checkpoints []Checkpoint
	// Name returns a machine's name.
	Name func(identity.NodeID) string
}

// Report is the result of Verify.
type Report struct {
	Size uint64
	Root Hash
	// Checkpoints counts the checkpoints that match the log, and Vouchers are their signers.
	// Entries counts the trust log's entries that were found in the audit log.
	Checkpoints int
	Vouchers    []identity.NodeID
	Entries     int
	// Devices counts the devices with a chain of signed session notes, and Notes their notes.
	Devices int
	Notes   int
	// Outdated counts the checkpoints whose hashes the log has dropped.
	Outdated int
	// Findings are the contradictions, sorted by record.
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

// Verify checks a whole audit log against this machine's own checkpoints and trust log.
func Verify(download Copy, evidence Held) Report {
	v := &verifier{local: evidence, citations: map[[32]byte]citingRecord{}, changed: map[changedKey]changedAt{}, chains: map[identity.NodeID]Chain{}}
	if evidence.Log != nil {
		v.knownNames = evidence.Log.Names()
	}

	// Rebuild the Merkle tree, and check each record on the way.
	v.tree, _ = treeOf(download.Leaves, download.Levels) // after an error it is empty
	if v.tree.Size() != download.First {
		v.addFinding(0, download.First, "the controller gave %d hashes for the %d records it has no more", v.tree.Size(), download.First)
		return v.report
	}

	v.checkRetained(download.Retained)
	for _, raw := range download.Records {
		v.checkRecord(v.tree.Size(), raw)
		v.tree = v.tree.appendLeaf(LeafOf(raw))
	}
	if base := v.tree.Base(); base > 0 && base+KeepHashes > v.tree.Size() {
		v.addFinding(0, base-1, "the controller has dropped the hashes of %d records too early", base)
	}

	v.compareCheckpoints(download.Checkpoint)
	v.checkTrustLog()

	slices.SortStableFunc(v.report.Findings, func(a, b Finding) int { return int(a.First) - int(b.First) }) // below MaxSize
	v.report.Size = v.tree.Size()
	v.report.Root = v.tree.Root()
	v.report.Devices = len(v.chains)
	return v.report
}

// checkRetained checks each retained record in isolation, because gaps between them are normal.
func (v *verifier) checkRetained(records [][]byte) {
	for _, raw := range records {
		r, err := v.tree.decodeVerified(raw)
		if err != nil {
			v.addFinding(r.GetSequence(), r.GetSequence(), "%v", err)
			continue
		}
		v.checkRecord(r.GetSequence(), raw)
		v.complete = false
		clear(v.chains)
	}
}

// citingRecord is a record that refers to a signed statement, with its sequence number.
type citingRecord struct {
	at  uint64
	raw []byte
}

// changedKey identifies one machine or site in one signed change.
type changedKey struct {
	change  [32]byte
	machine identity.NodeID
	site    string
}

func (v *verifier) nameOf(k changedKey) string {
	if k.site != "" {
		return fmt.Sprintf("site %q", k.site)
	}
	return v.local.Name(k.machine)
}

// changedAt is the sequence number and the revision of the record for a changedKey.
type changedAt struct{ record, revision uint64 }

// verifier is the state of one call of Verify.
type verifier struct {
	local  Held
	tree   Log
	report Report
	// citations are the records that refer to a signed statement, by the statement's hash.
	citations map[[32]byte]citingRecord
	// changed has the records of changed machines and sites. Several can refer to one change.
	changed map[changedKey]changedAt
	// knownNames are all the names that each machine has ever had.
	knownNames map[identity.NodeID][]string
	chains     map[identity.NodeID]Chain
	revision   uint64
	// complete is true if the copy has every record since the mesh was founded.
	complete bool
}

func (v *verifier) addFinding(first, last uint64, format string, args ...any) {
	if len(v.report.Findings) < maxFindings {
		v.report.Findings = append(v.report.Findings, Finding{first, last, fmt.Sprintf(format, args...)})
	}
}

// checkRecord checks the record at a sequence number, by itself and against earlier records.
func (v *verifier) checkRecord(at uint64, raw []byte) {
	r, err := Decode(raw)
	if err != nil {
		v.addFinding(at, at, "record %d: %v", at, err)
		return
	}

	if r.GetSequence() != at {
		v.addFinding(at, at, "record %d stands where %d should", r.GetSequence(), at)
	}
	if r.GetRevision() < v.revision {
		v.addFinding(at, at, "record %d is of revision %d, and the one before it of %d", at, r.GetRevision(), v.revision)
	}
	v.revision = max(v.revision, r.GetRevision())
	v.checkNames(at, r)
	if at == 0 {
		v.complete = r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_MESH_FOUNDED
	}

	if r.GetNote() != nil || isSession(r.GetAct()) {
		v.checkNote(at, r)
		return
	}

	restoreChange(r) // undoes the encoding of Changed
	if isChange(r.GetAct()) {
		v.indexChange(at, r)
		return
	}

	if hash := r.GetStatement(); len(hash) == sha256.Size {
		if before, twice := v.citations[[32]byte(hash)]; twice {
			v.addFinding(at, at, "record %d repeats record %d", at, before.at)
		}
		v.citations[[32]byte(hash)] = citingRecord{at, raw}
	}
}

// indexChange remembers the record of a changed machine or site, and reports a duplicate.
func (v *verifier) indexChange(at uint64, r *warrenv1.AuditRecord) {
	var key changedKey
	copy(key.change[:], r.GetStatement())
	if r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_SITE_CHANGED {
		key.site = r.GetTarget().GetName()
	} else {
		copy(key.machine[:], r.GetTarget().GetId())
	}

	if before, twice := v.changed[key]; twice {
		v.addFinding(at, at, "record %d repeats record %d", at, before.record)
	}
	v.changed[key] = changedAt{at, r.GetRevision()}
}

// checkNames checks the names in a record against the trust log. A technician's name never
// changes, and a machine's name must be a current or former one. Claims on invites are exempt,
// because they have the name that the machine asked for.
func (v *verifier) checkNames(at uint64, r *warrenv1.AuditRecord) {
	if v.local.Log == nil {
		return
	}

	for _, p := range append(slices.Clone(r.GetActors()), r.GetTarget()) {
		name := ""
		mustMatch := false
		isNamedMachine := p.GetKind() == warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_MACHINE &&
			len(p.GetId()) == len(identity.NodeID{}) && p.GetName() != ""
		switch {
		case p.GetKind() == warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_TECHNICIAN:
			t, ok := v.local.Log.Technician(p.GetId())
			name = t.Name
			mustMatch = ok
		case isNamedMachine && !isClaim(r.GetAct()):
			id := identity.NodeID(p.GetId())
			d, ok := v.local.Log.Device(id)
			name = d.Name
			mustMatch = ok && !slices.Contains(v.knownNames[id], p.GetName())
		}

		if mustMatch && name != p.GetName() {
			v.addFinding(at, at, "record %d calls %s %q", at, name, p.GetName())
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

// checkNote checks a session's record against the note that the device signed.
func (v *verifier) checkNote(at uint64, r *warrenv1.AuditRecord) {
	n, err := OpenNote(r.GetNote(), v.local.Mesh)
	if err != nil {
		v.addFinding(at, at, "record %d: %v", at, err)
		return
	}
	if r.GetAct() != n.Act || string(r.GetStatement()) != string(n.Hash[:]) {
		v.addFinding(at, at, "record %d says something else than the device it is of", at)
	}

	// The record must admit any gap or restart in the device's chain. That can be checked only if
	// the device's previous note was seen, or the copy has all records.
	v.report.Notes++
	chain, started := v.chains[n.Device]
	next, known, missing, newChain, err := chain.Next(n)
	knowsHistory := started || v.complete
	gapDiffers := missing != r.GetMissing() || newChain != r.GetAnew()
	switch {
	case err != nil:
		v.addFinding(at, at, "record %d of device %s: %v", at, v.local.Name(n.Device), err)
		return
	case known:
		v.addFinding(at, at, "record %d repeats a note of device %s", at, v.local.Name(n.Device))
		return
	case knowsHistory && gapDiffers:
		v.addFinding(at, at, "record %d: %d notes of device %s before it are missing, and the record says %d", at, missing, v.local.Name(n.Device), r.GetMissing())
	}
	v.chains[n.Device] = next
}

// compareCheckpoints compares the tree with each checkpoint. It narrows a difference down to the
// records between the last checkpoint that matches and the first that does not.
func (v *verifier) compareCheckpoints(given Checkpoint) {
	list := append(slices.Clone(v.local.Checkpoints), given)
	slices.SortStableFunc(list, func(a, b Checkpoint) int { return bySize(a, b.Size) })

	size := v.tree.Size()
	matchedSize := uint64(0)
	vouched := map[identity.NodeID]bool{}
	for _, c := range list {
		if c.Size < v.tree.Base() {
			v.report.Outdated++
			continue
		}
		if c.Size > size {
			v.addFinding(size, c.Size-1, "records %d to %d are missing: %s vouched for %d records at %s",
				size, c.Size-1, v.local.Name(c.Node), c.Size, c.Time.UTC().Format("2006-01-02 15:04:05"))
			break
		}

		if root, err := v.tree.RootAt(c.Size); err != nil || root != c.Root {
			last := c.Size - 1
			text := fmt.Sprintf("record %d was altered, dropped or moved", last)
			if matchedSize != last {
				text = fmt.Sprintf("one of the records %d to %d was altered, dropped or moved", matchedSize, last)
			}
			v.addFinding(matchedSize, last, "%s: the log is not the one of %d records that %s vouched for at %s",
				text, c.Size, v.local.Name(c.Node), c.Time.UTC().Format("2006-01-02 15:04:05"))
			break
		}

		matchedSize = c.Size
		v.report.Checkpoints++
		if !vouched[c.Node] {
			vouched[c.Node] = true
			v.report.Vouchers = append(v.report.Vouchers, c.Node)
		}
	}
}

// checkTrustLog looks for a record of each entry of this machine's own trust log, and of each
// revocation that an entry includes. Only a complete audit log must have them all. A revocation
// that no entry includes may not have been committed yet.
func (v *verifier) checkTrustLog() {
	log := v.local.Log
	if log == nil {
		return
	}

	included := map[[32]byte]bool{}
	for s := range log.Stream(0) {
		var e warrenv1.Entry
		if err := proto.Unmarshal(s.GetPayload(), &e); err != nil {
			continue // impossible, because the log is verified
		}
		for _, hash := range e.GetRevocations() {
			included[[32]byte(hash)] = true
		}
		const required = true
		v.expectRecord(s, required)
	}
	for _, s := range log.Revocations() {
		v.expectRecord(s, included[identity.HashOf(s)])
	}

	v.checkChanges()

	// expectRecord has removed the matched citations. The rest are forged, unless they are newer
	// than the local trust log.
	for _, c := range v.citations {
		r, err := Decode(c.raw)
		if err == nil && hasTrustLogEntry(r.GetAct()) && r.GetRevision() <= v.local.Revision {
			v.addFinding(c.at, c.at, "record %d rests on a statement that is not in the trust log", c.at)
		}
	}
}

// checkChanges matches the machines and sites of all signed changes with their audit records.
func (v *verifier) checkChanges() {
	for _, s := range v.local.Log.Changes(0) {
		var m warrenv1.Change
		if err := proto.Unmarshal(s.GetPayload(), &m); err != nil {
			continue // impossible, because the change is verified
		}

		var keys []changedKey
		for _, change := range m.GetMembers() {
			keys = append(keys, changedKey{machine: identity.NodeID(change.GetNode())})
		}
		for _, change := range m.GetSites() {
			keys = append(keys, changedKey{site: change.GetSite()})
		}

		hash := identity.HashOf(s)
		for _, key := range keys {
			key.change = hash
			if _, found := v.changed[key]; found {
				v.report.Entries++
				delete(v.changed, key)
			} else if v.complete {
				v.addFinding(v.tree.Size(), v.tree.Size(), "there is no record of a change of %s", v.nameOf(key))
			}
		}
	}

	// The remaining records match no change. That is fine only if they are newer than the local
	// log.
	for key, at := range v.changed {
		if at.revision <= v.local.Revision {
			v.addFinding(at.record, at.record, "record %d says that %s was changed, and nobody signed that", at.record, v.nameOf(key))
		}
	}
}

// expectRecord looks for the record of a signed statement. If required is true, a complete log
// must have that record.
func (v *verifier) expectRecord(s *warrenv1.Statement, required bool) {
	hash := identity.HashOf(s)
	c, found := v.citations[hash]
	delete(v.citations, hash)
	switch {
	case found:
		v.report.Entries++
		v.compareWithStatement(c.at, c.raw, s)
	case required && v.complete:
		v.addFinding(v.tree.Size(), v.tree.Size(), "there is no record of %s", describeStatement(s))
	}
}

// compareWithStatement compares a record with the signed entry or revocation that it refers to.
func (v *verifier) compareWithStatement(at uint64, raw []byte, s *warrenv1.Statement) {
	r, err := Decode(raw)
	if err != nil {
		return // checkRecord has reported it
	}
	act, target, err := Of(s)
	if err != nil {
		return
	}

	if r.GetAct() != act || string(r.GetTarget().GetId()) != string(target) {
		v.addFinding(at, at, "record %d says something else than the entry it rests on: %s", at, describeStatement(s))
	}
}

// hasTrustLogEntry reports whether the statement behind an act is an entry of the trust log.
func hasTrustLogEntry(a warrenv1.AuditAct) bool {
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

func describeStatement(s *warrenv1.Statement) string {
	act, target, err := Of(s)
	if err != nil {
		return "a statement that cannot be read"
	}
	return fmt.Sprintf("%q of %.16x", Word(act), target)
}
