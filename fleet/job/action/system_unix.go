//go:build unix

package action

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"warren/internal/disk"
)

// system holds the OS calls that tests replace. On Unix it is empty, since inventory.Host has all
// of them.
type system struct{}

func thisSystem() system { return system{} }

func (m machine) hostPath(name string) string { return filepath.Join(m.Root, name) }

// writeFile creates a file with mode, or replaces one, which keeps its owner, mode and ACL.
func (m machine) writeFile(name, text string, mode os.FileMode) error {
	path := m.hostPath(name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return disk.Rewrite(path, []byte(text), mode)
}

func (m machine) fileExists(name string) bool {
	_, err := os.Stat(m.hostPath(name))
	return err == nil
}

// readText returns the contents of a small file, or "" if it cannot be read.
func (m machine) readText(name string) string {
	data, _ := os.ReadFile(m.hostPath(name))
	return string(data)
}

// hasSystemd reports whether the machine was booted with systemd, as sd_booted(3) does.
func (m machine) hasSystemd() bool { return m.fileExists("/run/systemd/system") }

// runProgram runs a program and returns its standard output. An error includes its standard error.
func (m machine) runProgram(ctx context.Context, input, name string, args ...string) (string, error) {
	cmd := m.Command(ctx, name, args...)
	if cmd == nil {
		return "", fmt.Errorf("%s is not installed", name)
	}

	var stdout, stderr bytes.Buffer
	cmd.Stdin = strings.NewReader(input)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.WaitDelay = 5 * time.Second

	if err := cmd.Run(); err != nil {
		return stdout.String(), programError{name, strings.Join(strings.Fields(stderr.String()), " "), err}
	}
	return stdout.String(), nil
}

type programError struct {
	name, stderr string
	err          error
}

func (e programError) Error() string {
	return fmt.Sprintf("%s: %.500s", e.name, cmp.Or(e.stderr, e.err.Error()))
}

func (e programError) Unwrap() error { return e.err }
