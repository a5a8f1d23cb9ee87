package login

import (
	"os"
	"strings"
)

// Files returns the files with the variables for every login, in groups of which only the first
// existing file counts. On Debian, pam_env reads /etc/environment and /etc/default/locale for sshd.
// Other distributions have systemd's /etc/locale.conf.
func Files() [][]string {
	return [][]string{{"/etc/environment"}, {"/etc/default/locale", "/etc/locale.conf"}}
}

// Variables maps the names of environment variables to their values.
type Variables map[string]string

// Set sets variables from "NAME=value" pairs, and replaces earlier values.
func (v Variables) Set(pairs ...string) {
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		v[name] = strings.ReplaceAll(value, "\x00", "")
	}
}

// Login sets all variables of a login, in the same order as sshd and PAM.
func (v Variables) Login(name, home, shell string, uid uint32, files [][]string) {
	v.Account(name, home, uid)
	v.Set("SHELL=" + shell)
	v.Runtime(uid)
	v.Machine(files)

	// The console asks for C.UTF-8, which older releases of macOS lack.
	if v["LANG"] == "C.UTF-8" {
		v["LANG"] = plainUTF8
	}
}

// Account sets the variables that depend on the user: HOME, USER, LOGNAME and PATH.
func (v Variables) Account(name, home string, uid uint32) {
	path := pathOfUser
	if uid == 0 {
		path = pathOfRoot
	}
	v.Set("HOME="+home, "USER="+name, "LOGNAME="+name, "PATH="+path)
}

// Machine sets the variables from the first readable file of each group; see Files.
func (v Variables) Machine(files [][]string) {
	for _, group := range files {
		for _, file := range group {
			if text, err := os.ReadFile(file); err == nil {
				v.Set(parseAssignments(string(text))...)
				break
			}
		}
	}
}

// List returns the variables as "NAME=value" pairs, in no particular order.
func (v Variables) List() []string {
	all := make([]string, 0, len(v))
	for name, value := range v {
		all = append(all, name+"="+value)
	}
	return all
}

// parseAssignments parses lines of "NAME=value" as pam_env does: a # anywhere begins a comment,
// "export" is skipped, and one pair of quotes is removed. Unlike pam_env, it drops trailing spaces.
func parseAssignments(text string) []string {
	var all []string
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		name, value, found := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "export "), "=")
		if !found || !isVariableName(name) {
			continue
		}

		if value != "" && (value[0] == '"' || value[0] == '\'') {
			value = value[1:]
			if n := len(value); n > 0 && (value[n-1] == '"' || value[n-1] == '\'') {
				value = value[:n-1]
			}
		}
		all = append(all, name+"="+value)
	}
	return all
}

func isVariableName(s string) bool {
	return s != "" && strings.IndexFunc(s, func(r rune) bool {
		isDigit := r >= '0' && r <= '9'
		isLower := r >= 'a' && r <= 'z'
		isUpper := r >= 'A' && r <= 'Z'
		isAlphanumeric := isDigit || isLower || isUpper
		return r != '_' && !isAlphanumeric
	}) < 0
}
