package account

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	passwdFile   = "/etc/passwd"
	passwdFields = 7
	shadowFile   = "/etc/shadow"
	shadowFields = 9

	// lookupTimeout limits a query to the system's user directory. A technician's node waits ten
	// seconds for a session, and must get the reason for a failure before that.
	lookupTimeout = 8 * time.Second
	// rootLookupTimeout is shorter, because root must get in to repair a directory that hangs.
	rootLookupTimeout = time.Second
)

// lookupUser reads /etc/passwd, and then runs getent, which reaches directories such as SSSD or
// LDAP that a static binary cannot query itself.
func lookupUser(name string) (userEntry, error) {
	if fields := readRow(passwdFile, name, passwdFields); fields != nil {
		return newEntry(fields, hasExpiredLocally(name)), nil
	}
	return lookupInDirectory(name, lookupTimeout)
}

// lookupInDirectory queries passwd and shadow concurrently, so that each gets the whole timeout.
func lookupInDirectory(name string, timeout time.Duration) (userEntry, error) {
	var (
		shadowQuery sync.WaitGroup
		shadow      string
		shadowErr   error
	)
	shadowQuery.Go(func() { shadow, shadowErr = runLookup(timeout, "getent", "shadow", "--", name) })
	passwd, err := runLookup(timeout, "getent", "passwd", "--", name)
	shadowQuery.Wait()

	fields := findRow(passwd, name, passwdFields)
	switch {
	case err != nil:
		return userEntry{}, err
	case fields == nil:
		return userEntry{}, user.UnknownUserError(name)
	case errors.Is(shadowErr, errDirectoryTimeout): // ignore other errors: many directories have no shadow entry
		return userEntry{}, shadowErr
	}
	return newEntry(fields, hasExpired(findRow(shadow, name, shadowFields), time.Now())), nil
}

func newEntry(passwd []string, expired bool) userEntry {
	u := &user.User{Username: passwd[0], Uid: passwd[2], Gid: passwd[3], HomeDir: passwd[5]}
	return userEntry{User: u, shell: passwd[6], expired: expired}
}

func hasExpiredLocally(name string) bool {
	return hasExpired(readRow(shadowFile, name, shadowFields), time.Now())
}

// hasExpired judges a row of shadow(5) as pam_unix does: the account's expiry date has
// come, or its password has been overdue for longer than the inactivity period.
func hasExpired(shadow []string, now time.Time) bool {
	if shadow == nil {
		return false
	}

	days := func(field int) int64 {
		n, err := strconv.ParseInt(shadow[field], 10, 64)
		if err != nil {
			return -1 // not set
		}
		return n
	}

	today := now.Unix() / (24 * 60 * 60)
	if expiry := days(7); expiry >= 0 && today >= expiry {
		return true
	}

	changed := days(2)
	maxAge := days(4)
	inactivity := days(6)
	agingEnabled := changed > 0 && maxAge >= 0 && inactivity >= 0
	return agingEnabled && today > changed+maxAge+inactivity
}

// groupsOf runs id, because even a local user can be in a directory's groups. If that fails, a
// local user still gets the local groups.
func groupsOf(u *user.User) ([]string, error) {
	timeout := lookupTimeout
	if u.Uid == "0" {
		timeout = rootLookupTimeout
	}

	out, err := runLookup(timeout, "id", "-G", "--", u.Username)
	if err != nil && readRow(passwdFile, u.Username, passwdFields) != nil {
		return u.GroupIds()
	}
	return strings.Fields(out), err
}

// runLookup runs a program that uses the name service switch, and returns its output.
func runLookup(timeout time.Duration, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	command := exec.CommandContext(ctx, program, args...)
	command.WaitDelay = time.Second / 2 // a child of it may keep the output open

	out, err := command.Output()
	switch {
	case err == nil:
		return string(out), nil
	case ctx.Err() != nil, errors.Is(err, exec.ErrWaitDelay):
		return "", errDirectoryTimeout
	}
	return "", fmt.Errorf("%s: %w", program, err)
}

// readRow is findRow in a file. An unreadable file has no rows.
func readRow(file, name string, width int) []string {
	table, _ := os.ReadFile(file)
	return findRow(string(table), name, width)
}

// findRow returns the fields of a user's line in a table like passwd(5), or nil.
func findRow(table, name string, width int) []string {
	if strings.IndexAny(name, "#+-") == 0 { // such lines are comments, or refer to NIS
		return nil
	}

	for line := range strings.Lines(table) {
		if fields := strings.Split(strings.TrimSpace(line), ":"); len(fields) == width && fields[0] == name {
			return fields
		}
	}
	return nil
}

func localNames() []string {
	passwd, _ := os.ReadFile("/etc/passwd") // without it there are none to list
	return loginNames(string(passwd))
}

// loginNames lists the users other than root who have a login shell. People come before system
// accounts such as postgres.
func loginNames(passwd string) []string {
	const firstPerson = 1000 // UID_MIN of login.defs(5)
	var people, system []string
	for line := range strings.Lines(passwd) {
		fields := strings.Split(strings.TrimSpace(line), ":")
		if len(fields) != 7 || !mayLogIn(fields[6]) {
			continue
		}

		switch uid, err := parseID(fields[2]); {
		case err != nil || uid == 0:
			continue
		case uid < firstPerson:
			system = append(system, fields[0])
		default:
			people = append(people, fields[0])
		}
	}
	return append(people, system...)
}
