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

// system is empty, since the Host has all that tests replace.
type system struct{}

func thisSystem() system { return system{} }

func (m machine) path(name string) string { return filepath.Join(m.Root, name) }

// write replaces a file at once. One that exists keeps its mode.
func (m machine) write(name, text string, mode os.FileMode) error {
	path := m.path(name)
	if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
		mode = info.Mode().Perm()
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return disk.Publish(path, []byte(text), mode, disk.Rename)
}

func (m machine) has(name string) bool {
	_, err := os.Stat(m.path(name))
	return err == nil
}

// text is a small file's contents; empty where it cannot be read.
func (m machine) text(name string) string {
	data, _ := os.ReadFile(m.path(name))
	return string(data)
}

// hasSystemd is sd_booted(3).
func (m machine) hasSystemd() bool { return m.has("/run/systemd/system") }

// run runs a program and gives its output. The error has what it complained of.
func (m machine) run(ctx context.Context, input, name string, args ...string) (string, error) {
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
	name, said string
	err        error
}

func (e programError) Error() string {
	return fmt.Sprintf("%s: %.500s", e.name, cmp.Or(e.said, e.err.Error()))
}

func (e programError) Unwrap() error { return e.err }
