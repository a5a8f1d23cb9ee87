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

	// lookupTime bounds a question to the system's directory. A technician's node waits
	// ten seconds for a session, and has to hear the reason before that.
	lookupTime = 8 * time.Second
	// rootLookupTime is shorter, because root is who repairs a directory that hangs.
	rootLookupTime = time.Second
)

// lookupUser asks /etc/passwd, then getent, which knows directories such as
// SSSD or LDAP that a static binary cannot ask itself.
func lookupUser(name string) (entry, error) {
	if fields := readRow(passwdFile, name, passwdFields); fields != nil {
		return newEntry(fields, hasExpiredLocally(name)), nil
	}
	return lookupInDirectory(name, lookupTime)
}

// lookupInDirectory asks both of its questions at once, so that each has the whole limit.
func lookupInDirectory(name string, limit time.Duration) (entry, error) {
	var (
		asking    sync.WaitGroup
		shadow    string
		shadowErr error
	)
	asking.Go(func() { shadow, shadowErr = askSystem(limit, "getent", "shadow", "--", name) })
	passwd, err := askSystem(limit, "getent", "passwd", "--", name)
	asking.Wait()

	fields := findRow(passwd, name, passwdFields)
	switch {
	case err != nil:
		return entry{}, err
	case fields == nil:
		return entry{}, user.UnknownUserError(name)
	case errors.Is(shadowErr, errNoAnswer): // many directories answer that they have no such entry
		return entry{}, shadowErr
	}
	return newEntry(fields, hasExpired(findRow(shadow, name, shadowFields), time.Now())), nil
}

func newEntry(passwd []string, expired bool) entry {
	u := &user.User{Username: passwd[0], Uid: passwd[2], Gid: passwd[3], HomeDir: passwd[5]}
	return entry{User: u, shell: passwd[6], expired: expired}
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
	return changed > 0 && maxAge >= 0 && inactivity >= 0 && today > changed+maxAge+inactivity
}

// groupsOf asks the system, since a local user can be in groups of a directory. If
// that fails, a local user still has the local groups.
func groupsOf(u *user.User) ([]string, error) {
	limit := lookupTime
	if u.Uid == "0" {
		limit = rootLookupTime
	}

	out, err := askSystem(limit, "id", "-G", "--", u.Username)
	if err != nil && readRow(passwdFile, u.Username, passwdFields) != nil {
		return u.GroupIds()
	}
	return strings.Fields(out), err
}

// askSystem runs a program that uses the name service switch, and returns its output.
func askSystem(limit time.Duration, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	command := exec.CommandContext(ctx, program, args...)
	command.WaitDelay = time.Second / 2 // a child of it may keep the output open

	out, err := command.Output()
	switch {
	case err == nil:
		return string(out), nil
	case ctx.Err() != nil, errors.Is(err, exec.ErrWaitDelay):
		return "", errNoAnswer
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

// loginNames puts people before system accounts that have a shell, such as postgres.
func loginNames(passwd string) []string {
	const firstPerson = 1000 // UID_MIN of login.defs(5)
	var people, system []string
	for line := range strings.Lines(passwd) {
		fields := strings.Split(strings.TrimSpace(line), ":")
		if len(fields) != 7 || !mayLogIn(fields[6]) {
			continue
		}
		switch uid, err := number(fields[2]); {
		case err != nil || uid == 0:
		case uid < firstPerson:
			system = append(system, fields[0])
		default:
			people = append(people, fields[0])
		}
	}
	return append(people, system...)
}
