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
	// quotable are the patterns for names that quotes do not hold.
	quotable = `!*'*,!*\*`
	// unquotable is what no path may have, and pathHint says so.
	unquotable = `"\`
	pathHint   = "a path without double quotes, backslashes, control characters or ${"
)

// shellWord quotes s for a command line that ssh expands and hands to a shell.
func shellWord(s string) string { return shellword.POSIX(escapeTokens(s)) }

// Dynamic reports whether devices that join later work by their short names. No
// way to write an apostrophe in Match exec suits all versions of OpenSSH.
func (c Config) Dynamic() bool { return !strings.Contains(c.Program+c.State, "'") }

// Static says why Dynamic is false.
const Static = "A path contains an apostrophe"

func configFolder(string) (string, error) { return os.UserConfigDir() }

func (f Files) includePath() string { return f.Included }

// systemFiles are the table of hosts and the folder of ssh's settings for all users.
func systemFiles() (table, ssh string) { return "/etc/hosts", "/etc/ssh" }

// rootInOthersHome reports whether root runs with another user's home folder, as
// under sudo -E. That user could not read the files that root writes there.
func rootInOthersHome(home string) bool {
	info, err := os.Stat(home)
	if err != nil || os.Geteuid() != 0 {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Uid != 0
}
