package gossip

import (
	"crypto/ed25519"
	"testing"

	"warren/mesh/identity"
)

// TestMetaOfEarlierVersions: they say nothing of changes, and read past ours.
func TestMetaOfEarlierVersions(t *testing.T) {
	var mesh identity.MeshID
	k := testKey(1, 1)
	ours := signMeta(k, mesh, meta{Told: Told{Head: headOf(3), Facts: [8]byte{9}, Changes: 5}, counter: 7})
	if m, err := openMeta(mesh, ours); err != nil || m.Changes != 5 || m.Facts != [8]byte{9} {
		t.Errorf("ours is %+v, %v", m, err)
	}
	theirs := append([]byte(nil), ours[:metaFixedSize]...)
	theirs = append(theirs, ed25519.Sign(k.Signer(), metaSigningInput(mesh, theirs))...)
	if m, err := openMeta(mesh, theirs); err != nil || m.Changes != 0 || m.Facts != [8]byte{9} {
		t.Errorf("an earlier version's is %+v, %v", m, err)
	}
}

func TestMetaHidesChangesFromVersionsWithoutSites(t *testing.T) {
	var mesh identity.MeshID
	k := testKey(1, 1)
	ours := signMeta(k, mesh, meta{Told: Told{Changes: 5, SinceSites: 3}})
	if m, err := openMeta(mesh, ours); err != nil || m.Changes != 5 {
		t.Errorf("this version reads %d changes, %v", m.Changes, err)
	}
	if m, _, err := decodeMeta(ours[:len(ours)-8]); err != nil || m.Changes != 2 {
		t.Errorf("without the last field it reads %d changes, %v", m.Changes, err)
	}
}
