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

// KnownHostsPath returns the path of the known_hosts file that lists the host key at path.
func KnownHostsPath(path string) string { return path + ".known_hosts" }

// acceptedHostsPath returns the file in which ssh records the keys of SSH servers on other ports of
// devices. If those keys went into the user's own known_hosts, Hosts would mistake them for other
// machines that have the devices' names.
func acceptedHostsPath(hostKey string) string {
	return filepath.Join(filepath.Dir(hostKey), "known_hosts")
}

// EnsureHostKey returns the private key at path, and creates the key if there is none. It also
// brings the key's known_hosts file up to date. Concurrent callers get the same key.
func EnsureHostKey(path string) (ssh.Signer, error) {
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

	// The file has two lines. The first is for the HostKeyAlias of configurations that earlier
	// versions wrote. The second matches every name, but only on the default port: ssh looks up
	// other ports as [NAME]:PORT.
	public := string(ssh.MarshalAuthorizedKey(key.PublicKey()))
	return key, replaceFile(KnownHostsPath(path), "warren "+public+"*,!*:* "+public)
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
