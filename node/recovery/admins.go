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
	"warren/node/statedir"
)

// AdminKeys are those that open what is encrypted to the admins: the key of each, and the recovery key.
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

// AdminOutlivesControllers tells that some admin works from a machine that is no controller.
func AdminOutlivesControllers(log *trust.Log) bool {
	return slices.ContainsFunc(log.Technicians(), func(t trust.Technician) bool {
		machine, _ := log.Device(t.Node)
		return t.Admin && policy.Admits(log, t, time.Now()) && !machine.Gone() && !log.IsController(t.Node)
	})
}

// recipients are the keys as age takes those of SSH, so that the age program can open the file.
func recipients(keys []ed25519.PublicKey) (out []age.Recipient, _ error) {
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

// Encrypt makes an age file that each of the keys opens.
func Encrypt(text []byte, keys []ed25519.PublicKey) ([]byte, error) {
	to, err := recipients(keys)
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
	with, err := agessh.NewEd25519Identity(key)
	if err != nil {
		return nil, err
	}
	r, err := age.Decrypt(bytes.NewReader(file), with)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// IdentityOfFile is Identity for the text of recovery.txt, followed by the line with its mesh's ID.
func IdentityOfFile(text []byte) ([]byte, error) {
	key, err := statedir.ReadRecoveryKey(text)
	if err != nil {
		return nil, err
	}
	identity, err := Identity(key)
	return append(identity, regexp.MustCompile(`(?m)^mesh id \w+`).Find(policy.Text(text))...), err
}

// Identity is a key in OpenSSH's format, which Keys and the age program read.
func Identity(key ed25519.PrivateKey) ([]byte, error) {
	block, err := ssh.MarshalPrivateKey(key, "warren")
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(block), nil
}

// WriteForAdmins encrypts a backup to AdminKeys. It leaves out the technician's key, which is not
// the other admins' to have.
func WriteForAdmins(b *warrenv1.Backup, log *trust.Log) ([]byte, error) {
	b.TechnicianKey = nil
	b.LockedTechnicianKey = nil
	to, err := recipients(AdminKeys(log, time.Now()))
	if err != nil {
		return nil, err
	}
	var file bytes.Buffer
	err = archive.Seal(&file, b, to...)
	return file.Bytes(), err
}

// parseIdentities reads an identity file of age, or what Identity has written.
func parseIdentities(text []byte) ([]age.Identity, error) {
	start := bytes.Index(text, []byte("-----BEGIN OPENSSH PRIVATE KEY"))
	if start < 0 {
		return age.ParseIdentities(bytes.NewReader(text))
	}
	one, err := agessh.ParseIdentity(text[start:])
	return []age.Identity{one}, err
}

// knows tells whether an identity belongs to a log, if it is of the kind that Identity writes.
// Anybody can encrypt to those, so a store could otherwise pass off a mesh of its own. Such a mesh
// can list the same keys, but cannot have the ID that the recovery key's file names.
func knows(log *trust.Log, identity []byte) bool {
	if named := regexp.MustCompile(`(?m)^mesh id (\w+)`).FindSubmatch(identity); named != nil && string(named[1]) != log.Mesh().String() {
		return false
	}
	raw, _ := ssh.ParseRawPrivateKey(identity) // else it is an identity of age
	key, ok := raw.(*ed25519.PrivateKey)
	if !ok {
		return true
	}
	public, _ := key.Public().(ed25519.PublicKey)
	t, _ := log.Technician(public)
	return t.Admin || public.Equal(log.RecoveryKey())
}
