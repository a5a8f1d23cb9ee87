package archive

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

const (
	// Format is the version of the backup layout that Seal writes.
	Format = 1
	// MaxSize is the size of the largest file that Open accepts, in bytes.
	MaxSize = state.MaxSnapshot + 64<<20
)

var (
	// ErrNotBackup means that a file is not a warren backup.
	ErrNotBackup = errors.New("not a backup of warren")
	// ErrKey means that the passphrase or identity does not decrypt the file.
	ErrKey = errors.New("the passphrase or identity does not open it")
	// ErrAltered means that the file was truncated or modified.
	ErrAltered = errors.New("it was cut or altered")
	// ErrFormat means that a newer version of warren wrote the file.
	ErrFormat = errors.New("a newer version of warren wrote it")
)

// Seal writes a controller's backup, encrypted with age for the recipients.
func Seal(to io.Writer, b *warrenv1.Backup, recipients ...age.Recipient) error {
	raw, err := proto.Marshal(b)
	if err != nil {
		return fmt.Errorf("encode backup: %w", err)
	}

	w, err := age.Encrypt(to, recipients...)
	if err != nil {
		return fmt.Errorf("encrypt backup: %w", err)
	}
	if _, err := w.Write(raw); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	if err := w.Close(); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	return nil
}

// magic is the first line of every age file.
const magic = "age-encryption.org/v1\n"

// Open decrypts and verifies a backup file. It returns the backup and the state of its snapshot.
func Open(file []byte, identities ...age.Identity) (*warrenv1.Backup, *state.State, error) {
	if len(file) > MaxSize || !bytes.HasPrefix(file, []byte(magic)) {
		return nil, nil, ErrNotBackup
	}

	plain, err := age.Decrypt(bytes.NewReader(file), identities...)
	var noMatch *age.NoIdentityMatchError
	switch {
	case errors.As(err, &noMatch), errors.Is(err, age.ErrIncorrectIdentity):
		return nil, nil, ErrKey
	case err != nil:
		return nil, nil, fmt.Errorf("%w: %w", ErrAltered, err)
	}

	raw, err := io.ReadAll(plain)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrAltered, err)
	}
	return Decode(raw)
}

// Decode parses and verifies a backup that is already decrypted.
func Decode(raw []byte) (*warrenv1.Backup, *state.State, error) {
	b := &warrenv1.Backup{}
	if err := (proto.UnmarshalOptions{RecursionLimit: 16}).Unmarshal(raw, b); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrNotBackup, err)
	}
	switch {
	case b.GetFormat() == 0:
		return nil, nil, fmt.Errorf("%w: no format", ErrNotBackup)
	case b.GetFormat() > Format:
		return nil, nil, fmt.Errorf("%w: format %d, this one reads %d", ErrFormat, b.GetFormat(), Format)
	}

	s := state.New()
	if err := s.Unmarshal(b.GetSnapshot()); err != nil {
		if errors.Is(err, state.ErrFormat) {
			return nil, nil, errors.Join(ErrFormat, err)
		}
		return nil, nil, errors.Join(ErrAltered, err)
	}

	log := s.Log()
	if log == nil {
		return nil, nil, fmt.Errorf("%w: it holds no mesh", ErrNotBackup)
	}
	return b, s, checkKeys(b, log)
}

// checkKeys checks the keys and names in a backup against the backup's own trust log.
func checkKeys(b *warrenv1.Backup, log *trust.Log) error {
	key, err := identity.NodeKeyFromSeed(b.GetNodeKey())
	if err != nil {
		return fmt.Errorf("%w: node key: %w", ErrNotBackup, err)
	}

	d, ok := log.Device(key.ID())
	switch {
	case !ok || !log.IsController(key.ID()):
		return fmt.Errorf("%w: the node key is no controller's", ErrNotBackup)
	case d.Name != b.GetName() || log.Name() != b.GetMeshName():
		return fmt.Errorf("%w: the names are not those of its trust log", ErrNotBackup)
	case len(b.GetTechnicianKey()) != 0 && len(b.GetTechnicianKey()) != ed25519.SeedSize:
		return fmt.Errorf("%w: a technician's key of %d bytes", ErrNotBackup, len(b.GetTechnicianKey()))
	}
	return nil
}
