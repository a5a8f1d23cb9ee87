package view

import (
	"crypto/ed25519"
	"sync"
	"sync/atomic"

	"github.com/hdevalence/ed25519consensus"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
)

// batchSize is how many signatures are checked together.
const batchSize = 64

// extendPart is Log.ExtendPart, but checks the signatures in batches and on all processors, since they take
// most of the time of joining an old mesh.
//
// Batches follow ZIP 215, which accepts a few signatures that crypto/ed25519 refuses. Only the owner of a
// key can make those, and controllers order none, because they check each signature by itself.
func extendPart(log *trust.Log, entries, revocations []*warrenv1.Statement) (*trust.Log, error) {
	var signatures batches
	longer, err := log.ExtendPartWith(signatures.add, entries, revocations)
	if !signatures.allValid() {
		return log.ExtendPart(entries, revocations) // which names the entry
	}
	return longer, err
}

// batches checks signatures in the background. Whoever has added any has to call allValid.
type batches struct {
	next    ed25519consensus.BatchVerifier
	count   int
	running sync.WaitGroup
	invalid atomic.Bool
}

func (b *batches) add(key ed25519.PublicKey, message, signature []byte) bool {
	b.next.Add(key, message, signature)
	b.count++
	if b.count == batchSize {
		b.start()
	}
	return true
}

func (b *batches) start() {
	full := b.next
	b.next = ed25519consensus.NewPreallocatedBatchVerifier(batchSize)
	b.count = 0
	b.running.Go(func() {
		if !full.Verify() {
			b.invalid.Store(true)
		}
	})
}

func (b *batches) allValid() bool {
	if b.count > 0 {
		b.start()
	}
	b.running.Wait()
	return !b.invalid.Load()
}
