package account

import (
	"os"
	"os/exec"
	"os/user"
	"slices"
	"strings"
)

const defaultShell = "/bin/sh"

func lookupUser(name string) (*user.User, error) { return user.Lookup(name) }

// loginShell asks the directory service of macOS.
func loginShell(u *user.User) string {
	out, err := exec.Command("/usr/bin/dscl", ".", "-read", "/Users/"+u.Username, "UserShell").Output()
	if err != nil {
		return defaultShell
	}
	if shell := strings.TrimSpace(strings.TrimPrefix(string(out), "UserShell:")); strings.HasPrefix(shell, "/") {
		return shell
	}
	return defaultShell
}

// groupsOf gives the primary group and as many others as setgroups(2) takes. An
// administrator of a Mac is usually in more, and with those no program would start.
func groupsOf(u *user.User) ([]string, error) {
	const maxGroups = 16 // NGROUPS_MAX
	others, err := u.GroupIds()
	others = slices.DeleteFunc(others, func(id string) bool { return id == u.Gid })
	return append([]string{u.Gid}, others[:min(len(others), maxGroups-1)]...), err
}

// localNames are the users who have a home folder. The file /etc/passwd of macOS has only
// system accounts.
func localNames() (names []string) {
	homes, _ := os.ReadDir("/Users") // without it there are none to list
	for _, home := range homes {
		if _, err := user.Lookup(home.Name()); err == nil {
			names = append(names, home.Name())
		}
	}
	return names
}
