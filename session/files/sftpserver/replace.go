package sftpserver

import (
	"errors"
	"os"

	"warren/internal/disk"
)

const (
	// ReplaceExtension names a request with the fields of posix-rename, which puts a complete
	// upload in its target's place. A replaced file keeps what SFTP cannot express, such as its ACL
	// and attributes; see disk.Replacement. The source must be open for reading and writing, and
	// the request closes it.
	ReplaceExtension = "replace@warren.invalid"
	// PrivateSuffix ends the name of an upload that will replace a file. Such an upload does not
	// inherit its folder's ACL.
	PrivateSuffix = ".warren-replace"
	// ACLAttribute is an extended attribute in the answer to fstat for a file that may have an ACL, and
	// whose mode therefore does not say who may read it. Its value is empty.
	ACLAttribute = "has-acl@warren.invalid"
)

// replaceFile finds the source among the open files, because somebody who may write to the folder
// could put another file under its name.
func (s *server) replaceFile(r request) error {
	from, fromErr := s.toLocalPath(r.path)
	to, toErr := s.toLocalPath(r.newPath)
	if err := errors.Join(fromErr, toErr); err != nil {
		return err
	}

	for handle, f := range s.files {
		if f.Name() == from {
			delete(s.files, handle)
			defer f.Close()
			return replaceWith(f.File, to)
		}
	}
	return errHandle
}

func replaceWith(content *os.File, path string) error {
	old, err := os.Lstat(path)
	if err == nil && old.Mode().IsRegular() {
		replacement := disk.NewReplacement(content, path)
		if err := replacement.Do(); err != nil || !replacement.InPlace {
			return err
		}
		content.Close()
		return os.Remove(content.Name())
	}

	if replacesLink := err == nil; replacesLink {
		if err := content.Sync(); err != nil {
			return err
		}
	}
	if err := content.Close(); err != nil {
		return err
	}
	return renameOver(content.Name(), path)
}
