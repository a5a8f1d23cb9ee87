package desk

import (
	"sync"

	"warren/consensus/document"
	"warren/feature/desk/ticket"
	"warren/node/host"
)

// eraser erases the tickets of offboarded customers. The erasure times come from the customers'
// profiles, which only admins can sign, and which every controller has verified itself.
type eraser struct {
	mu sync.Mutex
	// appliedSequence is the Sequence of the set of documents whose erasures were applied last.
	appliedSequence uint64
	// err is nil unless some of those erasures failed.
	err error
}

// openStore returns the controller's ticket store, after applying any new erasures.
func (s *server) openStore() (*ticket.Store, error) {
	store, err := s.tickets.open()
	if err != nil {
		return nil, err
	}
	s.eraser.applyErasures(store, s.host.Controller.Documents())
	return store, nil
}

// applyErasures carries out the erasures in documents. It does nothing if the documents have not
// changed since the last successful call. Concurrent callers wait for each other, so that none sees
// a ticket that is being erased.
func (e *eraser) applyErasures(store *ticket.Store, documents document.Set) {
	e.mu.Lock()
	defer e.mu.Unlock()
	// Skip documents that are older than the applied ones. The same documents are applied again
	// only after a failure.
	if documents.Sequence() < e.appliedSequence || documents.Sequence() == e.appliedSequence && e.err == nil {
		return
	}
	e.appliedSequence = documents.Sequence()
	e.err = store.Erase(host.Erasures(documents))
}

func (e *eraser) lastError() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.err
}
