package gossip

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"fmt"

	"warren/mesh/identity"
)

// The memberlist library gossips a few bytes of metadata for each member. warren fills them with a
// signed summary of how up to date the member is, so that peers notice when they lack something.
// This file defines that metadata and its binary encoding. Newer releases append fields, so the
// last fields are optional.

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

// Head is the end of a trust log, the signed chain that defines the membership: the hash of its
// last entry, and its length.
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
	// Revoked counts the revocations that the member holds.
	Revoked uint32
	// Revocations is a digest of those revocations.
	Revocations [16]byte
	// Peers is how many peers the member has. It may be minutes old.
	Peers uint16
	// Facts is a digest of the machines' signed keys and endpoints that the member holds. It may be
	// minutes old.
	Facts [8]byte
	// Changes counts the changes (admins' signed edits of members' records) that the member holds.
	Changes uint64
	// SinceSites is how many of those changes come from the first change of a site or a client on.
	// They are counted in a separate field of the signed bytes, which 069cf475 reads.
	SinceSites uint64
	// Power has the flags for sleep and reboot.
	Power Power
}

// meta is the metadata together with the fields that protect it. The member signs it, so that
// nobody can forge it, and counter prevents replays. memberlist believes the claim about a member
// that has the highest incarnation number. ceiling limits that number, so that nobody can raise it
// until the member's own messages are ignored. The layout is:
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
	const optionalSize = 8 + 8 + 1 // changes, since-sites and power
	b := make([]byte, 0, metaFixedSize+optionalSize+ed25519.SignatureSize)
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

	// Fields are identified by position, so SinceSites is also written if only Power is set.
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
// that a later release appends are ignored.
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

	// An optional field is present if there is room for it before the signature.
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
