package service

import (
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"warren/node/fault"
)

// selinuxEnforce is a file that contains 1 if SELinux enforces its policy.
const selinuxEnforce = "/sys/fs/selinux/enforce"

// checkSELinuxLabel refuses a binary that SELinux does not let systemd start because it was
// unpacked in a home or temporary folder. A file keeps that label when it is moved.
func checkSELinuxLabel(program, enforceFile string) error {
	mode, _ := os.ReadFile(enforceFile) // it is missing without SELinux
	if !strings.HasPrefix(string(mode), "1") {
		return nil
	}

	label := readSELinuxType(program)
	if !strings.HasSuffix(label, "home_t") && !strings.HasSuffix(label, "tmp_t") {
		return nil
	}

	refusal := fault.New(fault.Denied, "SELinux does not let systemd start %s, which has the label %s", program, label)
	if strings.HasPrefix(program, "/usr/") {
		return refusal.Try("restorecon %s, then warren install", program)
	}
	return refusal.Try("install -m 755 %s /usr/local/bin/warren, then /usr/local/bin/warren install", program)
}

// readSELinuxType returns the type in a file's label user:role:type:level, or "" if it has none.
func readSELinuxType(path string) string {
	label := make([]byte, 1024)
	n, err := unix.Getxattr(path, "security.selinux", label)
	if err != nil {
		return ""
	}

	parts := strings.Split(strings.TrimRight(string(label[:n]), "\x00"), ":")
	if len(parts) < 3 {
		return ""
	}
	return parts[2]
}
