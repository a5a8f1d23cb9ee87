package statedir

import (
	"cmp"
	"errors"
	"io/fs"

	"warren/internal/webproxy"
	"warren/node/fault"
	"warren/node/platform"
)

func (f Files) proxyPath() string { return f.dir.Path("proxy") }

// Proxy returns this machine's web proxy, or nil. In order of precedence, that is the given --proxy
// option, the stored option, the proxy in the current environment, or the proxy from the
// environment in which the machine joined.
func (f Files) Proxy(option string) (*webproxy.Proxy, error) {
	if option != "" {
		p, err := webproxy.Parse(option)
		if err != nil {
			return nil, fault.New(fault.Invalid, "--proxy: %w", err)
		}
		return p, nil
	}

	var stored *webproxy.Proxy
	if err := f.readJSON(f.proxyPath(), &stored); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if stored != nil && !stored.Optional { // Optional marks a proxy from the environment
		return stored, nil
	}
	return cmp.Or(webproxy.FromEnvironment(), stored), nil
}

// SaveProxy stores a proxy for the node, or none if p is nil. It removes the old file first, so
// that the old password does not survive in the file's previous generation.
func (f Files) SaveProxy(p *webproxy.Proxy) error {
	if err := platform.Remove(f.proxyPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	if p == nil {
		return nil
	}
	return f.writeJSON(f.proxyPath(), p)
}
