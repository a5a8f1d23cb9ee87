package state

import (
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/document"
)

// Documents are the signed documents.
func (v View) Documents() document.Set { return v.meta.documents }

// changeDocument takes a document's next version, or a key for a new controller.
// The same again is a success that changes nothing.
func (ch *change) changeDocument(m *warrenv1.DocumentChanged) (err error) {
	before := ch.meta.documents
	var v *document.Version
	if m.GetKey() != nil {
		ch.meta.documents, err = before.AddKey(m.GetKey(), ch.meta.log)
	} else {
		ch.meta.documents, v, err = before.Put(m.GetDocument(), ch.meta.log, ch.now)
	}
	if v != nil {
		ch.record(audit.Document(ch.meta.log, v.DocumentHeader, m.GetDocument().GetHeader()))
	}
	ch.dirty = ch.meta.documents.Sequence() != before.Sequence()
	return err
}
