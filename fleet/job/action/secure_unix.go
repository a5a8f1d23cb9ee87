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

// The user IDs of people, as in the usual login.defs(5).
const firstPerson, lastPerson = 1000, 60000

// lockAccounts locks people's local accounts and every other that has a password, turns away
// those of a directory by nologin(5), and ends all logins. root loses only its password, since
// services run as root.
func (m machine) lockAccounts(ctx context.Context, locked func(name string)) (said string, _ error) {
	users := m.table("/etc/passwd")
	shadow := m.table("/etc/shadow")
	if len(users) == 0 || len(shadow) == 0 {
		return "", errors.New("the accounts cannot be read; try again as root")
	}
	problems := []error{m.write("/etc/nologin", "This computer was reported lost, and is locked.\n", 0o644)}
	var people []string
	for _, name := range slices.Sorted(maps.Keys(users)) {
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
		open := func(secret []string) bool {
			return secret == nil && user[password] != "x" && !isLocked(user[password]) || secret != nil && !isLocked(secret[password])
		}
		person := firstPerson <= uid && uid <= lastPerson && !slices.Contains([]string{"nologin", "false"}, path.Base(user[shell]))
		if !person && !open(shadow[name]) {
			continue
		}
		args := []string{"--lock"}
		if uid != 0 { // an account that has expired takes no SSH key or fingerprint either
			args = append(args, "--expiredate", "1970-01-02")
			people = append(people, user[id])
		}
		_, err = m.run(ctx, "", "usermod", append(args, "--", name)...)
		if now := m.table("/etc/shadow")[name]; err == nil && (now == nil || open(now) || uid != 0 && now[expires] == "") {
			err = errors.New("it is not locked after usermod")
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("lock %s: %w", name, err))
			continue
		}
		locked(name)
	}
	return "logins were ended, and /etc/nologin turns away other accounts", errors.Join(append(problems, m.endLogins(ctx, people))...)
}

func isLocked(hash string) bool { return strings.HasPrefix(hash, "!") || strings.HasPrefix(hash, "*") }

// table reads a file like passwd(5) by its first column. Each row has at least the nine columns of shadow(5).
func (m machine) table(name string) map[string][]string {
	rows := map[string][]string{}
	for line := range strings.Lines(m.text(name)) {
		if row := strings.Split(strings.TrimSuffix(line, "\n"), ":"); len(row) > 1 && !strings.HasPrefix(line, "#") {
			rows[row[0]] = append(row, make([]string, 7)...)
		}
	}
	return rows
}

// endLogins ends all that systemd-logind knows, or without it the processes of some users.
func (m machine) endLogins(ctx context.Context, uids []string) error {
	if m.hasSystemd() {
		if listed, err := m.run(ctx, "", "loginctl", "list-users", "--no-legend"); err == nil {
			return each(ctx, slices.Collect(strings.Lines(listed)), func(line string) (err error) {
				if words := strings.Fields(line); len(words) > 0 {
					_, err = m.run(ctx, "", "loginctl", "terminate-user", "--", words[0])
				}
				return err
			})
		}
	}
	return each(ctx, uids, func(uid string) error {
		const noneMatched = 1
		_, err := m.run(ctx, "", "pkill", "-KILL", "-U", uid)
		if exit, ok := errors.AsType[*exec.ExitError](err); err == nil || ok && exit.ExitCode() == noneMatched {
			return nil
		}
		return fmt.Errorf("end the logins of user %s: %w", uid, err)
	})
}

// mountOf tells mounts apart, also two of the same file system. See proc_pid_fdinfo(5).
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

// checkLocal refuses a folder whose files may be a server's, such as a home folder on NFS.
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

// networkMount gives the type of a mount in proc_pid_mountinfo(5), unless that is a local one.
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
