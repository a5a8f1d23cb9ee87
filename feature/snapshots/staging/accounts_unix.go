//go:build !windows

package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"os"
	"os/exec"
	"os/user"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"warren/feature/snapshots/restic"
)

// directoryTimeout limits one query to a directory service such as LDAP.
const directoryTimeout = 30 * time.Second

// LocalAccounts returns the accounts in /etc/passwd and /etc/group. It returns none on systems
// other than Linux, which do not keep all their local accounts in those files.
func LocalAccounts() restic.Accounts {
	if runtime.GOOS != "linux" {
		return restic.Accounts{}
	}
	users, _ := os.ReadFile("/etc/passwd") // if this fails, a restore uses the names that restic saves
	groups, _ := os.ReadFile("/etc/group")
	return restic.Accounts{Users: parseAccounts(string(users)), Groups: parseAccounts(string(groups))}
}

// AccountsOf returns the local accounts, plus the accounts of a directory service that own one of
// the files or appear in their ACLs. It looks those up by ID, since many directory services do not
// list their accounts. After an error, the result is incomplete.
func AccountsOf(ctx context.Context, files iter.Seq[string]) (restic.Accounts, error) {
	accounts := LocalAccounts()
	// There are no local accounts to add to if this is not Linux, or if /etc/passwd is unreadable.
	if len(accounts.Users) == 0 {
		return accounts, nil
	}

	usedIDs := restic.NewOwnerIDs()
	for file := range files {
		if ctx.Err() != nil {
			return accounts, ctx.Err()
		}
		if info, err := os.Lstat(file); err == nil { // restic reports unreadable files
			usedIDs.Users[ownerOf(info)] = true
			usedIDs.Groups[groupOf(info)] = true
			addACLAccounts(usedIDs, file, info)
		}
	}

	return accounts, cmp.Or(userKind().addMissingNames(ctx, accounts.Users, usedIDs.Users), groupKind().addMissingNames(ctx, accounts.Groups, usedIDs.Groups))
}

// parseAccounts parses the lines of passwd(5) or group(5) into a map from ID to name. If an ID has
// several names, the first one wins.
func parseAccounts(table string) map[uint32]string {
	names := map[uint32]string{}
	for line := range strings.Lines(table) {
		fields := strings.Split(line, ":")
		// Skip malformed lines, comments, and the NIS entries that begin with + or -.
		if len(fields) < 4 || strings.IndexAny(line, "#+-") == 0 {
			continue
		}
		if id, err := strconv.ParseUint(fields[2], 10, 32); err == nil && names[uint32(id)] == "" {
			names[uint32(id)] = fields[0]
		}
	}
	return names
}

// accountKind looks up one kind of account on this machine: users or groups.
type accountKind struct {
	// noun is "user" or "group", for warnings. database is the name of the database for getent(1).
	noun, database string
	// localID turns a name into a decimal ID, and localName does the reverse. Both return "" for an
	// account that is not local.
	localID, localName func(string) string
}

func userKind() accountKind {
	return accountKind{
		noun: "user", database: "passwd",
		localID:   fieldLookup(user.Lookup, func(u *user.User) string { return u.Uid }),
		localName: fieldLookup(user.LookupId, func(u *user.User) string { return u.Username }),
	}
}

func groupKind() accountKind {
	return accountKind{
		noun: "group", database: "group",
		localID:   fieldLookup(user.LookupGroup, func(g *user.Group) string { return g.Gid }),
		localName: fieldLookup(user.LookupGroupId, func(g *user.Group) string { return g.Name }),
	}
}

// fieldLookup returns a function that looks an account up and returns one of its fields, or "" if
// the lookup fails.
func fieldLookup[T any](lookUp func(string) (T, error), field func(T) string) func(string) string {
	return func(key string) string {
		account, err := lookUp(key)
		if err != nil {
			return ""
		}
		return field(account)
	}
}

// idOf returns the ID of the named account, which may be local or in a directory service.
func (k accountKind) idOf(ctx context.Context, name string) (id uint32, found bool) {
	if local, err := strconv.ParseUint(k.localID(name), 10, 32); err == nil {
		return uint32(local), true
	}
	if _, err := strconv.Atoi(name); err == nil {
		return 0, false // getent would treat the name as an ID
	}

	names, _ := k.runGetent(ctx, "--", name) // after a failure, the account counts as unknown
	// The answer has at most one account.
	for id := range names {
		return id, true
	}
	return 0, false
}

// nameOf returns the name of the account with the given ID, which may be local or in a directory
// service. The name is empty if there is no such account.
func (k accountKind) nameOf(ctx context.Context, id uint32) (string, error) {
	if name := k.localName(fmt.Sprint(id)); name != "" {
		return name, nil
	}
	names, err := k.runGetent(ctx, fmt.Sprint(id))
	return names[id], err
}

// addMissingNames looks up each of ids that has no name in names, and adds the result to names. It
// adds an empty name for an ID that no account has.
func (k accountKind) addMissingNames(ctx context.Context, names map[uint32]string, ids map[uint32]bool) error {
	const batchSize = 20 // a directory service may take a second for a large group
	unknown := slices.DeleteFunc(slices.Sorted(maps.Keys(ids)), func(id uint32) bool { return names[id] != "" })

	for batch := range slices.Chunk(unknown, batchSize) {
		var keys []string
		for _, id := range batch {
			keys = append(keys, fmt.Sprint(id))
		}
		found, err := k.runGetent(ctx, keys...)
		if err != nil {
			return err
		}

		for _, id := range batch {
			names[id] = found[id]
		}
	}
	return nil
}

// runGetent runs getent(1) on k's database, and returns the accounts that it finds, by ID. A key
// that is not found is no error. Neither is a missing getent, since such a system has no directory
// service.
func (k accountKind) runGetent(ctx context.Context, args ...string) (map[uint32]string, error) {
	const exitNotFound = 2
	entries, err := queryDirectory(ctx, "getent", append([]string{k.database}, args...)...)
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	if errors.Is(err, exec.ErrNotFound) || (hasExited && exit.ExitCode() == exitNotFound) {
		err = nil
	}
	return parseAccounts(entries), err
}

// queryDirectory runs a program that looks accounts up through the name service switch, and returns
// its output. warren is a static binary, and cannot use the name service switch itself.
func queryDirectory(ctx context.Context, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, directoryTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.WaitDelay = time.Second
	output, err := cmd.Output()
	return string(output), cmp.Or(ctx.Err(), err)
}
