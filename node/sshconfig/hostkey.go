package sshconfig

import (
	"crypto/ed25519"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"

	"golang.org/x/crypto/ssh"

	"warren/node/fault"
)

// KnownHosts is the known_hosts file that lists the host key at path.
func KnownHosts(path string) string { return path + ".known_hosts" }

// HostKey reads the private key at path, creates it if there is none, and brings
// its known_hosts file up to date. Concurrent callers get the same key.
func HostKey(path string) (ssh.Signer, error) {
	text, err := readFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err := createHostKey(path); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, fileFault("create", path, err)
		}
		text, err = readFile(path)
	}
	if err != nil {
		return nil, err
	}
	key, err := ssh.ParsePrivateKey(text)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%s is not a usable host key", path).Try("move it away, and warren creates a new one")
	}
	return key, replaceFile(KnownHosts(path), hostKeyAlias+" "+string(ssh.MarshalAuthorizedKey(key.PublicKey())))
}

func createHostKey(path string) error {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	block, err := ssh.MarshalPrivateKey(key, "warren proxy")
	if err != nil {
		return err
	}
	return publish(path, string(pem.EncodeToMemory(block)), 0o600, os.Link)
}
