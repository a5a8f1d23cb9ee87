package sshconfig

import (
	"os"
	"path/filepath"
)

// Windows' ssh hands a ProxyCommand to CreateProcess, and Git's hands it to sh. Both
// read double quotes, and paths with slashes.
const (
	quote = `"`
	// quotable are the patterns for names that quotes do not hold.
	quotable = "!*$*,!*`*,!*\\*"
	// unquotable is what no path may have, and pathHint says so.
	unquotable = "\"$`"
	pathHint   = "a path without $, backquotes or control characters"
)

func shellWord(s string) string { return quote + escapeTokens(filepath.ToSlash(s)) + quote }

// Dynamic reports whether devices that join later work by their short names. Match exec
// goes through cmd.exe here, for which it cannot quote a path.
func (Config) Dynamic() bool { return false }

// Static says why Dynamic is false.
const Static = "ssh on Windows cannot ask warren for names"

func rootInOthersHome(string) bool { return false }

// configFolder returns ssh's own folder, since Windows' and Git's ssh agree on no form of an
// absolute path in Include.
func configFolder(home string) (string, error) { return filepath.Join(home, ".ssh"), nil }

func (f Files) includePath() string { return folder + "/" + filepath.Base(f.Included) }

// systemFiles are the table of hosts and the folder of ssh's settings for all users.
func systemFiles() (table, ssh string) {
	return filepath.Join(os.Getenv("SystemRoot"), `System32\drivers\etc\hosts`), filepath.Join(os.Getenv("ProgramData"), "ssh")
}
