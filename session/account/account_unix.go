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

// errNoAnswer means that the system's directory service is down or too slow.
var errNoAnswer = errors.New("the user directory did not answer")

// entry is what the system knows about a user.
type entry struct {
	*user.User
	shell   string
	expired bool
}

// Find gives the user that r names. As root, any account that may log in
// will do; otherwise only the node's own. A no is a *session.Refusal.
func Find(r session.Request) (Account, error) {
	a, err := Identify(r)
	if err != nil || !a.Change {
		return a, err
	}

	a.Groups, err = Groups(&user.User{Username: a.Name, Uid: fmt.Sprint(a.UID), Gid: fmt.Sprint(a.GID)})
	if errors.Is(err, errNoAnswer) {
		return Account{}, refuse(r, session.CauseDirectory)
	}
	return a, err
}

// Identify is Find without the groups, for callers that start no program. It asks no
// directory service about a local user.
func Identify(r session.Request) (Account, error) { return find(r, os.Geteuid(), lookupUser) }

// find is Identify for a node that runs as own.
func find(r session.Request, own int, lookup func(name string) (entry, error)) (Account, error) {
	if own != 0 {
		return findOwn(r, own, lookup)
	}

	e, err := lookup(r.OSUser)
	switch {
	case errors.Is(err, errNoAnswer):
		return Account{}, refuse(r, session.CauseDirectory)
	case err != nil:
		return Account{}, refuse(r, session.CauseNoUser)
	case e.Username != r.OSUser || e.Uid == "0" && e.Username != "root":
		// A wildcard grant covers no root by another name.
		return Account{}, refuse(r, session.CauseNoLogin)
	}
	return admitUser(r, e, true)
}

// findOwn is find for a node that cannot change users.
func findOwn(r session.Request, own int, lookup func(name string) (entry, error)) (Account, error) {
	me, err := user.LookupId(strconv.Itoa(own))
	if err != nil {
		if me, err = user.Current(); err != nil {
			return Account{}, fmt.Errorf("look up the node's own user: %w", err)
		}
	}
	if me.Username != r.OSUser {
		return Account{}, &session.Refusal{Cause: session.CauseOtherUser, Verb: r.Verb, User: r.OSUser, Offered: me.Username}
	}

	e, err := lookup(me.Username)
	if errors.Is(err, errNoAnswer) {
		return Account{}, refuse(r, session.CauseDirectory)
	}
	e.User = me // in a container, the node's user may have no entry
	return admitUser(r, e, false)
}

// admitUser returns the account of e, if it may be used now.
func admitUser(r session.Request, e entry, change bool) (Account, error) {
	if !mayLogIn(e.shell) {
		return Account{}, refuse(r, session.CauseNoLogin)
	}
	err := checkOpen(r, e.expired, nologinFiles())
	if err != nil {
		return Account{}, err
	}

	a := Account{Name: e.Username, Home: e.HomeDir, Shell: cmp.Or(e.shell, "/bin/sh"), Change: change}
	if !path.IsAbs(a.Home) {
		a.Home = "/"
	}
	if a.UID, err = number(e.Uid); err != nil {
		return a, err
	}
	a.GID, err = number(e.Gid)
	return a, err
}

func refuse(r session.Request, cause session.Cause) *session.Refusal {
	return &session.Refusal{Cause: cause, Verb: r.Verb, User: r.OSUser}
}

// Groups returns all of a user's groups, including those of a directory service.
func Groups(u *user.User) ([]uint32, error) {
	texts, err := groupsOf(u)
	if err != nil {
		return nil, fmt.Errorf("look up the groups of %q: %w", u.Username, err)
	}

	groups := make([]uint32, len(texts))
	for i, text := range texts {
		if groups[i], err = number(text); err != nil {
			return nil, err
		}
	}
	return groups, nil
}

func number(s string) (uint32, error) {
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("user or group number %q: %w", s, err)
	}
	return uint32(n), nil
}

// credential makes the child the account for good: real, effective and saved
// ids and all groups change before the exec.
func (a Account) credential() *syscall.Credential {
	if !a.Change {
		return nil
	}
	return &syscall.Credential{Uid: a.UID, Gid: a.GID, Groups: a.Groups}
}

// Directory is where the child starts: home, else the root.
func (a Account) Directory() string {
	if info, err := os.Stat(a.Home); err != nil || !info.IsDir() {
		return "/"
	}
	return a.Home
}

// mayLogIn tells a login shell from the programs that say no.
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
		if n, err := number(g.Gid); err == nil {
			group = n
		}
	}
	if err := terminal.Chown(int(a.UID), int(group)); err != nil {
		return err
	}
	return terminal.Chmod(0o620)
}
