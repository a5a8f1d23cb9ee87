package account

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"os/user"
	"slices"
)

func lookupUser(name string) (userEntry, error) {
	u, err := user.Lookup(name)
	if err != nil {
		return userEntry{}, err
	}
	return userEntry{User: u, shell: loginShell(u)}, nil
}

// hasExpiredLocally is false, since macOS has no shadow file.
func hasExpiredLocally(string) bool { return false }

// loginShell returns the last field of the passwd entry, which id prints for directory users too. A
// user whose shell is unknown gets /usr/bin/false, and so may not log in.
func loginShell(u *user.User) string {
	entry, err := exec.Command("/usr/bin/id", "-P", "--", u.Username).Output()
	if err != nil {
		return "/usr/bin/false"
	}

	shell := entry[bytes.LastIndexByte(entry, ':')+1:]
	return cmp.Or(string(bytes.TrimSpace(shell)), "/bin/sh")
}

// groupsOf returns the primary group, and as many others as setgroups(2) accepts. An administrator
// of a Mac is usually in more groups, and with all of them no program would start.
func groupsOf(u *user.User) ([]string, error) {
	const maxGroups = 16 // NGROUPS_MAX
	others, err := u.GroupIds()
	others = slices.DeleteFunc(others, func(id string) bool { return id == u.Gid })
	return append([]string{u.Gid}, others[:min(len(others), maxGroups-1)]...), err
}

// localNames returns the users who have a home folder. On macOS /etc/passwd lists only system
// accounts.
func localNames() (names []string) {
	homes, _ := os.ReadDir("/Users") // without it there are none to list
	for _, home := range homes {
		if _, err := user.Lookup(home.Name()); err == nil {
			names = append(names, home.Name())
		}
	}
	return names
}
