//go:build unix

package main

import (
	"context"
	"fmt"
	"os/exec"
	"runtime"
)

// useEscapes has nothing to do: terminals understand escape sequences.
func useEscapes() (restore func()) { return func() {} }

// keepWindowOpen has nothing to do: a terminal outlives its commands.
func keepWindowOpen() {}

// openFile opens a file or an address as the user likes it.
func openFile(ctx context.Context, file string) error {
	opener := "xdg-open"
	if runtime.GOOS == "darwin" {
		opener = "open"
	}
	if err := exec.CommandContext(ctx, opener, file).Run(); err != nil {
		return fmt.Errorf("%s did not open a browser: %w", opener, err)
	}
	return nil
}
