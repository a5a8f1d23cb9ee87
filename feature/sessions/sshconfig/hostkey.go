package sshconfig

import (
	"crypto/ed25519"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/crypto/ssh"

	"warren/internal/disk"
	"warren/node/fault"
)

// KnownHosts is the known_hosts file that lists the host key at path.
func KnownHosts(path string) string { return path + ".known_hosts" }

// acceptedHosts is where ssh notes the keys of servers on other ports of devices. In the
// user's own known_hosts they would count as other machines with the devices' names.
func acceptedHosts(hostKey string) string { return filepath.Join(filepath.Dir(hostKey), "known_hosts") }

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
	// The first line is for the HostKeyAlias of earlier configurations. The second matches
	// every name on the default port, since ssh looks up other ports as [NAME]:PORT.
	public := string(ssh.MarshalAuthorizedKey(key.PublicKey()))
	return key, replaceFile(KnownHosts(path), "warren "+public+"*,!*:* "+public)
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
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return disk.Publish(path, pem.EncodeToMemory(block), 0o600, os.Link)
}
