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

// MakeWay swaps the installed program for a copy that no process runs, so that an
// installer can remove it without asking for a restart of Windows. What runs, such as
// the holder of terminals, goes on from the old file, under another name.
func MakeWay() error {
	if err := Ready("install"); err != nil {
		return err
	}
	program, err := os.ReadFile(installedProgram())
	if err == nil {
		err = replace(installedProgram(), program)
	}
	if err != nil {
		return fault.New(fault.Unavailable, "cannot move %s aside: %w", installedProgram(), err).Try("restart the machine after the upgrade")
	}
	return nil
}

// place copies a program, unless it is there.
func place(from, to string) (changed bool, err error) {
	disk.RemoveAside(to)
	if strings.EqualFold(from, to) {
		return false, nil
	}
	program, err := os.ReadFile(from)
	if err != nil {
		return false, err
	}
	if there, err := os.ReadFile(to); err == nil && bytes.Equal(there, program) {
		return false, nil
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return false, err
	}
	err = replace(to, program)
	return err == nil, err
}

// replace writes a program, also over one that runs.
func replace(path string, program []byte) error {
	fresh := path + disk.TempSuffix
	defer func() { _ = os.Remove(fresh) }()
	f, err := os.Create(fresh)
	if err != nil {
		return err
	}
	_, err = f.Write(program)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	defer disk.RemoveAside(path)
	return disk.ReplaceProgram(fresh, path)
}
