package passphrase

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"io"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"golang.org/x/crypto/ssh"

	"warren/node/fault"
	"warren/node/problem"
	"warren/node/statedir"
)

// maxWork bounds what a key's file can ask of this machine: 2^20 takes a gigabyte.
const maxWork = 20

// Seal encrypts a key's seed for a passphrase and, unless that is nil, for the recovery key.
func Seal(seed []byte, passphrase string, recovery ed25519.PublicKey) (*statedir.SealedKey, error) {
	to, err := age.NewScryptRecipient(passphrase)
	if err != nil {
		return nil, fault.New(fault.Invalid, "the passphrase: %w", err)
	}
	to.SetWorkFactor(work)
	out := &statedir.SealedKey{Public: statedir.Technician{Seed: seed}.Public()}
	if out.Passphrase, err = encrypt(seed, to); err != nil || recovery == nil {
		return out, err
	}
	public, err := ssh.NewPublicKey(recovery)
	if err != nil {
		return nil, err
	}
	spare, err := agessh.NewEd25519Recipient(public)
	if err != nil {
		return nil, err
	}
	out.Recovery, err = encrypt(seed, spare)
	return out, err
}

func encrypt(seed []byte, to age.Recipient) ([]byte, error) {
	var out bytes.Buffer
	w, err := age.Encrypt(&out, to)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(seed); err != nil {
		return nil, err
	}
	err = w.Close()
	return out.Bytes(), err
}

// Open gives the seed of a key for its passphrase.
func Open(k *statedir.SealedKey, passphrase string) ([]byte, error) {
	wrong := fault.New(fault.Denied, "that is not the passphrase of the technician's key").Because("wrong-passphrase").
		Try("again; if it is forgotten, see warren technicians passphrase --help").Says(fault.WrongPassphrase)
	with, err := age.NewScryptIdentity(passphrase)
	if err != nil { // it is empty
		return nil, wrong
	}
	with.SetMaxWorkFactor(maxWork)
	return decrypt(k.Passphrase, k.Public, with, wrong)
}

// Recover gives the seed of an admin's key for the mesh's recovery key.
func Recover(k *statedir.SealedKey, recovery ed25519.PrivateKey) ([]byte, error) {
	if len(k.Recovery) == 0 {
		return nil, fault.New(fault.Denied, "the recovery key opens only an admin's key").
			Try("ask an admin to remove you and to invite you again, then warren leave and warren join")
	}
	with, err := agessh.NewEd25519Identity(recovery)
	if err != nil {
		return nil, err
	}
	wrong := fault.New(fault.Denied, "that is not this mesh's recovery key, or it is newer than the passphrase").
		Try("the recovery key that was valid when the passphrase was set; or " + problem.AppointAdmin + " --revoke NAME")
	return decrypt(k.Recovery, k.Public, with, wrong)
}

func decrypt(file []byte, public ed25519.PublicKey, with age.Identity, wrong error) ([]byte, error) {
	plain, err := age.Decrypt(bytes.NewReader(file), with)
	if _, nobody := errors.AsType[*age.NoIdentityMatchError](err); nobody {
		return nil, wrong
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
