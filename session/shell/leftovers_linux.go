package shell

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// scanSession inspects the processes that an exited command has left in its Unix session. It
// reports whether any of them still has the output pipe open, and their total CPU time in ticks.
// Daemons do not count, because they have left the session (setsid(2)).
func scanSession(session int, output *os.File) (mayWrite bool, cpuTime uint64) {
	pipe := pipeName(output)
	processes, _ := filepath.Glob("/proc/[0-9]*")
	for _, procDir := range processes {
		sessionID, ticks := sessionOf(procDir)
		if sessionID != session {
			continue
		}
		cpuTime += ticks
		mayWrite = mayWrite || hasFileOpen(procDir, pipe)
	}
	return mayWrite, cpuTime
}

// pipeName returns the name under which /proc lists a pipe.
func pipeName(f *os.File) (name string) {
	raw, err := f.SyscallConn()
	if err != nil {
		return ""
	}

	_ = raw.Control(func(fd uintptr) {
		var s unix.Stat_t
		if unix.Fstat(int(fd), &s) == nil {
			name = fmt.Sprintf("pipe:[%d]", s.Ino)
		}
	})
	return name
}

// sessionOf reads the session ID and the CPU time of the process with the given /proc directory
// (proc_pid_stat(5), fields 6, 14 and 15).
func sessionOf(procDir string) (session int, ticks uint64) {
	text, err := os.ReadFile(procDir + "/stat")
	if err != nil {
		return 0, 0
	}

	// Skip the command's name, which may contain anything, even spaces and brackets.
	fields := bytes.Fields(text[bytes.LastIndexByte(text, ')')+1:])
	if len(fields) < 13 || fields[0][0] == 'Z' {
		return 0, 0
	}

	session, _ = strconv.Atoi(string(fields[3]))
	user, _ := strconv.ParseUint(string(fields[11]), 10, 64)
	system, _ := strconv.ParseUint(string(fields[12]), 10, 64)
	return session, user + system
}

func hasFileOpen(procDir, file string) bool {
	files, err := os.ReadDir(procDir + "/fd")
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist) // assume so for another user's process, as with sudo
	}

	for _, f := range files {
		if name, err := os.Readlink(procDir + "/fd/" + f.Name()); err == nil && name == file {
			return true
		}
	}
	return false
}
