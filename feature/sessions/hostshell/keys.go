package hostshell

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"sync"

	"warren/node/fault"
	"warren/node/platform"
)

// Keys are the host keys that were accepted in the console, in a state file. It is
// safe for concurrent use.
type Keys struct {
	Path string

	mu sync.Mutex // orders the writes
}

// hostKey identifies a public key; the zero value is none.
type hostKey struct {
	Type        string `json:"type"`
	Fingerprint string `json:"fingerprint"`
}

// Forget drops a host's key, and gives its fingerprint if there was one.
func (k *Keys) Forget(host string) (fingerprint string, err error) {
	err = k.with(func(all map[string]hostKey) {
		fingerprint = all[host].Fingerprint
		delete(all, host)
	})
	return fingerprint, err
}

func (k *Keys) find(host string) (key hostKey, err error) {
	err = k.with(func(all map[string]hostKey) { key = all[host] })
	return key, err
}

// accept stores key unless the host has one by now, and gives the one that counts.
func (k *Keys) accept(host string, key hostKey) (hostKey, error) {
	err := k.with(func(all map[string]hostKey) {
		if earlier, ok := all[host]; ok {
			key = earlier
		}
		all[host] = key
	})
	return key, err
}

// with reads the file, and writes what use has changed.
func (k *Keys) with(use func(map[string]hostKey)) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	var before map[string]hostKey
	data, _, err := platform.ReadFile(k.Path)
	if err == nil {
		err = json.Unmarshal(data, &before)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fault.New(fault.Internal, "read the accepted host keys: %w", err).Try("move %s and %[1]s%s away, then confirm each key again", k.Path, platform.PreviousSuffix)
	}
	after := maps.Collect(maps.All(before))
	use(after)
	if maps.Equal(before, after) {
		return nil
	}
	if data, err = json.Marshal(after); err != nil {
		return err
	}
	return platform.Overwrite(k.Path, data, 0o600)
}
