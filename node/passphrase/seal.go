package passphrase

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"io"
	"strconv"
	"unicode/utf8"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"golang.org/x/crypto/ssh"

	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/problem"
	"warren/node/statedir"
)

// maxWorkFactor bounds the scrypt work factor that a key file may demand: 2^20 takes a gigabyte.
const maxWorkFactor = 20

// minLength counts characters.
const minLength = 8

// Check refuses a new passphrase that is too short. The empty one stands for none, and passes.
func Check(passphrase string) error {
	if passphrase != "" && utf8.RuneCountInString(passphrase) < minLength {
		return fault.New(fault.Invalid, "a passphrase needs at least %d characters", minLength).Try("a few words").Says(fault.ShortPassphrase, strconv.Itoa(minLength))
	}
	return nil
}

// Seal encrypts the seed of a technician's key with a passphrase. Unless recovery is nil, it
// encrypts a second copy for the mesh's recovery key.
func Seal(seed []byte, passphrase string, recovery ed25519.PublicKey) (*statedir.SealedKey, error) {
	recipient, err := age.NewScryptRecipient(passphrase)
	if err != nil {
		return nil, fault.New(fault.Invalid, "the passphrase: %w", err)
	}
	recipient.SetWorkFactor(workFactor)

	out := &statedir.SealedKey{Public: statedir.Technician{Seed: seed}.Public()}
	if out.Passphrase, err = encryptSeed(seed, recipient); err != nil || recovery == nil {
		return out, err
	}

	out.Recovery, err = encryptForRecovery(seed, recovery)
	return out, err
}

// AddRecoveryCopy gives the stored key of an admin its copy for the recovery key, if it has a
// passphrase and lacks that copy. Somebody who sets a passphrase while they join cannot know the
// recovery key's public half yet.
func AddRecoveryCopy(files statedir.Files, log *trust.Log, seed []byte) error {
	stored, err := files.Technician()
	if err != nil || stored.Sealed == nil || stored.Sealed.Recovery != nil {
		return err
	}
	if t, _ := log.Technician(stored.Public()); !t.Admin {
		return nil
	}

	if stored.Sealed.Recovery, err = encryptForRecovery(seed, log.RecoveryKey()); err != nil {
		return err
	}
	return files.ReplaceTechnician(stored)
}

func encryptForRecovery(seed []byte, recovery ed25519.PublicKey) ([]byte, error) {
	public, err := ssh.NewPublicKey(recovery)
	if err != nil {
		return nil, err
	}
	recipient, err := agessh.NewEd25519Recipient(public)
	if err != nil {
		return nil, err
	}
	return encryptSeed(seed, recipient)
}

func encryptSeed(seed []byte, recipient age.Recipient) ([]byte, error) {
	var out bytes.Buffer
	w, err := age.Encrypt(&out, recipient)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(seed); err != nil {
		return nil, err
	}
	err = w.Close()
	return out.Bytes(), err
}

// Open decrypts a key's seed with its passphrase.
func Open(k *statedir.SealedKey, passphrase string) ([]byte, error) {
	errWrongKey := fault.New(fault.Denied, "that is not the passphrase of the technician's key").Because("wrong-passphrase").
		Try("again; if it is forgotten, see warren technicians passphrase --help").Says(fault.WrongPassphrase)
	identity, err := age.NewScryptIdentity(passphrase)
	if err != nil { // the passphrase is empty
		return nil, errWrongKey
	}

	identity.SetMaxWorkFactor(maxWorkFactor)
	return decryptSeed(k.Passphrase, k.Public, identity, errWrongKey)
}

// Recover decrypts the seed of an admin's key with the mesh's recovery key.
func Recover(k *statedir.SealedKey, recovery ed25519.PrivateKey) ([]byte, error) {
	if len(k.Recovery) == 0 {
		return nil, fault.New(fault.Denied, "the recovery key opens only an admin's key").
			Try("ask an admin to remove you and to invite you again, then warren leave and warren join")
	}

	identity, err := agessh.NewEd25519Identity(recovery)
	if err != nil {
		return nil, err
	}

	errWrongKey := fault.New(fault.Denied, "that is not this mesh's recovery key, or it is newer than the passphrase").
		Try("the recovery key that was valid when the passphrase was set; or " + problem.AppointAdmin + " --revoke NAME").Says(fault.WrongRecoveryKey)
	return decryptSeed(k.Recovery, k.Public, identity, errWrongKey)
}

// decryptSeed decrypts a seed, and checks that it belongs to the public key. It returns errWrongKey
// if identity cannot open the file.
func decryptSeed(file []byte, public ed25519.PublicKey, identity age.Identity, errWrongKey error) ([]byte, error) {
	plain, err := age.Decrypt(bytes.NewReader(file), identity)
	if _, noMatch := errors.AsType[*age.NoIdentityMatchError](err); noMatch {
		return nil, errWrongKey
	}

	var seed []byte
	if err == nil {
		seed, err = io.ReadAll(plain)
	}
	if err != nil || !public.Equal(statedir.Technician{Seed: seed}.Public()) {
		return nil, fault.New(fault.Internal, "the file of the technician's key is damaged").Try("restore it from a backup, or ask an admin for a new invite")
	}
	return seed, nil
}
