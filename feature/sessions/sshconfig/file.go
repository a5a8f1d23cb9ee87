package sshconfig

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"warren/internal/disk"
	"warren/node/fault"
)

// maxFileSize limits the size of every file that this package reads, in bytes.
const maxFileSize = 32 << 20

func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fileFault("read", path, err)
	}
	if !info.Mode().IsRegular() || info.Size() > maxFileSize {
		return nil, fault.New(fault.Invalid, "%s is not a regular file of at most %d MiB", path, maxFileSize>>20).Try("move it away")
	}
	text, err := os.ReadFile(path)
	return text, fileFault("read", path, err)
}

func hasText(path, text string) bool {
	old, err := readFile(path)
	return err == nil && string(old) == text
}

// replaceFile writes text to path, and keeps the file's owner, mode and ACL. If path is a symbolic
// link, the link stays and its target is replaced.
func replaceFile(path, text string) error {
	if hasText(path, text) {
		return nil
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	} else if target, err := os.Readlink(path); err == nil {
		return fault.New(fault.NotFound, "%s is a link to %s, which does not exist", path, target).Try("create that file, or remove the link")
	}

	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = disk.Rewrite(path, []byte(text), 0o600)
	}
	return fileFault("write", path, err)
}

func fileFault(verb, path string, err error) error {
	if err == nil {
		return nil
	}
	if detail, ok := errors.AsType[*fs.PathError](err); ok {
		err = detail.Err
	}

	kind := fault.Unavailable
	if errors.Is(err, fs.ErrPermission) {
		kind = fault.Denied
	}
	return fault.New(kind, "cannot %s %s: %w", verb, path, err).Try("check the permissions and free space of %s", filepath.Dir(path))
}
