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

// Site is the public name.
type Site interface {
	Address() (publish.Address, error)
	CheckCAA(context.Context) error
}

// Store keeps the passkeys of this machine's technician.
type Store struct {
	Host *host.Host
	Site Site

	// mu is held while the file is written, so that the file and the list change in one order.
	mu           sync.Mutex
	challengeKey string // empty until the file has been read
	passkeys     []*passkey
	pairing      pairing
}

// passkey is one paired phone.
type passkey struct {
	Name string `json:"name"`
	Host string `json:"host"`
	// UID is the local user who has paired it, and for whom it acts.
	UID       int       `json:"uid"`
	ID        []byte    `json:"id"`
	PublicKey []byte    `json:"public_key"`
	BearerKey string    `json:"bearer_key"`
	Paired    time.Time `json:"paired"`
	LastUsed  time.Time `json:"last_used"`
	// Synced is nil until a passkey that an earlier version paired has signed in again.
	Synced *bool `json:"synced,omitempty"`

	// lastChallenge is the expiry of the newest challenge that it has answered. Only later ones count.
	lastChallenge time.Time
	// signedOut is closed when its bearers end before their time.
	signedOut chan struct{}
}

// pairing is a link that waits for a phone.
type pairing struct {
	name, token, origin string
	uid                 int
	expires             time.Time
}

func (p pairing) waits() bool { return time.Now().Before(p.expires) }

// load reads the file the first time. It, save and named are called with s.mu held.
func (s *Store) load() error {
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

// save leaves no earlier generation of the file, which would bring a removed passkey back.
func (s *Store) save(passkeys []*passkey) error {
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

func (s *Store) named(name string) *passkey {
	if i := slices.IndexFunc(s.passkeys, func(key *passkey) bool { return key.Name == name }); i >= 0 {
		return s.passkeys[i]
	}
	return nil
}

// note adds a line to the audit log.
func (s *Store) note(what string) {
	self := &s.Host.Machine
	technician, _ := self.Trust().TechnicianOfNode(self.ID)
	s.Host.Activity.Note(auditqueue.Event{
		Kind: warrenv1.NoteKind_NOTE_KIND_NOTED, Session: session.NewID(), Technician: technician.Key, From: self.ID, Verb: "passkey", Cause: what, Time: time.Now(),
	})
}
