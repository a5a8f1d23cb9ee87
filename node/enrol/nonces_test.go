package enrol

import (
	"encoding/binary"
	"testing"
	"time"

	"warren/mesh/identity"
)

// However many machines have just joined, those that are joining keep their nonces.
func TestTheOldestNonceMakesRoom(t *testing.T) {
	t.Parallel()
	s, now := NewServer(identity.MeshID{}, nil, nil), time.Now()
	s.now = func() time.Time { now = now.Add(time.Millisecond); return now }
	const joining = 1000
	issued := map[identity.NodeID][32]byte{}
	for n := range uint32(maxNonces + joining) {
		var id identity.NodeID
		binary.BigEndian.PutUint32(id[:], n)
		nonce, err := s.issueNonce(id)
		if err != nil {
			t.Fatal(err)
		}
		if n >= maxNonces {
			issued[id] = nonce
		}
	}
	for id, nonce := range issued {
		if !s.isValidNonce(id, nonce) {
			t.Fatalf("%s has lost its nonce", id.Short())
		}
	}
	if len(s.nonces) > maxNonces {
		t.Errorf("%d nonces are kept", len(s.nonces))
	}
}
