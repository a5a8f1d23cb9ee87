package statedir

import (
	"crypto/ecdh"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"

	"warren/node/fault"
)

// Tunnel has the machine's private X25519 keys for WireGuard and for path discovery (disco).
// Counter is the number of the signed statement that announces these keys.
type Tunnel struct {
	WireGuard []byte `json:"wireguard"`
	Disco     []byte `json:"disco"`
	Counter   uint64 `json:"counter"`
}

// EnsureTunnel reads the tunnel keys or creates them. The disco key is stored too, because peers
// drop a node that returns with a disco key that they do not know.
func (f Files) EnsureTunnel() (Tunnel, error) {
	var t Tunnel
	err := f.readJSON(f.tunnelPath(), &t)
	switch {
	case err == nil:
		if len(t.WireGuard) != 32 || len(t.Disco) != 32 {
			return Tunnel{}, fault.New(fault.Invalid, "%s: keys of the wrong size", f.tunnelPath())
		}
		return t, nil
	case !errors.Is(err, fs.ErrNotExist):
		return Tunnel{}, err
	}

	t.Counter = 1
	for _, k := range []*[]byte{&t.WireGuard, &t.Disco} {
		key, err := ecdh.X25519().GenerateKey(rand.Reader)
		if err != nil {
			return Tunnel{}, fmt.Errorf("make tunnel key: %w", err)
		}
		*k = key.Bytes()
	}
	return t, f.writeJSON(f.tunnelPath(), t)
}

// Tunnel reads the tunnel keys. The error is fs.ErrNotExist if there are none.
func (f Files) Tunnel() (Tunnel, error) {
	var t Tunnel
	return t, f.readJSON(f.tunnelPath(), &t)
}

// Keys parses the WireGuard key and the disco key.
func (t Tunnel) Keys() (wireguard, disco *ecdh.PrivateKey, err error) {
	if wireguard, err = ecdh.X25519().NewPrivateKey(t.WireGuard); err != nil {
		return nil, nil, fmt.Errorf("tunnel key: %w", err)
	}
	if disco, err = ecdh.X25519().NewPrivateKey(t.Disco); err != nil {
		return nil, nil, fmt.Errorf("tunnel key: %w", err)
	}
	return wireguard, disco, nil
}
