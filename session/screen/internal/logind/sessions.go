package logind

import (
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

const (
	// folder holds one file of NAME=VALUE lines for each session.
	folder      = "/run/systemd/sessions"
	maxFile     = 16 << 10
	maxSessions = 1 << 10
)

// Folders returns the folders that may hold logind's session files. The second is reached through
// process 1, because a service manager may hide parts of the file system from this process.
func Folders() []string { return []string{folder, "/proc/1/root" + folder} }

// Session is one login.
type Session struct {
	ID   string
	UID  uint32
	User string
	// Class is "user" for a person and "greeter" for a login screen. Type is "wayland", "x11" or
	// "tty".
	Class, Type string
	// Display is the X display, if there is one.
	Display string
	// Active is set if the session is in the foreground on its seat's screen.
	Active bool
}

// Sessions lists the sessions in folders. It skips files that it cannot read.
func Sessions(folders ...string) (all []Session) {
	for _, folder := range folders {
		entries, _ := os.ReadDir(folder)
		for _, e := range entries[:min(len(entries), maxSessions)] {
			if !e.Type().IsRegular() {
				continue
			}
			if s, ok := readSession(filepath.Join(folder, e.Name())); ok {
				all = append(all, s)
			}
		}
	}
	return all
}

func readSession(path string) (Session, bool) {
	f, err := os.Open(path)
	if err != nil {
		return Session{}, false
	}
	defer f.Close()

	text, err := io.ReadAll(io.LimitReader(f, maxFile))
	if err != nil {
		return Session{}, false
	}

	values := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[name] = value
	}

	uid, err := strconv.ParseUint(values["UID"], 10, 32)
	return Session{
		ID: filepath.Base(path), UID: uint32(uid), User: values["USER"], Class: values["CLASS"], Type: values["TYPE"],
		Display: values["DISPLAY"], Active: values["ACTIVE"] == "1",
	}, err == nil
}
