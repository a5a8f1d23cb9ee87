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

// Keys stores the SSH host keys that users have accepted in the console, in the file at Path. It is
// safe for concurrent use.
type Keys struct {
	Path string

	mu sync.Mutex // orders the writes
}

// hostKey identifies a public key. The zero value means that no key is known.
type hostKey struct {
	Type        string `json:"type"`
	Fingerprint string `json:"fingerprint"`
}

// Forget deletes a host's key and returns its fingerprint, or "" if there was no key.
func (k *Keys) Forget(host string) (fingerprint string, err error) {
	err = k.withKeys(func(all map[string]hostKey) {
		fingerprint = all[host].Fingerprint
		delete(all, host)
	})
	return fingerprint, err
}

func (k *Keys) keyOf(host string) (key hostKey, err error) {
	err = k.withKeys(func(all map[string]hostKey) { key = all[host] })
	return key, err
}

// storeIfAbsent stores key unless the host already has one, and returns the host's stored key.
func (k *Keys) storeIfAbsent(host string, key hostKey) (hostKey, error) {
	err := k.withKeys(func(all map[string]hostKey) {
		if earlier, ok := all[host]; ok {
			key = earlier
		}
		all[host] = key
	})
	return key, err
}

// withKeys calls use with the stored keys, by host name, and saves any changes that use makes.
func (k *Keys) withKeys(use func(map[string]hostKey)) error {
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
