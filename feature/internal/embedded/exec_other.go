//go:build !linux || !(amd64 || arm64)

package embedded

import (
	"os"
	"os/exec"
)

func (p Program) command() (*exec.Cmd, *os.File, error) { return nil, nil, p.Image.notBuilt() }
