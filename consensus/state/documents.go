package state

import (
	"fmt"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/document"
)

// Documents returns the signed settings that controllers act on, such as alert rules and scripts.
// Jobs are documents too, but are stored apart.
func (v View) Documents() document.Set { return v.meta.documents }

// Jobs returns the documents that hold jobs.
func (v View) Jobs() document.Set { return v.meta.jobs }

// changeDocument stores a document's next version or, for a document with encrypted secrets, its
// key for a new controller. A repeated command succeeds and changes nothing.
func (tx *transaction) changeDocument(m *warrenv1.DocumentChanged) (err error) {
	kind := document.ClaimedKind(m.GetDocument()) // as the header states it; Put verifies it
	set := &tx.meta.documents
	if kind.Since > tx.meta.commandFormat() { // not all controllers may know this kind yet
		return fmt.Errorf("%w: the document is of format %d, in force is %d", ErrEarly, kind.Since, tx.meta.commandFormat())
	}
	if kind.Job {
		set = &tx.meta.jobs
	}

	before := *set
	var version *document.Version // nil unless a new version was stored
	if m.GetKey() != nil {
		*set, err = before.AddKey(m.GetKey(), tx.meta.log)
	} else {
		*set, version, err = before.Put(m.GetDocument(), tx.meta.log, tx.now)
	}

	if version != nil {
		record := audit.Document(tx.meta.log, version.DocumentHeader, m.GetDocument().GetHeader())
		if tx.meta.commandFormat() >= command.SettingChangesSince { // all controllers must derive the same bytes
			audit.AddSettings(record, m.GetSettings())
		}
		if proposer, job, isDecision := set.DescribeDecision(version); isDecision {
			audit.AddDecision(record, proposer, job)
		}
		tx.queueAuditRecord(record)
	}
	tx.dirty = set.Sequence() != before.Sequence()
	return err
}
