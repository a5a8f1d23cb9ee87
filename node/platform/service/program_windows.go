package service

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"warren/internal/disk"
	"warren/node/fault"
)

// MakeWay replaces the installed binary with a copy that no process is running, so that an
// installer can remove it without asking for a restart of Windows. Running processes, such as the
// one that keeps terminals open, continue from the old file under another name.
func MakeWay() error {
	if err := Ready("install"); err != nil {
		return err
	}

	program, err := os.ReadFile(installedProgram())
	if err == nil {
		err = replaceFile(installedProgram(), program)
	}
	if err != nil {
		return fault.New(fault.Unavailable, "cannot move %s aside: %w", installedProgram(), err).Try("restart the machine after the upgrade")
	}
	return nil
}

// copyBinary copies a binary, unless the destination already has the same contents.
func copyBinary(from, to string) (changed bool, err error) {
	disk.RemoveAside(to) // deletes old binaries that were moved aside
	if strings.EqualFold(from, to) {
		return false, nil
	}

	program, err := os.ReadFile(from)
	if err != nil {
		return false, err
	}
	if existing, err := os.ReadFile(to); err == nil && bytes.Equal(existing, program) {
		return false, nil
	}

	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return false, err
	}
	err = replaceFile(to, program)
	return err == nil, err
}

// replaceFile writes a binary to path, even if the file there is running.
func replaceFile(path string, program []byte) error {
	temp := path + disk.TempSuffix
	defer func() { _ = os.Remove(temp) }()

	f, err := os.Create(temp)
	if err != nil {
		return err
	}
	_, err = f.Write(program)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}

	defer disk.RemoveAside(path)
	return disk.ReplaceProgram(temp, path)
}
