//go:build !linux || !(amd64 || arm64)

package embedded

import (
	"os"
	"os/exec"
)

// unpackCommand always fails, since no program is built for this platform.
func (p Program) unpackCommand() (*exec.Cmd, *os.File, error) { return nil, nil, p.Image.errNotBuilt() }
