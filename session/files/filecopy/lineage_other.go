//go:build !linux

package filecopy

import "io/fs"

// Without Linux's boot ID, the sender and the receiver cannot detect that they are on one machine.

func thisMachine() []byte             { return nil }
func fileIdentity(fs.FileInfo) []byte { return nil }
