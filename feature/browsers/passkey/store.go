package passkey

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/feature/browsers/publish"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/platform"
	"warren/session"
)

// Site gives access to this machine's public name. publish.Publisher implements it.
type Site interface {
	Address() (publish.Address, error)
	CheckCAA(context.Context) error
}

// Store keeps the passkeys of this machine's technician.
type Store struct {
	Host *host.Host
	Site Site

	// mu is held even while the file is written, so that the file and the list change in the same
	// order.
	mu           sync.Mutex
	challengeKey string // the HMAC key for challenges; empty until the file has been read
	passkeys     []*passkey
	pairing      pairing
}

// passkey is one paired phone.
type passkey struct {
	Name string `json:"name"`
	// Host is the public name for which the passkey was made.
	Host string `json:"host"`
	// UID is the local user who paired the phone. The phone acts as that user.
	UID       int    `json:"uid"`
	ID        []byte `json:"id"`
	PublicKey []byte `json:"public_key"`
	// BearerKey is the HMAC key for the passkey's bearer tokens.
	BearerKey string    `json:"bearer_key"`
	Paired    time.Time `json:"paired"`
	LastUsed  time.Time `json:"last_used"`
	// Synced says whether the passkey's provider may copy it to other devices. It is nil for a
	// passkey that an earlier version of warren paired, until that passkey signs in again.
	Synced *bool `json:"synced,omitempty"`

	// lastChallengeExpiry identifies the newest challenge that the passkey has answered. Only
	// challenges that expire later are accepted, which prevents replays.
	lastChallengeExpiry time.Time
	// signedOut is closed when a sign-out or the passkey's removal invalidates its bearer tokens.
	signedOut chan struct{}
}

// pairing is a link with which a phone can register a passkey. The zero value means that there is
// no link.
type pairing struct {
	name, token, origin string
	uid                 int
	expires             time.Time
}

func (p pairing) isPending() bool { return time.Now().Before(p.expires) }

// loadOnce reads the passkeys from their file, unless that has been done. s.mu must be held.
func (s *Store) loadOnce() error {
	if s.challengeKey != "" {
		return nil
	}

	path := s.Host.Machine.Files.PasskeysPath()
	var stored []*passkey
	data, _, err := platform.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &stored)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fault.New(fault.Internal, "read the passkeys: %w", err).Try("delete %s, and pair again", path)
	}

	for _, key := range stored {
		key.signedOut = make(chan struct{})
	}
	s.passkeys = stored
	s.challengeKey = rand.Text()
	return nil
}

// savePasskeys replaces the passkeys in the file and then in memory. It keeps no earlier generation
// of the file, which could bring a removed passkey back. s.mu must be held.
func (s *Store) savePasskeys(passkeys []*passkey) error {
	data, err := json.Marshal(passkeys)
	if err != nil {
		return err
	}
	if err := platform.Overwrite(s.Host.Machine.Files.PasskeysPath(), data, 0o600); err != nil {
		return err
	}
	s.passkeys = passkeys
	return nil
}

// findByName returns the passkey with that name, or nil. s.mu must be held.
func (s *Store) findByName(name string) *passkey {
	if i := slices.IndexFunc(s.passkeys, func(key *passkey) bool { return key.Name == name }); i >= 0 {
		return s.passkeys[i]
	}
	return nil
}

// recordAudit adds a line to the audit log.
func (s *Store) recordAudit(message string) {
	self := &s.Host.Machine
	technician, _ := self.Trust().TechnicianOfNode(self.ID)
	s.Host.Activity.Note(auditqueue.Event{
		Kind: warrenv1.NoteKind_NOTE_KIND_NOTED, Session: session.NewID(), Technician: technician.Key, From: self.ID, Verb: "passkey", Cause: message, Time: time.Now(),
	})
}
