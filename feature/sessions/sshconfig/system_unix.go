//go:build unix

package sshconfig

import (
	"os"
	"strings"
	"syscall"

	"warren/internal/shellword"
)

const (
	quote = "'"
	// excludeUnquotable is a list of negated ssh patterns. They exclude the names that could break
	// out of quotes.
	excludeUnquotable = `!*'*,!*\*`
	// forbiddenInPath lists the characters that no path may contain, and pathHint explains that to
	// the user.
	forbiddenInPath = `"\`
	pathHint        = "a path without double quotes, backslashes, control characters or ${"
)

// quoteShellArg quotes s for a command line that ssh expands and hands to a shell.
func quoteShellArg(s string) string { return shellword.POSIX(escapeTokens(s)) }

// MatchesNewDevices reports whether the configuration recognises the short names of devices that
// join later. That needs Match exec, in which no way of writing an apostrophe suits all versions of
// OpenSSH.
func (c Config) MatchesNewDevices() bool { return !strings.Contains(c.Program+c.State, "'") }

// NoNewDevicesReason tells the user why MatchesNewDevices is false.
const NoNewDevicesReason = "A path contains an apostrophe"

func configFolder(string) (string, error) { return os.UserConfigDir() }

func (f Files) includePath() string { return f.Included }

// systemPaths returns the system's hosts file, and the folder of ssh's settings for all users.
func systemPaths() (hostsFile, sshDir string) { return "/etc/hosts", "/etc/ssh" }

// isRootInOthersHome reports whether root runs with another user's home folder, as
// under sudo -E. That user could not read the files that root writes there.
func isRootInOthersHome(home string) bool {
	info, err := os.Stat(home)
	if err != nil || os.Geteuid() != 0 {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Uid != 0
}
