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

// extendPart is like trust.Log.ExtendPart, but checks the signatures in batches and on all CPUs,
// since they take most of the time of joining an old mesh.
//
// Batches follow ZIP 215, which accepts a few signatures that crypto/ed25519 rejects. Only the
// owner of a key can make such signatures, and controllers commit none, because they check each
// signature individually.
func extendPart(log *trust.Log, entries, revocations []*warrenv1.Statement) (*trust.Log, error) {
	var signatures batchVerifier
	longer, err := log.ExtendPartWith(signatures.add, entries, revocations)
	if !signatures.allValid() {
		return log.ExtendPart(entries, revocations) // its error names the invalid entry
	}
	return longer, err
}

// batchVerifier checks signatures in the background. After any add, the caller must call allValid.
type batchVerifier struct {
	next    ed25519consensus.BatchVerifier
	count   int
	running sync.WaitGroup
	invalid atomic.Bool
}

// add queues a signature. It always returns true; allValid has the real result.
func (b *batchVerifier) add(key ed25519.PublicKey, message, signature []byte) bool {
	b.next.Add(key, message, signature)
	b.count++
	if b.count == batchSize {
		b.startBatch()
	}
	return true
}

func (b *batchVerifier) startBatch() {
	full := b.next
	b.next = ed25519consensus.NewPreallocatedBatchVerifier(batchSize)
	b.count = 0
	b.running.Go(func() {
		if !full.Verify() {
			b.invalid.Store(true)
		}
	})
}

func (b *batchVerifier) allValid() bool {
	if b.count > 0 {
		b.startBatch()
	}
	b.running.Wait()
	return !b.invalid.Load()
}
