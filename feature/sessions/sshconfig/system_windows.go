package sshconfig

import (
	"os"
	"path/filepath"
)

// Windows' ssh hands a ProxyCommand to CreateProcess, and Git's ssh hands it to sh. Both accept
// double quotes, and paths with forward slashes.
const (
	quote = `"`
	// excludeUnquotable is a list of negated ssh patterns. They exclude the names that could break
	// out of quotes.
	excludeUnquotable = "!*$*,!*`*,!*\\*"
	// forbiddenInPath lists the characters that no path may contain, and pathHint explains that to
	// the user.
	forbiddenInPath = "\"$`"
	pathHint        = "a path without $, backquotes or control characters"
)

func quoteShellArg(s string) string { return quote + escapeTokens(filepath.ToSlash(s)) + quote }

// MatchesNewDevices reports whether the configuration recognises the short names of devices that
// join later. On Windows it never does: Match exec goes through cmd.exe, and offers no way to quote
// a path for it.
func (Config) MatchesNewDevices() bool { return false }

// NoNewDevicesReason tells the user why MatchesNewDevices is false.
const NoNewDevicesReason = "ssh on Windows cannot ask warren for names"

func isRootInOthersHome(string) bool { return false }

// configFolder returns ssh's own folder, so that Include can use a relative path. No form of an
// absolute path works in both Windows' ssh and Git's ssh.
func configFolder(home string) (string, error) { return filepath.Join(home, ".ssh"), nil }

func (f Files) includePath() string { return warrenFolder + "/" + filepath.Base(f.Included) }

// systemPaths returns the system's hosts file, and the folder of ssh's settings for all users.
func systemPaths() (hostsFile, sshDir string) {
	return filepath.Join(os.Getenv("SystemRoot"), `System32\drivers\etc\hosts`), filepath.Join(os.Getenv("ProgramData"), "ssh")
}
