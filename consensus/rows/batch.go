package rows

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// The register lists a firm's hardware, software and services as rows of text. A technician signs a
// batch: a header with one entry for each row, which has the hash of the row's body (a salt and the
// text). The bodies are outside the signature, so one can be dropped while the rest still verify.
// Removing a row adds a version without a body; erasing drops the row's earlier versions.

// Limits of the register's rows. All controllers have to refuse the same batches, so changing a
// limit needs a new format (version) of the Raft commands.
const (
	// MaxRows bounds the rows of one command.
	MaxRows = 500
	// MaxText bounds the text of a row, in bytes.
	MaxText = 64 << 10
	// MaxBytes bounds a Set with its history.
	MaxBytes = 96 << 20
	// History is how many versions of a row are kept.
	History = 10
	// saltSize is in base32 characters of five bits each. The salt keeps an erased text from being
	// guessed from its hash.
	saltSize = 20
)

// The reasons why rows are refused. Errors of packages trust and identity are passed through.
var (
	ErrInvalid = errors.New("rows not acceptable")
	ErrStale   = errors.New("not the row's next revision")
	ErrFull    = errors.New("the register is full")
)

// ID identifies a row or a change. It is random, so that it reveals nothing about an erased row.
type ID uint64

// NewID returns a random ID.
func NewID() ID {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return ID(binary.BigEndian.Uint64(b[:]))
}

// String formats the ID with a leading letter, so that no spreadsheet takes it for a number.
func (id ID) String() string { return fmt.Sprintf("r%016x", uint64(id)) }

// ParseID parses a result of ID.String.
func ParseID(text string) (ID, bool) {
	digits, ok := strings.CutPrefix(text, "r")
	if !ok || len(digits) != 16 {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 16, 64)
	return ID(n), err == nil
}

// Draft is a batch of row versions before it is signed.
type Draft struct {
	Table    string
	Customer string // a customer's code; empty for the service provider's own rows
	Cause    string // one word, such as "edit", "import" or "undo"
	Change   ID     // shared by all batches of one edit or import
	Rows     []DraftRow
}

// DraftRow is the next version of a row.
type DraftRow struct {
	ID       ID
	Revision uint32
	// Text is ignored if Removed is set.
	Text    string
	Removed bool
	// Erases drops the row's earlier versions.
	Erases bool
}

// Sign salts the texts and signs their hashes.
func (d Draft) Sign(mesh identity.MeshID, key ed25519.PrivateKey) (*warrenv1.SignedRows, error) {
	h := &warrenv1.RowBatch{Mesh: mesh[:], Table: d.Table, Customer: d.Customer, Change: uint64(d.Change), Cause: d.Cause}
	out := &warrenv1.SignedRows{Bodies: make([]string, len(d.Rows))}
	for i, r := range d.Rows {
		e := &warrenv1.RowEntry{Id: uint64(r.ID), Revision: r.Revision, Erases: r.Erases}
		if !r.Removed {
			out.Bodies[i] = rand.Text()[:saltSize] + r.Text
			e.Hash = hashBody(out.Bodies[i])
		}
		h.Entries = append(h.Entries, e)
	}

	var err error
	out.Batch, err = identity.Sign(identity.TypeRows, h, key)
	return out, err
}

// Batch holds the fields that all row versions under one verified signature share. It is immutable.
type Batch struct {
	Table, Customer, Cause string
	Change                 ID
	// Author is the technician's name.
	Author string
	// Sequence and Time are assigned by the controllers, and are not signed.
	Sequence uint64
	Time     time.Time
	// Erases means that the batch drops the history of some row.
	Erases bool

	statement *warrenv1.Statement
}

// Claimed returns the header of m and the key that claims to have signed it. Nothing is verified.
func Claimed(m *warrenv1.SignedRows) (*warrenv1.RowBatch, ed25519.PublicKey) {
	h := &warrenv1.RowBatch{}
	signatures := m.GetBatch().GetSignatures()
	if len(signatures) != 1 || identity.Decode(m.GetBatch(), identity.TypeRows, h) != nil {
		return nil, nil
	}
	return h, signatures[0].GetKey()
}

// verifyBatch verifies a stored batch. It checks only the properties that stay true, since the
// author may have been revoked afterwards, and bodies may have been dropped.
func verifyBatch(stored *warrenv1.StoredRows, log *trust.Log) (*Batch, []*warrenv1.RowEntry, error) {
	m := stored.GetRows()
	h := &warrenv1.RowBatch{}
	signers, err := identity.Open(m.GetBatch(), identity.TypeRows, h)
	if err != nil {
		return nil, nil, err
	}

	author, known := log.Technician(signers[0])
	if !known || len(signers) != 1 {
		return nil, nil, fmt.Errorf("%w: rows have to be signed by one technician", trust.ErrUnauthorised)
	}
	if flaw := findFlaw(h, m.GetBodies(), log.Mesh()); flaw != "" {
		return nil, nil, fmt.Errorf("%w: a batch %s", ErrInvalid, flaw)
	}

	b := &Batch{
		Table: h.GetTable(), Customer: h.GetCustomer(), Cause: h.GetCause(), Change: ID(h.GetChange()), Author: author.Name,
		Sequence: stored.GetSequence(), Time: time.UnixMilli(stored.GetTime()).UTC(), statement: m.GetBatch(),
	}
	for _, e := range h.GetEntries() {
		b.Erases = b.Erases || e.GetErases()
	}
	return b, h.GetEntries(), nil
}

// findFlaw describes how a batch is malformed, or returns "" if it is well-formed.
func findFlaw(h *warrenv1.RowBatch, bodies []string, mesh identity.MeshID) string {
	switch n := len(h.GetEntries()); {
	case !bytes.Equal(h.GetMesh(), mesh[:]):
		return "is of another mesh"
	case !identity.ValidName(h.GetTable()), !identity.ValidName(h.GetCause()), h.GetCustomer() != "" && !identity.ValidName(h.GetCustomer()):
		return "has an impossible table, cause or customer"
	case n == 0 || n > MaxRows || n != len(bodies):
		return fmt.Sprintf("has %d rows and %d bodies", n, len(bodies))
	}

	seen := make(map[uint64]bool, len(bodies))
	for i, e := range h.GetEntries() {
		switch body := bodies[i]; {
		case seen[e.GetId()], e.GetRevision() == 0, len(e.GetHash()) != 0 && len(e.GetHash()) != sha256.Size:
			return "has a row twice, or with an impossible revision or hash"
		case body == "": // nothing to check: the row is removed, or its body was dropped
		case len(body) < saltSize || len(body) > saltSize+MaxText:
			return fmt.Sprintf("has a row without a salt, or of over %d bytes", MaxText)
		case !bytes.Equal(e.GetHash(), hashBody(body)):
			return "has a row that is not what was signed"
		}
		seen[e.GetId()] = true
	}
	return ""
}

// snapshotSize returns how many bytes of a snapshot the batch takes without its bodies, or a little
// more. Each body's length and tag take less than an eighth of its entry.
func (b *Batch) snapshotSize() int { return 40 + proto.Size(b.statement)*5/4 }

func hashBody(body string) []byte {
	sum := sha256.Sum256([]byte(body))
	return sum[:]
}
