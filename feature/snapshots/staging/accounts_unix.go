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

// directoryTimeout bounds one question to a directory such as LDAP.
const directoryTimeout = 30 * time.Second

// LocalAccounts returns the accounts of this machine's own files. Only Linux keeps them all there.
func LocalAccounts() restic.Accounts {
	if runtime.GOOS != "linux" {
		return restic.Accounts{}
	}
	users, _ := os.ReadFile("/etc/passwd") // without them, a restore goes by the names that restic saves
	groups, _ := os.ReadFile("/etc/group")
	return restic.Accounts{Users: parseAccounts(string(users)), Groups: parseAccounts(string(groups))}
}

// AccountsOf returns the local accounts, and those of a directory that own one of the files or are in its
// ACLs. Many directories do not list their accounts, and answer only for given numbers. After an error
// the result lacks some.
func AccountsOf(ctx context.Context, files iter.Seq[string]) (restic.Accounts, error) {
	accounts := LocalAccounts()
	if len(accounts.Users) == 0 {
		return accounts, nil
	}

	used := restic.NewNumbers()
	for file := range files {
		if ctx.Err() != nil {
			return accounts, ctx.Err()
		}
		if info, err := os.Lstat(file); err == nil { // restic reports errors
			used.Users[ownerOf(info)] = true
			used.Groups[groupOf(info)] = true
			addNamedInACLs(used, file, info)
		}
	}
	return accounts, cmp.Or(userKind().addNames(ctx, accounts.Users, used.Users), groupKind().addNames(ctx, accounts.Groups, used.Groups))
}

// parseAccounts reads the lines of passwd(5) or group(5). The first name of a number counts.
func parseAccounts(table string) map[uint32]string {
	names := map[uint32]string{}
	for line := range strings.Lines(table) {
		fields := strings.Split(line, ":")
		if len(fields) < 4 || strings.IndexAny(line, "#+-") == 0 {
			continue
		}
		if number, err := strconv.ParseUint(fields[2], 10, 32); err == nil && names[uint32(number)] == "" {
			names[uint32(number)] = fields[0]
		}
	}
	return names
}

// accountKind looks up this machine's users, or its groups.
type accountKind struct {
	noun, database string
	// localNumber and localName are empty for an account that is not local.
	localNumber, localName func(string) string
}

func userKind() accountKind {
	return accountKind{
		noun: "user", database: "passwd",
		localNumber: fieldOf(user.Lookup, func(u *user.User) string { return u.Uid }),
		localName:   fieldOf(user.LookupId, func(u *user.User) string { return u.Username }),
	}
}

func groupKind() accountKind {
	return accountKind{
		noun: "group", database: "group",
		localNumber: fieldOf(user.LookupGroup, func(g *user.Group) string { return g.Gid }),
		localName:   fieldOf(user.LookupGroupId, func(g *user.Group) string { return g.Name }),
	}
}

func fieldOf[T any](lookUp func(string) (T, error), field func(T) string) func(string) string {
	return func(key string) string {
		account, err := lookUp(key)
		if err != nil {
			return ""
		}
		return field(account)
	}
}

// numberOf finds an account by its name, also in a directory.
func (k accountKind) numberOf(ctx context.Context, name string) (number uint32, found bool) {
	if local, err := strconv.ParseUint(k.localNumber(name), 10, 32); err == nil {
		return uint32(local), true
	}
	if _, err := strconv.Atoi(name); err == nil {
		return 0, false // getent would take it for a number
	}
	names, _ := k.lookUp(ctx, "--", name) // decide is careful after a failure
	for number := range names {
		return number, true
	}
	return 0, false
}

// nameOf finds an account by its number, also in a directory. The name is empty if there is none.
func (k accountKind) nameOf(ctx context.Context, number uint32) (string, error) {
	if name := k.localName(fmt.Sprint(number)); name != "" {
		return name, nil
	}
	names, err := k.lookUp(ctx, fmt.Sprint(number))
	return names[number], err
}

// addNames asks for the numbers that names lacks, and adds an empty name where no account has one.
func (k accountKind) addNames(ctx context.Context, names map[uint32]string, numbers map[uint32]bool) error {
	const batchSize = 20 // a directory may take a second for a large group
	unknown := slices.DeleteFunc(slices.Sorted(maps.Keys(numbers)), func(number uint32) bool { return names[number] != "" })
	for batch := range slices.Chunk(unknown, batchSize) {
		var keys []string
		for _, number := range batch {
			keys = append(keys, fmt.Sprint(number))
		}
		found, err := k.lookUp(ctx, keys...)
		if err != nil {
			return err
		}
		for _, number := range batch {
			names[number] = found[number]
		}
	}
	return nil
}

// lookUp runs getent(1). A key that is not found is no error, and a system without getent has no directory.
func (k accountKind) lookUp(ctx context.Context, args ...string) (map[uint32]string, error) {
	const exitNotFound = 2
	entries, err := askDirectory(ctx, "getent", append([]string{k.database}, args...)...)
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	if errors.Is(err, exec.ErrNotFound) || (hasExited && exit.ExitCode() == exitNotFound) {
		err = nil
	}
	return parseAccounts(entries), err
}

// askDirectory runs a program that uses the name service switch, which a static binary cannot.
func askDirectory(ctx context.Context, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, directoryTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.WaitDelay = time.Second
	output, err := cmd.Output()
	return string(output), cmp.Or(ctx.Err(), err)
}
