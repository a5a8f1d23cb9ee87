package state

import (
	"fmt"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/document"
)

// Documents returns the signed documents, apart from jobs.
func (v View) Documents() document.Set { return v.meta.documents }

// Jobs returns the documents that hold jobs.
func (v View) Jobs() document.Set { return v.meta.jobs }

// changeDocument stores a document's next version, or a sealed document's key for a new controller.
// A repeated command succeeds and changes nothing.
func (ch *change) changeDocument(m *warrenv1.DocumentChanged) (err error) {
	kind := document.ClaimedKind(m.GetDocument())
	set := &ch.meta.documents
	if kind.Since > ch.meta.commandFormat() {
		return fmt.Errorf("%w: the document is of format %d, in force is %d", ErrEarly, kind.Since, ch.meta.commandFormat())
	}
	if kind.Job {
		set = &ch.meta.jobs
	}

	before := *set
	var v *document.Version
	if m.GetKey() != nil {
		*set, err = before.AddKey(m.GetKey(), ch.meta.log)
	} else {
		*set, v, err = before.Put(m.GetDocument(), ch.meta.log, ch.now)
	}

	if v != nil {
		ch.queueRecord(audit.Document(ch.meta.log, v.DocumentHeader, m.GetDocument().GetHeader()))
	}
	ch.dirty = set.Sequence() != before.Sequence()
	return err
}
