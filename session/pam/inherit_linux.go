package pam

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// inheritFromSu gives the calling thread the settings that PAM has applied to the su process, as if
// the thread were its child. su runs as root, so the user cannot have changed any of them.
func inheritFromSu(suPID int) error {
	procDir := "/proc/" + strconv.Itoa(suPID)
	joinControlGroups(procDir)
	if err := copyPrivileges(procDir); err != nil {
		return fmt.Errorf("take over the groups: %w", err)
	}
	if err := joinMounts(procDir); err != nil {
		return fmt.Errorf("take over the mounts: %w", err)
	}
	if err := copyLimits(suPID); err != nil {
		return fmt.Errorf("take over the limits: %w", err)
	}
	return nil
}

// joinControlGroups joins the control groups to which pam_systemd has moved a process (cgroups(7)).
// That module is optional in every usual PAM stack, so failures are ignored.
func joinControlGroups(procDir string) {
	own, _ := os.ReadFile("/proc/self/cgroup")
	theirs, _ := os.ReadFile(procDir + "/cgroup")
	for line := range strings.SplitSeq(string(theirs), "\n") {
		fields := strings.SplitN(line, ":", 3)
		if len(fields) < 3 || slices.Contains(strings.Split(string(own), "\n"), line) {
			continue
		}

		hierarchy := "/sys/fs/cgroup/" + strings.TrimPrefix(fields[1], "name=")
		if fields[1] == "" {
			hierarchy = firstExisting("/sys/fs/cgroup/unified", hierarchy)
		}
		_ = os.WriteFile(path.Join(hierarchy, fields[2], "cgroup.procs"), []byte("0"), 0)
	}
}

// copyPrivileges copies the supplementary groups and no_new_privs (proc_pid_status(5)).
func copyPrivileges(procDir string) error {
	status, err := os.ReadFile(procDir + "/status")
	if err != nil {
		return err
	}

	if strings.Contains(string(status), "\nNoNewPrivs:\t1") {
		if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			return err
		}
	}

	_, rest, _ := strings.Cut(string(status), "\nGroups:")
	list, _, _ := strings.Cut(rest, "\n")
	var groups []int
	for text := range strings.FieldsSeq(list) {
		group, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return err
		}
		groups = append(groups, int(group))
	}
	return syscall.Setgroups(groups)
}

// joinMounts enters the mount namespace that pam_namespace may have made.
func joinMounts(procDir string) error {
	own, _ := os.Readlink("/proc/self/ns/mnt")
	if theirs, _ := os.Readlink(procDir + "/ns/mnt"); theirs == own {
		return nil
	}

	namespace, err := os.Open(procDir + "/ns/mnt")
	if err != nil {
		return err
	}
	defer namespace.Close()

	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return err
	}
	return unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNS)
}

// copyLimits copies the priority and every resource limit.
func copyLimits(pid int) error {
	priority, err := unix.Getpriority(unix.PRIO_PROCESS, pid)
	if err != nil {
		return err
	}
	// The system call returns 20 minus the nice value (getpriority(2)).
	if err := unix.Setpriority(unix.PRIO_PROCESS, 0, 20-priority); err != nil {
		return err
	}

	for resource := range unix.RLIMIT_RTTIME + 1 {
		var limit unix.Rlimit
		if err := unix.Prlimit(pid, resource, nil, &limit); err != nil {
			return err
		}
		if err := unix.Prlimit(0, resource, &limit, nil); err != nil {
			return err
		}
	}
	return nil
}
