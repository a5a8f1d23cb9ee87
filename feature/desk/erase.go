package desk

import (
	"sync"

	"warren/consensus/document"
	"warren/feature/desk/ticket"
	"warren/node/host"
)

// eraser carries out the erasures in the customers' profiles. Only admins can sign those, and
// every controller has verified them itself.
type eraser struct {
	mu sync.Mutex
	// applied is the Sequence of the documents whose erasures were carried out last.
	applied uint64
	// err is why some of them have failed.
	err error
}

// open returns the store, without the tickets that are erased by now.
func (k *keeper) open() (*ticket.Store, error) {
	store, err := k.tickets.open()
	if err != nil {
		return nil, err
	}
	k.eraser.apply(store, k.host.Controller.Documents())
	return store, nil
}

// apply does nothing while the documents stay the same, unless it has failed. Callers wait for
// each other, so that none gets to see a ticket that is being erased.
func (e *eraser) apply(store *ticket.Store, documents document.Set) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if documents.Sequence() < e.applied || documents.Sequence() == e.applied && e.err == nil {
		return
	}
	e.applied = documents.Sequence()
	e.err = store.Erase(host.Erasures(documents))
}

func (e *eraser) failure() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.err
}
