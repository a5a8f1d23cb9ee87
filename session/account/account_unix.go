//go:build unix

package account

import (
	"fmt"
	"os"
	"os/user"
	"path"
	"strconv"
	"syscall"

	"warren/session"
)

// Find gives the user that r names. As root, any account that may log in
// will do; otherwise only the node's own. A no is a *session.Refusal.
func Find(r session.Request) (Account, error) { return find(r, os.Geteuid(), lookupUser) }

// find is Find for a node that runs as own.
func find(r session.Request, own int, lookup func(name string) (*user.User, error)) (Account, error) {
	refuse := func(cause session.Cause) error {
		return &session.Refusal{Cause: cause, Verb: r.Verb, User: r.OSUser}
	}
	if own != 0 {
		me, err := user.LookupId(strconv.Itoa(own))
		if err != nil {
			if me, err = user.Current(); err != nil {
				return Account{}, fmt.Errorf("look up the node's own user: %w", err)
			}
		}
		if me.Username != r.OSUser {
			return Account{}, &session.Refusal{Cause: session.CauseOtherUser, Verb: r.Verb, User: r.OSUser, Offered: me.Username}
		}
		a, err := newAccount(me, false)
		if err == nil && !mayLogIn(a.Shell) {
			err = refuse(session.CauseNoLogin)
		}
		return a, err
	}
	u, err := lookup(r.OSUser)
	if err != nil {
		return Account{}, refuse(session.CauseNoUser)
	}
	// A wildcard grant covers no root by another name.
	if u.Username != r.OSUser || u.Uid == "0" && u.Username != "root" {
		return Account{}, refuse(session.CauseNoLogin)
	}
	a, err := newAccount(u, true)
	if err == nil && !mayLogIn(a.Shell) {
		err = refuse(session.CauseNoLogin)
	}
	return a, err
}

func newAccount(u *user.User, change bool) (Account, error) {
	a := Account{Name: u.Username, Home: u.HomeDir, Shell: loginShell(u), Change: change}
	var err error
	if a.UID, err = number(u.Uid); err != nil {
		return a, err
	}
	if a.GID, err = number(u.Gid); err != nil {
		return a, err
	}
	if !path.IsAbs(a.Home) {
		a.Home = "/"
	}
	if !change {
		return a, nil
	}
	texts, err := groupsOf(u)
	if err != nil {
		return a, fmt.Errorf("look up the groups of %q: %w", u.Username, err)
	}
	for _, text := range texts {
		g, err := number(text)
		if err != nil {
			return a, err
		}
		a.Groups = append(a.Groups, g)
	}
	return a, nil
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
