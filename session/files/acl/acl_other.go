//go:build !linux

package acl

import (
	"io/fs"
	"os"
)

// Present is always true, since this system's ACLs are not read.
func Present(*os.File) bool { return true }

// WithheldFromGroup returns no bits, since this system's ACLs do not bear on the mode.
func WithheldFromGroup(*os.File) fs.FileMode { return 0 }

// WithheldByDefault returns no bits, for the same reason.
func WithheldByDefault(string) fs.FileMode { return 0 }
