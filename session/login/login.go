package login

import (
	"os"
	"strings"
)

// Files hold the variables that every login of this machine gets, of each group
// the first that is there: pam_env reads the first two where sshd runs PAM on
// Debian, systemd's own file is what others have.
func Files() [][]string {
	return [][]string{{"/etc/environment"}, {"/etc/default/locale", "/etc/locale.conf"}}
}

// Variables are an environment, by name.
type Variables map[string]string

// Set takes "NAME=value"; what was there before is replaced.
func (v Variables) Set(pairs ...string) {
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		v[name] = strings.ReplaceAll(value, "\x00", "")
	}
}

// Login sets all that a login gets, in the order of sshd and PAM.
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

// Account sets what follows from who logs in.
func (v Variables) Account(name, home string, uid uint32) {
	path := pathOfUser
	if uid == 0 {
		path = pathOfRoot
	}
	v.Set("HOME="+home, "USER="+name, "LOGNAME="+name, "PATH="+path)
}

// Machine sets what is in files, which are grouped as those of Files. A file that
// cannot be read is not there.
func (v Variables) Machine(files [][]string) {
	for _, group := range files {
		for _, file := range group {
			if text, err := os.ReadFile(file); err == nil {
				v.Set(assignments(string(text))...)
				break
			}
		}
	}
}

// List gives them as programs are started with them, in no order.
func (v Variables) List() []string {
	all := make([]string, 0, len(v))
	for name, value := range v {
		all = append(all, name+"="+value)
	}
	return all
}

// assignments reads a file of "NAME=value" as pam_env does: a # begins a
// comment wherever it stands, export is skipped, one pair of quotes is taken
// off. Unlike pam_env it drops blanks at a value's end.
func assignments(text string) []string {
	var all []string
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		name, value, found := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "export "), "=")
		if !found || !variableName(name) {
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

func variableName(s string) bool {
	return s != "" && strings.IndexFunc(s, func(r rune) bool {
		return r != '_' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	}) < 0
}
