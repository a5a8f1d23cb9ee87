//go:build unix

package action

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strconv"
	"strings"
)

// The range of user IDs for human users, as in the usual login.defs(5).
const minHumanUID, maxHumanUID = 1000, 60000

// lockAccounts locks the local accounts of human users, and any other account that has a password.
// It blocks accounts from a directory service by nologin(5), and ends all logins. root loses only
// its password, since services run as root.
func (m machine) lockAccounts(ctx context.Context, onLocked func(name string)) (summary string, _ error) {
	users := m.readAccountTable("/etc/passwd")
	shadow := m.readAccountTable("/etc/shadow")
	if len(users) == 0 || len(shadow) == 0 {
		return "", errors.New("the accounts cannot be read; try again as root")
	}

	problems := []error{m.writeFile("/etc/nologin", "This computer was reported lost, and is locked.\n", 0o644)}
	var uids []string
	for _, name := range slices.Sorted(maps.Keys(users)) {
		// These are column numbers: expires in shadow(5), id and shell in passwd(5), and password
		// in both.
		const (
			password = 1
			id       = 2
			shell    = 6
			expires  = 7
		)
		user := users[name]
		uid, err := strconv.Atoi(user[id])
		if err != nil { // a reference to NIS
			continue
		}

		// An account without a row in /etc/shadow may have its password in /etc/passwd, where "x"
		// only refers to the shadow file.
		acceptsPassword := func(shadowRow []string) bool {
			if shadowRow != nil {
				return !isLocked(shadowRow[password])
			}
			return user[password] != "x" && !isLocked(user[password])
		}
		isHuman := minHumanUID <= uid && uid <= maxHumanUID && !slices.Contains([]string{"nologin", "false"}, path.Base(user[shell]))
		if !isHuman && !acceptsPassword(shadow[name]) {
			continue
		}

		args := []string{"--lock"}
		if uid != 0 { // an expired account accepts no SSH key or fingerprint either
			args = append(args, "--expiredate", "1970-01-02")
			uids = append(uids, user[id])
		}
		// Lock the account, and read /etc/shadow again to confirm it.
		_, err = m.runProgram(ctx, "", "usermod", append(args, "--", name)...)
		rowAfter := m.readAccountTable("/etc/shadow")[name]
		isPasswordLocked := rowAfter != nil && !acceptsPassword(rowAfter)
		isAccountLocked := isPasswordLocked && (uid == 0 || rowAfter[expires] != "")
		if err == nil && !isAccountLocked {
			err = errors.New("it is not locked after usermod")
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("lock %s: %w", name, err))
			continue
		}
		onLocked(name)
	}

	return "logins were ended, and /etc/nologin turns away other accounts", errors.Join(append(problems, m.endLogins(ctx, uids))...)
}

func isLocked(hash string) bool { return strings.HasPrefix(hash, "!") || strings.HasPrefix(hash, "*") }

// readAccountTable returns the rows of a file like passwd(5), keyed by their first column. Each row
// is padded to at least the nine columns of shadow(5).
func (m machine) readAccountTable(name string) map[string][]string {
	rows := map[string][]string{}
	for line := range strings.Lines(m.readText(name)) {
		if row := strings.Split(strings.TrimSuffix(line, "\n"), ":"); len(row) > 1 && !strings.HasPrefix(line, "#") {
			rows[row[0]] = append(row, make([]string, 7)...)
		}
	}
	return rows
}

// endLogins ends all logins that systemd-logind knows. Without logind, it kills the processes of
// the given users.
func (m machine) endLogins(ctx context.Context, uids []string) error {
	if m.hasSystemd() {
		if listed, err := m.runProgram(ctx, "", "loginctl", "list-users", "--no-legend"); err == nil {
			return tryEach(ctx, slices.Collect(strings.Lines(listed)), func(line string) (err error) {
				if words := strings.Fields(line); len(words) > 0 {
					_, err = m.runProgram(ctx, "", "loginctl", "terminate-user", "--", words[0])
				}
				return err
			})
		}
	}

	return tryEach(ctx, uids, func(uid string) error {
		const noneMatched = 1
		_, err := m.runProgram(ctx, "", "pkill", "-KILL", "-U", uid)
		if exit, ok := errors.AsType[*exec.ExitError](err); err == nil || ok && exit.ExitCode() == noneMatched {
			return nil
		}
		return fmt.Errorf("end the logins of user %s: %w", uid, err)
	})
}

// mountOf returns the ID of the mount that dir is on. Two mounts of the same file system have
// different IDs. See proc_pid_fdinfo(5).
func mountOf(dir *os.Root) (string, error) {
	f, err := dir.Open(".")
	if err != nil {
		return "", err
	}
	defer f.Close()

	info, _ := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", f.Fd()))
	for line := range strings.Lines(string(info)) {
		if id, ok := strings.CutPrefix(line, "mnt_id:"); ok {
			return id, nil
		}
	}
	return "", errors.New("without /proc, mounts cannot be told apart")
}

// checkLocal refuses a folder whose files may be stored on a server, such as a home folder on NFS.
func checkLocal(dir *os.Root) error {
	id, err := mountOf(dir)
	if err != nil {
		return err
	}
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return err
	}

	if kind := networkMount(string(mounts), strings.TrimSpace(id)); kind != "" {
		return fmt.Errorf("it lies on a file system of the type %s, so its files may be a server's", kind)
	}
	return nil
}

// networkMount returns the file system type of a mount in proc_pid_mountinfo(5), or "" if it is a
// local file system.
func networkMount(mounts, id string) string {
	for line := range strings.Lines(mounts) {
		if _, rest, found := strings.Cut(line, " - "); found && strings.HasPrefix(line, id+" ") {
			kind, _, _ := strings.Cut(rest, " ")
			family, _, _ := strings.Cut(kind, ".")
			if slices.Contains(strings.Fields("nfs nfs4 cifs smb3 afs ceph glusterfs lustre 9p virtiofs vboxsf fuse"), family) {
				return kind
			}
		}
	}
	return ""
}
