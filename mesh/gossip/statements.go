package gossip

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Gossip spreads statements, which are signed messages. Most are "facts": a machine's tunnel keys
// or its endpoints, with a counter that rises with each update. The others are revocations, and
// checkpoints of the audit log. This file encodes the two messages that peers exchange about them:
// a list of statements, and a summary of the statements that a peer already has.

// These are the size limits of those messages.
const (
	// MaxBroadcast is the longest encoded statement that fits a packet. Longer
	// ones go over streams.
	MaxBroadcast = 1100
	// MaxStatement is the longest encoded statement that is accepted. A key or
	// endpoint statement has 2 KiB of payload at most, a revocation less.
	MaxStatement = 4 << 10

	maxStatements = 512  // in one list
	maxFacts      = 4096 // in one summary
	maxRecent     = 512  // revocations that one summary names individually
)

const (
	listFormat       = 1 // the first byte of a list
	summaryFormat    = 1 // the first byte of a summary
	lengthPrefixSize = 2 // bytes before each statement
)

var (
	errList    = errors.New("list of statements not acceptable")
	errSummary = errors.New("summary not acceptable")
)

// appendStatements writes the message that carries encoded statements, in
// packets and streams alike:
//
//	format { length statement }
func appendStatements(b []byte, encoded ...[]byte) []byte {
	b = append(b, listFormat)
	for _, e := range encoded {
		b = binary.BigEndian.AppendUint16(b, uint16(len(e))) // at most MaxStatement
		b = append(b, e...)
	}
	return b
}

// decodeStatements decodes a message from appendStatements. It checks that gossip may carry each
// statement's type, but verifies no signature.
func decodeStatements(b []byte) ([]*warrenv1.Statement, error) {
	if len(b) < 1 || b[0] != listFormat {
		return nil, fmt.Errorf("format: %w", errList)
	}

	var out []*warrenv1.Statement
	for rest := b[1:]; len(rest) > 0; {
		if len(rest) < lengthPrefixSize || len(out) == maxStatements {
			return nil, fmt.Errorf("after %d statements: %w", len(out), errList)
		}
		n := int(binary.BigEndian.Uint16(rest))
		rest = rest[lengthPrefixSize:]
		if n == 0 || n > MaxStatement || n > len(rest) {
			return nil, fmt.Errorf("statement of %d bytes: %w", n, errList)
		}

		s := &warrenv1.Statement{}
		if err := (proto.UnmarshalOptions{RecursionLimit: 8}).Unmarshal(rest[:n], s); err != nil {
			return nil, errors.Join(errList, err)
		}
		if !isGossipType(s) {
			return nil, fmt.Errorf("statement of type %.40q: %w", s.GetType(), errList)
		}

		out = append(out, s)
		rest = rest[n:]
	}
	return out, nil
}

// isGossipType reports whether gossip carries statements of the type of s.
func isGossipType(s *warrenv1.Statement) bool {
	switch identity.Type(s.GetType()) {
	case identity.TypeKeys, identity.TypeEndpoints, identity.TypeRevocation, identity.TypeCheckpoint:
		return true
	default:
		return false
	}
}

// subject is the key under which a newer statement replaces an older one. For a fact it is seven
// bytes of the NodeID, which is a hash, and one byte for the type. Revocations never replace each
// other, so they are keyed by their own hash. So are audit checkpoints, because two that differ
// must both spread to be compared.
type subject [8]byte

// peekSubject returns the subject and counter of a statement, without verifying it.
func peekSubject(s *warrenv1.Statement) (subject, uint64, error) {
	var m interface {
		proto.Message
		GetNode() []byte
		GetCounter() uint64
	}
	kind := byte(0)
	switch identity.Type(s.GetType()) {
	case identity.TypeKeys:
		m = &warrenv1.Keys{}
	case identity.TypeEndpoints:
		m = &warrenv1.Endpoints{}
		kind = 1
	default:
		h := identity.HashOf(s)
		return subject(h[:8]), 0, nil
	}

	if err := proto.Unmarshal(s.GetPayload(), m); err != nil {
		return subject{}, 0, errors.Join(errList, err)
	}
	id := identity.NodeIDOf(m.GetNode())
	return subject(append(id[:7:7], kind)), m.GetCounter(), nil
}

// cachedStatement is a statement with its result from peekSubject.
type cachedStatement struct {
	statement *warrenv1.Statement
	subject   subject
	counter   uint64
}

// statementCache caches peekSubject for the stored statements. They are all compared with a peer's
// several times a minute, and few ever change.
type statementCache struct {
	mu      sync.Mutex
	list    []*warrenv1.Statement
	entries []cachedStatement
}

// entriesFor returns the entries for the newest maxFacts statements of list, skipping any that
// cannot be decoded. The result is shared, and must not be modified.
func (c *statementCache) entriesFor(list []*warrenv1.Statement) []cachedStatement {
	list = list[max(0, len(list)-maxFacts):]
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.Equal(list, c.list) {
		return c.entries
	}

	known := make(map[*warrenv1.Statement]cachedStatement, len(c.entries))
	for _, entry := range c.entries {
		known[entry.statement] = entry
	}

	entries := make([]cachedStatement, 0, len(list))
	for _, s := range list {
		entry, ok := known[s]
		if !ok {
			var err error
			if entry.subject, entry.counter, err = peekSubject(s); err != nil {
				continue
			}
			entry.statement = s
		}
		entries = append(entries, entry)
	}

	c.list = list
	c.entries = entries
	return entries
}

// summary describes a member's statements in a push/pull (memberlist's periodic state exchange), so
// that the peer can send the missing ones. Its layout, with a count before each repeated part, is:
//
//	format count { subject counter } revocationCount revocationDigest count { subject }
type summary struct {
	facts             map[subject]uint64 // the counter of each fact
	revocationCount   uint32             // the number of revocations
	revocationDigest  [16]byte           // the digest of all revocations
	recentRevocations map[subject]bool   // the newest revocations
}

func (s summary) encode() []byte {
	b := []byte{summaryFormat}
	b = binary.BigEndian.AppendUint16(b, uint16(len(s.facts))) // at most maxFacts
	for _, k := range s.sortedSubjects() {
		b = append(b, k[:]...)
		b = binary.BigEndian.AppendUint64(b, s.facts[k])
	}

	b = binary.BigEndian.AppendUint32(b, s.revocationCount)
	b = append(b, s.revocationDigest[:]...)
	b = binary.BigEndian.AppendUint16(b, uint16(len(s.recentRevocations))) // at most maxRecent
	for k := range s.recentRevocations {
		b = append(b, k[:]...)
	}
	return b
}

func (s summary) sortedSubjects() []subject {
	out := make([]subject, 0, len(s.facts))
	for k := range s.facts {
		out = append(out, k)
	}
	slices.SortFunc(out, func(a, b subject) int { return slices.Compare(a[:], b[:]) })
	return out
}

// factsDigest returns a short hash of the summary's facts.
func (s summary) factsDigest() (out [8]byte) {
	h := sha256.New()
	for _, k := range s.sortedSubjects() {
		h.Write(k[:])
		h.Write(binary.BigEndian.AppendUint64(nil, s.facts[k]))
	}
	copy(out[:], h.Sum(nil))
	return out
}

func decodeSummary(b []byte) (summary, error) {
	s := summary{facts: map[subject]uint64{}, recentRevocations: map[subject]bool{}}
	bad := func() (summary, error) {
		return summary{}, fmt.Errorf("%d bytes: %w", len(b), errSummary)
	}
	if len(b) < 3 || len(b) > maxSummary || b[0] != summaryFormat {
		return bad()
	}

	// Each fact takes 16 bytes. The 22 bytes after the facts are the number of revocations (4),
	// their digest (16) and the number of recent revocations (2).
	n := int(binary.BigEndian.Uint16(b[1:]))
	rest := b[3:]
	if n > maxFacts || len(rest) < 16*n+22 {
		return bad()
	}
	for range n {
		s.facts[subject(rest[:8])] = binary.BigEndian.Uint64(rest[8:])
		rest = rest[16:]
	}

	s.revocationCount = binary.BigEndian.Uint32(rest)
	copy(s.revocationDigest[:], rest[4:])
	n = int(binary.BigEndian.Uint16(rest[20:]))
	rest = rest[22:]
	if n > maxRecent || len(rest) != 8*n {
		return bad()
	}
	for range n {
		s.recentRevocations[subject(rest[:8])] = true
		rest = rest[8:]
	}
	return s, nil
}

// DigestRevocations returns a hash of a set of revocations that does not depend on their order.
func DigestRevocations(all []*warrenv1.Statement) (out [16]byte) {
	if len(all) == 0 {
		return out
	}

	hashes := make([][32]byte, len(all))
	for i, s := range all {
		hashes[i] = identity.HashOf(s)
	}
	slices.SortFunc(hashes, func(a, b [32]byte) int { return slices.Compare(a[:], b[:]) })

	h := sha256.New()
	for _, x := range hashes {
		h.Write(x[:])
	}
	copy(out[:], h.Sum(nil))
	return out
}

// recentlySeen holds the hashes of the latest merged statements, so that each of their many
// duplicates costs only one hash.
type recentlySeen struct {
	limit int
	set   map[[32]byte]struct{}
	ring  [][32]byte
	next  int
}

func newRecentlySeen(n int) *recentlySeen {
	return &recentlySeen{limit: n, set: map[[32]byte]struct{}{}}
}

func (r *recentlySeen) has(h [32]byte) bool {
	_, ok := r.set[h]
	return ok
}

func (r *recentlySeen) add(h [32]byte) {
	if r.has(h) {
		return
	}

	if len(r.ring) < r.limit {
		r.ring = append(r.ring, h)
	} else {
		delete(r.set, r.ring[r.next])
		r.ring[r.next] = h
		r.next = (r.next + 1) % len(r.ring)
	}
	r.set[h] = struct{}{}
}
