package gossip

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"fmt"

	"warren/mesh/identity"
)

// MaxMeta is memberlist's limit on a member's metadata, in bytes. Our metadata has 197 to 206
// bytes.
const MaxMeta = 512

const (
	metaFormat = 1
	// metaDomain is signed with the metadata, so that the signature is valid for no other purpose.
	metaDomain    = "warren/gossip-meta/v1\n"
	metaFixedSize = 1 + ed25519.PublicKeySize + 8 + 4 + 2 + 8 + 32 + 8 + 4 + 16 + 2 + 8
)

var errMeta = errors.New("meta not acceptable")

// Roles is a bit set of the roles in a member's record.
type Roles uint16

// The roles of the trust log.
const (
	Controller Roles = 1 << iota
	Gateway
	Technician
	Device
	Relay
)

// Head is the end of a trust log.
type Head struct {
	Hash    [32]byte
	Entries uint64
}

// Told is the metadata that a member announces about itself. It may be untrue, and serves only as a
// hint that there is something to fetch from the member.
type Told struct {
	Roles Roles
	Head  Head
	// Policy is the revision of the policy text the member holds.
	Policy uint64
	// Revoked counts the revocations the member holds, and Revocations is a
	// digest of them.
	Revoked     uint32
	Revocations [16]byte
	// Peers is how many peers the member had, and Facts a digest of its key and endpoint
	// statements, at the time of the announcement. Both may be minutes old.
	Peers uint16
	Facts [8]byte
	// Changes counts the changes to members' records that the member holds. It is zero for warren
	// versions without such changes.
	Changes uint64
	// SinceSites is how many of those changes a version without sites cannot read. They are counted
	// in a separate field on the wire, or those versions would keep asking for them.
	SinceSites uint64
	// Power is zero for versions that do not announce sleep.
	Power Power
}

// meta is the wire form of Told. The member signs it, so that nobody can forge it. counter prevents
// replays. ceiling is the highest memberlist incarnation number for which it is valid, so that
// nobody can raise the member's incarnation until its own messages are ignored. The layout is:
//
//	format key counter ceiling roles entries head policy revoked
//	revocations peers facts [changes [since-sites [power [later fields]]]] signature
type meta struct {
	Told
	node    identity.NodeID
	counter uint64
	ceiling uint32
}

// signMeta encodes and signs m.
func signMeta(key identity.NodeKey, mesh identity.MeshID, m meta) []byte {
	b := make([]byte, 0, metaFixedSize+17+ed25519.SignatureSize)
	b = append(b, metaFormat)
	b = append(b, key.Public()...)
	b = binary.BigEndian.AppendUint64(b, m.counter)
	b = binary.BigEndian.AppendUint32(b, m.ceiling)
	b = binary.BigEndian.AppendUint16(b, uint16(m.Roles))
	b = binary.BigEndian.AppendUint64(b, m.Head.Entries)
	b = append(b, m.Head.Hash[:]...)
	b = binary.BigEndian.AppendUint64(b, m.Policy)
	b = binary.BigEndian.AppendUint32(b, m.Revoked)
	b = append(b, m.Revocations[:]...)
	b = binary.BigEndian.AppendUint16(b, m.Peers)
	b = append(b, m.Facts[:]...)

	b = binary.BigEndian.AppendUint64(b, m.Changes-m.SinceSites)
	if m.SinceSites > 0 || m.Power != 0 {
		b = binary.BigEndian.AppendUint64(b, m.SinceSites)
	}
	if m.Power != 0 {
		b = append(b, byte(m.Power))
	}

	return append(b, ed25519.Sign(key.Signer(), metaSigningInput(mesh, b))...)
}

func metaSigningInput(mesh identity.MeshID, body []byte) []byte {
	return bytes.Join([][]byte{[]byte(metaDomain), mesh[:], body}, nil)
}

// openMeta decodes b, and verifies that the node that it describes has signed it for mesh. Fields
// that a later version appends are ignored.
func openMeta(mesh identity.MeshID, b []byte) (meta, error) {
	m, key, err := decodeMeta(b)
	if err != nil {
		return meta{}, err
	}

	body := b[:len(b)-ed25519.SignatureSize]
	signature := b[len(b)-ed25519.SignatureSize:]
	if !ed25519.Verify(key, metaSigningInput(mesh, body), signature) {
		return meta{}, fmt.Errorf("bad signature: %w", errMeta)
	}
	return m, nil
}

// decodeMeta decodes b without verifying its signature.
func decodeMeta(b []byte) (meta, ed25519.PublicKey, error) {
	if len(b) > MaxMeta || len(b) < metaFixedSize+ed25519.SignatureSize {
		return meta{}, nil, fmt.Errorf("%d bytes: %w", len(b), errMeta)
	}
	if b[0] != metaFormat {
		return meta{}, nil, fmt.Errorf("format %d: %w", b[0], errMeta)
	}

	rest := b[1:]
	next := func(n int) []byte {
		out := rest[:n]
		rest = rest[n:]
		return out
	}

	var m meta
	key := ed25519.PublicKey(bytes.Clone(next(ed25519.PublicKeySize)))
	m.node = identity.NodeIDOf(key)
	m.counter = binary.BigEndian.Uint64(next(8))
	m.ceiling = binary.BigEndian.Uint32(next(4))
	m.Roles = Roles(binary.BigEndian.Uint16(next(2)))
	m.Head.Entries = binary.BigEndian.Uint64(next(8))
	copy(m.Head.Hash[:], next(32))
	m.Policy = binary.BigEndian.Uint64(next(8))
	m.Revoked = binary.BigEndian.Uint32(next(4))
	copy(m.Revocations[:], next(16))
	m.Peers = binary.BigEndian.Uint16(next(2))
	copy(m.Facts[:], next(8))

	if len(rest) >= 8+ed25519.SignatureSize {
		m.Changes = binary.BigEndian.Uint64(next(8))
	}
	if len(rest) >= 8+ed25519.SignatureSize {
		m.SinceSites = binary.BigEndian.Uint64(next(8))
		m.Changes += m.SinceSites
		if len(rest) > ed25519.SignatureSize {
			m.Power = Power(next(1)[0])
		}
	}
	return m, key, nil
}
