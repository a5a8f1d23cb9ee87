//go:build !windows

package staging

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"runtime"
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
	entry, _ := askDirectory(ctx, "getent", k.database, "--", name) // isFree is careful after a failure
	for number := range parseAccounts(entry) {
		return number, true
	}
	return 0, false
}

// isFree reports whether no account has a number, not even in a directory.
func (k accountKind) isFree(ctx context.Context, number uint32) bool {
	entry, err := askDirectory(ctx, "getent", k.database, "--", fmt.Sprint(number))
	return k.localName(fmt.Sprint(number)) == "" && entry == "" && !errors.Is(err, context.DeadlineExceeded)
}

// askDirectory runs a program that uses the name service switch, which a static binary cannot.
func askDirectory(ctx context.Context, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, directoryTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.WaitDelay = time.Second
	output, err := cmd.Output()
	return string(output), errors.Join(err, ctx.Err())
}
