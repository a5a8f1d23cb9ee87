package ticket

import (
	"crypto/ed25519"
	"crypto/sha256"
	"slices"
	"sync"

	deskv1 "warren/api/warren/desk/v1"
	"warren/consensus/trust"
)

// maxCachedSignatures limits a Verifier's memory to about a megabyte.
const maxCachedSignatures = 20_000

// Verifier verifies records and caches their valid signatures, because a ticket arrives with all
// its events each time. All other checks are repeated every time. The zero value is ready to use,
// and it is safe for concurrent use.
type Verifier struct {
	mu sync.Mutex
	// validSignatures is keyed by a hash of the public key, the signature and the message.
	validSignatures map[[sha256.Size]byte]bool
	checks          int
}

// Checks returns how many valid signatures v has verified without the help of its cache.
func (v *Verifier) Checks() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.checks
}

// FilterValid returns the records that pass Verify. lastErr is the error of the last record that
// failed, or nil if all passed.
func (v *Verifier) FilterValid(all []*deskv1.TicketRecord, log *trust.Log) (valid []Record, lastErr error) {
	for _, m := range all {
		if r, err := verifyWith(v.verifySignature, m, log); err != nil {
			lastErr = err
		} else {
			valid = append(valid, r)
		}
	}
	return valid, lastErr
}

// verifySignature is ed25519.Verify with a cache.
func (v *Verifier) verifySignature(key ed25519.PublicKey, message, signature []byte) bool {
	if len(key) != ed25519.PublicKeySize || len(signature) != ed25519.SignatureSize {
		return false
	}

	digest := sha256.Sum256(slices.Concat(key, signature, message))
	v.mu.Lock()
	known := v.validSignatures[digest]
	v.mu.Unlock()
	if known {
		return true
	}

	if !ed25519.Verify(key, message, signature) {
		return false
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	if v.validSignatures == nil || len(v.validSignatures) >= maxCachedSignatures {
		v.validSignatures = map[[sha256.Size]byte]bool{}
	}
	v.validSignatures[digest] = true
	v.checks++
	return true
}
