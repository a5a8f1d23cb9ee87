//go:build !linux && !windows

package action

import (
	"io/fs"
	"os"
	"os/exec"
)

// These stubs let the package compile on systems on which its actions are not supported.

func signalOf(string) os.Signal { return nil }

func runAsOwnerOf(fs.FileInfo, *exec.Cmd) {}

func detachCommand(*exec.Cmd) {}

func lowerPriority(int) {}
