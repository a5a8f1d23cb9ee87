package account

import (
	"io"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"

	"warren/session"
)

// Restricted reports whether the login shell limits what the user can do, as rbash or a menu does.
// Any program that is not known as an ordinary shell counts. Root is never restricted, and neither
// is a user of Windows.
func (a Account) Restricted() bool {
	if runtime.GOOS == "windows" || a.Name == session.Root {
		return false
	}
	return !isOrdinaryShell(path.Base(a.Shell)) || isScript(a.Shell)
}

func isOrdinaryShell(name string) bool {
	return slices.Contains([]string{
		"sh", "ash", "dash", "bash", "zsh", "ksh", "ksh93", "mksh", "oksh", "yash", "csh", "tcsh", "fish", "nu", "elvish", "pwsh",
	}, name)
}

// isScript recognises a wrapper that is named like a shell.
func isScript(file string) bool {
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()

	beginning, _ := io.ReadAll(io.LimitReader(f, 2)) // what cannot be read is no script
	return string(beginning) == "#!"
}

// ThroughShell returns the program and arguments with which the login shell runs a command line.
// rbash and its like run as login shells, because their profile sets the PATH that restricts them.
func (a Account) ThroughShell(line string) []string {
	if name, ok := strings.CutPrefix(path.Base(a.Shell), "r"); ok && isOrdinaryShell(name) {
		return []string{a.Shell, "-l", "-c", line}
	}
	return []string{a.Shell, "-c", line}
}
