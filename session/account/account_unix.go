//go:build unix

package account

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path"
	"strconv"
	"syscall"

	"warren/session"
)

// errDirectoryTimeout means that the system's directory service is down or too slow.
var errDirectoryTimeout = errors.New("the user directory did not answer")

// filesVerb is the verb of copies, which no login shell could restrict.
const filesVerb = "files"

// userEntry is a user's record in the system's user database.
type userEntry struct {
	*user.User
	shell   string
	expired bool
}

// Find returns the OS account that a technician's request names. A node that runs as root accepts
// any account that may log in, and sets Change, which means that its programs must switch to that
// user. Any other node accepts only its own account. A denial is a *session.Refusal.
func Find(r session.Request) (Account, error) {
	a, err := Identify(r)
	if err != nil || !a.Change {
		return a, err
	}

	a.Groups, err = Groups(&user.User{Username: a.Name, Uid: fmt.Sprint(a.UID), Gid: fmt.Sprint(a.GID)})
	if errors.Is(err, errDirectoryTimeout) {
		return Account{}, newRefusal(r, session.CauseDirectory)
	}
	return a, err
}

// Identify looks up and checks the account without its groups, for callers that start no program.
// It does not query a directory service for a local user.
func Identify(r session.Request) (Account, error) { return findAccount(r, os.Geteuid(), lookupUser) }

// findAccount implements Identify for a node that runs as nodeUID.
func findAccount(r session.Request, nodeUID int, lookup func(name string) (userEntry, error)) (Account, error) {
	if nodeUID != 0 {
		return findOwn(r, nodeUID, lookup)
	}

	e, err := lookup(r.OSUser)
	switch {
	case errors.Is(err, errDirectoryTimeout):
		return Account{}, newRefusal(r, session.CauseDirectory)
	case err != nil:
		return Account{}, newRefusal(r, session.CauseNoUser)
	case e.Username != r.OSUser, e.Uid == "0" && e.Username != "root":
		// The policy's wildcard excludes root by name, so it must not reach root under another
		// name.
		return Account{}, newRefusal(r, session.CauseNoLogin)
	}

	const switchUser = true
	return admitUser(r, e, switchUser)
}

// findOwn accepts only the node's own user, for a node that cannot switch users.
func findOwn(r session.Request, nodeUID int, lookup func(name string) (userEntry, error)) (Account, error) {
	me, err := user.LookupId(strconv.Itoa(nodeUID))
	if err != nil {
		if me, err = user.Current(); err != nil {
			return Account{}, fmt.Errorf("look up the node's own user: %w", err)
		}
	}
	if me.Username != r.OSUser {
		return Account{}, &session.Refusal{Cause: session.CauseOtherUser, Verb: r.Verb, User: r.OSUser, Offered: me.Username}
	}

	e, err := lookup(me.Username)
	if errors.Is(err, errDirectoryTimeout) {
		return Account{}, newRefusal(r, session.CauseDirectory)
	}
	e.User = me // in a container, the node's user may have no entry
	const switchUser = false
	return admitUser(r, e, switchUser)
}

// admitUser returns the account of e, if it may be used now.
func admitUser(r session.Request, e userEntry, switchUser bool) (Account, error) {
	if !mayLogIn(e.shell) {
		return Account{}, newRefusal(r, session.CauseNoLogin)
	}
	err := checkLoginAllowed(r, e.expired, nologinFiles())
	if err != nil {
		return Account{}, err
	}

	a := Account{Name: e.Username, Home: e.HomeDir, Shell: cmp.Or(e.shell, "/bin/sh"), Change: switchUser}
	if !path.IsAbs(a.Home) {
		a.Home = "/"
	}
	if r.Verb == filesVerb && a.Restricted() {
		return Account{}, newRefusal(r, session.CauseRestricted)
	}
	if a.UID, err = parseID(e.Uid); err != nil {
		return a, err
	}
	a.GID, err = parseID(e.Gid)
	return a, err
}

func newRefusal(r session.Request, cause session.Cause) *session.Refusal {
	return &session.Refusal{Cause: cause, Verb: r.Verb, User: r.OSUser}
}

// UIDOf returns a user's number, whether or not the user may log in.
func UIDOf(name string) (uint32, error) {
	e, err := lookupUser(name)
	if err != nil {
		return 0, err
	}
	return parseID(e.Uid)
}

// Groups returns all of a user's groups, including those of a directory service.
func Groups(u *user.User) ([]uint32, error) {
	texts, err := groupsOf(u)
	if err != nil {
		return nil, fmt.Errorf("look up the groups of %q: %w", u.Username, err)
	}

	groups := make([]uint32, len(texts))
	for i, text := range texts {
		if groups[i], err = parseID(text); err != nil {
			return nil, err
		}
	}
	return groups, nil
}

func parseID(s string) (uint32, error) {
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("user or group number %q: %w", s, err)
	}
	return uint32(n), nil
}

// childCredential switches a child to the account permanently: the real, effective and saved IDs
// and all groups change before the exec. It returns nil if no switch is needed.
func (a Account) childCredential() *syscall.Credential {
	if !a.Change {
		return nil
	}
	return &syscall.Credential{Uid: a.UID, Gid: a.GID, Groups: a.Groups}
}

// Directory returns the folder in which a child starts: the home folder, or / if that is missing.
func (a Account) Directory() string {
	if info, err := os.Stat(a.Home); err != nil || !info.IsDir() {
		return "/"
	}
	return a.Home
}

// mayLogIn reports whether shell is a real login shell, and not a program that prevents logins.
func mayLogIn(shell string) bool {
	switch path.Base(shell) {
	case "nologin", "false", "true", "sync", "halt", "shutdown", "poweroff", "reboot", "git-shell":
		return false
	}
	return true
}

// OwnTerminal hands a terminal to the account, so that it can be opened by name.
func (a Account) OwnTerminal(terminal *os.File) error {
	if !a.Change {
		return nil
	}

	group := a.GID
	if g, err := user.LookupGroup("tty"); err == nil {
		if n, err := parseID(g.Gid); err == nil {
			group = n
		}
	}

	if err := terminal.Chown(int(a.UID), int(group)); err != nil {
		return err
	}
	return terminal.Chmod(0o620)
}
