package ticket

import (
	"crypto/ed25519"
	"crypto/sha256"
	"slices"
	"sync"

	deskv1 "warren/api/warren/desk/v1"
	"warren/consensus/trust"
)

// maxRemembered bounds the memory of a Verifier to about a megabyte.
const maxRemembered = 20_000

// Verifier remembers valid signatures, since a ticket comes with all its events each time. It checks
// everything else again. The zero value is ready, and it is safe for concurrent use.
type Verifier struct {
	mu     sync.Mutex
	valid  map[[sha256.Size]byte]bool
	checks int
}

// Checks returns how many valid signatures it has had to verify.
func (v *Verifier) Checks() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.checks
}

// Valid returns the records that pass Verify, and why the last of the others does not.
func (v *Verifier) Valid(all []*deskv1.TicketRecord, log *trust.Log) (valid []Record, invalid error) {
	for _, m := range all {
		if r, err := verifyWith(v.isSigned, m, log); err != nil {
			invalid = err
		} else {
			valid = append(valid, r)
		}
	}
	return valid, invalid
}

func (v *Verifier) isSigned(key ed25519.PublicKey, message, signature []byte) bool {
	if len(key) != ed25519.PublicKeySize || len(signature) != ed25519.SignatureSize {
		return false
	}
	digest := sha256.Sum256(slices.Concat(key, signature, message))
	v.mu.Lock()
	known := v.valid[digest]
	v.mu.Unlock()
	if known {
		return true
	}

	if !ed25519.Verify(key, message, signature) {
		return false
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	if v.valid == nil || len(v.valid) >= maxRemembered {
		v.valid = map[[sha256.Size]byte]bool{}
	}
	v.valid[digest] = true
	v.checks++
	return true
}
