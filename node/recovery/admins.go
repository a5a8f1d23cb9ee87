package recovery

import (
	"bytes"
	"crypto/ed25519"
	"encoding/pem"
	"io"
	"regexp"
	"slices"
	"time"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"golang.org/x/crypto/ssh"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/archive"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/internal/textfile"
	"warren/node/statedir"
)

// This file encrypts files, such as backups, with age so that any admin can open them. So can the
// holder of the recovery key, the mesh's emergency key, which is printed in recovery.txt. In age's
// terms, a recipient is a public key, and an identity is a private key.

// AdminKeys returns the public keys to which files for the admins are encrypted: the key of each
// current admin, and the recovery key.
func AdminKeys(log *trust.Log, now time.Time) (out []ed25519.PublicKey) {
	for _, t := range log.Technicians() {
		if t.Admin && policy.Admits(log, t, now) {
			out = append(out, t.Key)
		}
	}

	if key := log.RecoveryKey(); len(key) == ed25519.PublicKeySize {
		out = append(out, key)
	}
	return out
}

// AdminOutlivesControllers reports whether some admin works from a machine that is not a
// controller, so that an admin's key survives the loss of all controllers.
func AdminOutlivesControllers(log *trust.Log) bool {
	return slices.ContainsFunc(log.Technicians(), func(t trust.Technician) bool {
		machine, _ := log.Device(t.Node)
		isAdmin := t.Admin && policy.Admits(log, t, time.Now())
		return isAdmin && !machine.Gone() && !log.IsController(t.Node)
	})
}

// sshRecipients converts keys to age's SSH recipients, so that the age tool can decrypt the file.
func sshRecipients(keys []ed25519.PublicKey) (out []age.Recipient, _ error) {
	for _, key := range keys {
		public, err := ssh.NewPublicKey(key)
		if err != nil {
			return nil, err
		}
		r, err := agessh.NewEd25519Recipient(public)
		if err != nil {
			return nil, err
		}
		out = append(out, r)
	}
	return out, nil
}

// Encrypt returns an age file that the holder of any of the keys can decrypt.
func Encrypt(text []byte, keys []ed25519.PublicKey) ([]byte, error) {
	to, err := sshRecipients(keys)
	if err != nil {
		return nil, err
	}

	var file bytes.Buffer
	w, err := age.Encrypt(&file, to...)
	if err == nil {
		_, _ = w.Write(text) // Close returns its error too
		err = w.Close()
	}
	return file.Bytes(), err
}

// Decrypt is the reverse of Encrypt.
func Decrypt(file []byte, key ed25519.PrivateKey) ([]byte, error) {
	ageIdentity, err := agessh.NewEd25519Identity(key)
	if err != nil {
		return nil, err
	}
	r, err := age.Decrypt(bytes.NewReader(file), ageIdentity)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// IdentityOfFile converts the text of recovery.txt to an identity: the key in OpenSSH's format,
// followed by the file's "mesh id" line, which identityMatchesMesh checks.
func IdentityOfFile(text []byte) ([]byte, error) {
	key, err := statedir.ReadRecoveryKey(text)
	if err != nil {
		return nil, err
	}
	identity, err := Identity(key)
	return append(identity, regexp.MustCompile(`(?m)^mesh id \w+`).Find(textfile.DecodeLenient(text))...), err
}

// Identity encodes a key in OpenSSH's format, which Keys.Read and the age tool accept.
func Identity(key ed25519.PrivateKey) ([]byte, error) {
	block, err := ssh.MarshalPrivateKey(key, "warren")
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(block), nil
}

// WriteFor encrypts a backup to keys of admins or to the recovery key. It removes the technician's
// key from b, because nobody else must get that key.
func WriteFor(b *warrenv1.Backup, keys ...ed25519.PublicKey) ([]byte, error) {
	b.TechnicianKey = nil
	b.LockedTechnicianKey = nil

	to, err := sshRecipients(keys)
	if err != nil {
		return nil, err
	}

	var file bytes.Buffer
	err = archive.Seal(&file, b, to...)
	return file.Bytes(), err
}

// parseIdentities parses an age identity file, or the output of Identity.
func parseIdentities(text []byte) ([]age.Identity, error) {
	start := bytes.Index(text, []byte("-----BEGIN OPENSSH PRIVATE KEY"))
	if start < 0 {
		return age.ParseIdentities(bytes.NewReader(text))
	}
	sshIdentity, err := agessh.ParseIdentity(text[start:])
	return []age.Identity{sshIdentity}, err
}

// identityMatchesMesh reports whether an identity from Identity belongs to the mesh of log. Native
// age identities pass. Anyone can encrypt to the admins' public keys, so a backup store could
// otherwise substitute a mesh of its own. Such a mesh can list the same keys, but cannot have the
// ID that the recovery key's file names.
func identityMatchesMesh(log *trust.Log, identity []byte) bool {
	if named := regexp.MustCompile(`(?m)^mesh id (\w+)`).FindSubmatch(identity); named != nil && string(named[1]) != log.Mesh().String() {
		return false
	}

	raw, _ := ssh.ParseRawPrivateKey(identity) // fails for a native age identity
	key, ok := raw.(*ed25519.PrivateKey)
	if !ok {
		return true
	}

	public, _ := key.Public().(ed25519.PublicKey)
	t, _ := log.Technician(public)
	return t.Admin || public.Equal(log.RecoveryKey())
}
