package small

import (
	"path/filepath"
	"strconv"
	"strings"
)

// Programs lists the programs that are left out, as NAME:SHA256:SIZE with commas between them.
// The linker sets it, and it is empty in the full build.
var Programs string //nolint:gochecknoglobals // set by the linker

// Build reports whether this is the small build.
func Build() bool { return Programs != "" }

// Program returns the hexadecimal SHA-256 and the size in bytes of a compressed program that this
// build leaves out. sum is "" if no program of that name is left out.
func Program(name string) (sum string, size int64) {
	for entry := range strings.SplitSeq(Programs, ",") {
		if fields := strings.Split(entry, ":"); len(fields) == 3 && fields[0] == name {
			// An error is harmless: with a wrong size, no download matches the hash.
			size, _ = strconv.ParseInt(fields[2], 10, 64)
			return fields[1], size
		}
	}
	return "", 0
}

// Folder returns the folder for fetched programs within the state folder state. It exists only once
// the machine has needed a program.
func Folder(state string) string { return filepath.Join(state, "fleet", "programs") }
