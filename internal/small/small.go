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

// Program returns the hexadecimal SHA-256 and the size in bytes of a compressed program that is
// left out. The hash is empty for any other.
func Program(name string) (sum string, size int64) {
	for entry := range strings.SplitSeq(Programs, ",") {
		if fields := strings.Split(entry, ":"); len(fields) == 3 && fields[0] == name {
			size, _ = strconv.ParseInt(fields[2], 10, 64) // with a wrong size no download has the hash
			return fields[1], size
		}
	}
	return "", 0
}

// Folder is where a state folder keeps fetched programs. It exists once the machine has needed one.
func Folder(state string) string { return filepath.Join(state, "fleet", "programs") }
