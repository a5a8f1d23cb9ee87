//go:build !linux && !windows

package patch

import "os/exec"

func isolateCommand(*exec.Cmd) {}
