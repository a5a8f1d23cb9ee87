//go:build !linux || !(amd64 || arm64)

package program

import (
	"os"
	"os/exec"
)

func command() (*exec.Cmd, *os.File, error) { return nil, nil, errMissing }
