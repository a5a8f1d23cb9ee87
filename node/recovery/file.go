package recovery

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"filippo.io/age"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/archive"
	"warren/node/fault"
)

// Locks says how to encrypt a backup file: for age recipients if there are any, and otherwise with
// the passphrase.
type Locks struct {
	Passphrase string
	Recipients []string
}

// Write encrypts a backup.
func (l Locks) Write(b *warrenv1.Backup) ([]byte, error) {
	var to []age.Recipient
	if len(l.Recipients) > 0 {
		for _, text := range l.Recipients {
			list, err := age.ParseRecipients(strings.NewReader(text))
			if err != nil || len(list) != 1 {
				return nil, fault.New(fault.Invalid, "%.80q is not an age recipient", text).Try("--recipient age1..., as age-keygen prints it")
			}
			to = append(to, list...)
		}
	} else {
		r, err := age.NewScryptRecipient(l.Passphrase)
		if err != nil {
			return nil, fault.New(fault.Invalid, "the passphrase: %w", err)
		}
		r.SetWorkFactor(scryptWorkFactor)
		to = append(to, r)
	}

	var out bytes.Buffer
	if err := archive.Seal(&out, b, to...); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// Keys says how to decrypt a backup file: with identities if there are any, and otherwise with the
// passphrase.
type Keys struct {
	Passphrase string
	// Undecoded holds the raw bytes of the first line of the passphrase's file. Releases up to 069cf475
	// encrypted with those, even if they were UTF-16.
	Undecoded string
	// Identities is the text of an age identity file.
	Identities []byte
}

// byteOrderMark is written by some editors at the start of a file. Backups of the first format
// include it in the passphrase if the passphrase's file had it.
const byteOrderMark = "\ufeff"

// Read decrypts a backup and verifies it.
func (k Keys) Read(file []byte) (*Restoration, error) {
	var identities []age.Identity
	if len(k.Identities) > 0 {
		list, err := parseIdentities(k.Identities)
		if err != nil {
			return nil, fault.New(fault.Invalid, "the age identity: %w", err).Try("the key's own file, saved as UTF-8")
		}
		identities = list
	} else {
		passphrases := []string{k.Passphrase, byteOrderMark + k.Passphrase}
		if k.Undecoded != "" && !slices.Contains(passphrases, k.Undecoded) {
			passphrases = append(passphrases, k.Undecoded)
		}
		for _, text := range passphrases {
			i, err := age.NewScryptIdentity(text)
			if err != nil {
				return nil, fault.New(fault.Invalid, "the passphrase: %w", err)
			}
			identities = append(identities, i)
		}
	}

	b, s, err := archive.Open(file, identities...)
	switch {
	case errors.Is(err, archive.ErrKey):
		return nil, fault.New(fault.Denied, "the passphrase or identity does not open this backup").Because("key").
			Try("again with the right one; a recovery key has to be the one that this mesh had when the backup was made")
	case errors.Is(err, archive.ErrAltered):
		return nil, fault.New(fault.Denied, "the backup is incomplete or was altered, so it was not used").Because("altered").Try("another copy of it")
	case errors.Is(err, archive.ErrFormat):
		return nil, fault.New(fault.Invalid, "a newer version of warren wrote this backup").Try("that version or a newer one")
	case err != nil:
		return nil, fault.New(fault.Invalid, "this backup cannot be used: %w", err)
	}

	// Anybody can encrypt to a public key, so decrypting does not show whose backup this is.
	if !identityMatchesMesh(s.Log(), k.Identities) {
		return nil, fault.New(fault.Denied, "this is a backup of another mesh than that key's, so it was not used").Because("altered").
			Try("another copy of it; if the key's file was typed, check its line mesh id")
	}
	return Prepare(b, s)
}

// NeedsPassphrase reports whether a backup file is encrypted with a passphrase.
func NeedsPassphrase(file []byte) bool {
	header, _, _ := bytes.Cut(file, []byte("\n---"))
	return bytes.Contains(header, []byte("\n-> scrypt "))
}
