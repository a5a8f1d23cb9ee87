package disk

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// asideSuffix ends the name of a program that was replaced while it ran.
const asideSuffix = ".old"

// ReplaceProgram durably renames the file from over the program at to. It moves the old file aside
// first, since on Windows a running program can be renamed but not replaced. If the power fails
// between the two steps, the program is missing.
func ReplaceProgram(from, to string) error {
	aside := to + "." + rand.Text()[:8] + asideSuffix
	if err := Move(to, aside); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := Move(from, to); err != nil {
		_ = Move(aside, to) // the old program is better than none
		return err
	}
	return nil
}

// RemoveAside removes the files that ReplaceProgram moved aside and that no longer run.
func RemoveAside(program string) {
	dir := filepath.Dir(program)
	name := filepath.Base(program)
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), name+".") && strings.HasSuffix(e.Name(), asideSuffix) {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}
