package runner

import (
	"bytes"
	"strings"
)

// parseShebang parses a script's #! line as Linux does: a program and at most one argument. Without
// such a line it returns /bin/sh.
func parseShebang(text []byte) []string {
	line, _, _ := bytes.Cut(text, []byte("\n"))
	line, _, _ = bytes.Cut(line, []byte{0})
	command, hasShebang := strings.CutPrefix(string(line), "#!")
	if command = strings.TrimSpace(command); !hasShebang || command == "" {
		return []string{"/bin/sh"}
	}

	if i := strings.IndexAny(command, " \t"); i >= 0 {
		return []string{command[:i], strings.TrimSpace(command[i:])}
	}
	return []string{command}
}
