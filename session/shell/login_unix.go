//go:build unix

package shell

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"warren/session"
	"warren/session/login"
)

// environment is all a child gets, nothing of the node's own: what sshd and PAM
// would give a login, in their order. What the technician's side sends comes
// first, so this machine's files have the last word, also on the language.
func (a runAs) environment(asked request, r session.Request) login.Variables {
	v := login.Variables{}
	v.Set(asked.environment...)
	v.Account(a.Name, a.Home, a.UID)
	v.Set("SHELL=" + a.Shell)
	if asked.terminal {
		v.Set("TERM=" + asked.term)
	}
	v.Set(a.runtime()...)
	v.Machine(a.files)
	if asked.agentSocket != "" {
		v.Set("SSH_AUTH_SOCK=" + asked.agentSocket)
	}
	v.Set("WARREN_SESSION="+r.ID.String(), "WARREN_TECHNICIAN="+r.Technician)
	return v
}

// runtime names the folder and the bus of the account's own services, where
// they run: systemctl --user asks for them, and pam_systemd tells them.
func (a runAs) runtime() []string {
	folder := filepath.Join("/run/user", strconv.FormatUint(uint64(a.UID), 10))
	info, err := os.Lstat(folder)
	if err != nil || !info.IsDir() {
		return nil
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); !ok || owner.Uid != a.UID {
		return nil
	}
	named := []string{"XDG_RUNTIME_DIR=" + folder}
	if bus := filepath.Join(folder, "bus"); isSocket(bus) {
		named = append(named, "DBUS_SESSION_BUS_ADDRESS=unix:path="+bus)
	}
	return named
}

func isSocket(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&os.ModeSocket != 0
}
