//go:build unix

package action

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// commLength is the length to which the kernel truncates a process's name.
const commLength = 15

func procFile(pid int, name string) string { return fmt.Sprintf("/proc/%d/%s", pid, name) }

// readProcess reads /proc/PID/stat. It returns false if the process has ended.
func readProcess(pid int) (process, bool) {
	const (
		state        = 0
		flags        = 6
		threads      = 17
		started      = 19
		kernelThread = 0x200000
	)

	stat, _ := os.ReadFile(procFile(pid, "stat"))
	_, rest, _ := strings.Cut(string(stat), " (")
	end := strings.LastIndex(rest, ") ") // a name may have brackets
	fields := strings.Fields(rest[end+1:])
	if end < 0 || len(fields) <= started {
		return process{}, false
	}

	bits, _ := strconv.ParseUint(fields[flags], 10, 64)
	// A process whose first thread is dead still runs as long as it has other threads.
	isDead := fields[state] == "Z" || fields[state] == "X"
	ended := isDead && (fields[threads] == "1" || fields[threads] == "0")
	return process{pid, rest[:end], fields[started], bits&kernelThread != 0}, !ended
}

// hasName reports whether the process has the name. For a name that the kernel has truncated, it
// checks the command line.
func (p process) hasName(name string) bool {
	if len(name) <= commLength || p.name != name[:commLength] {
		return p.name == name
	}

	line, _ := os.ReadFile(procFile(p.pid, "cmdline"))
	words := strings.SplitN(string(line), "\x00", 3) // a script's name is the second word
	return slices.ContainsFunc(words[:min(2, len(words))], func(word string) bool { return filepath.Base(word) == name })
}

// protectionReason returns why the process must never be signalled, or "" if it may be.
func (p process) protectionReason() string {
	program := func(pid int) string {
		path, _ := os.Readlink(procFile(pid, "exe"))
		return strings.TrimSuffix(path, " (deleted)") // as after an upgrade
	}

	status, _ := os.ReadFile(procFile(p.pid, "status"))
	switch ownProgram := program(os.Getpid()); {
	case p.pid == 1:
		return "it runs the whole machine"
	case p.kernel:
		return "it is a part of the kernel"
	case p.name == "warren" || ownProgram != "" && program(p.pid) == ownProgram:
		return "it is warren itself; use warren service restart"
	case len(status) > 0 && !strings.Contains(string(status), fmt.Sprintf("\nTgid:\t%d\n", p.pid)):
		return "it is a thread of another process"
	}
	return ""
}

func allProcesses() (all []process, _ error) {
	entries, err := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if p, ok := readProcess(pid); ok {
				all = append(all, p)
			}
		}
	}
	return all, err
}

func nativeSignal(name string) (string, error) { return name, nil }

func (p process) sendSignal(name string) error {
	// The handle is a pidfd. Once isRunning has confirmed that it refers to p, the signal cannot
	// reach a later process with the same pid.
	handle, err := os.FindProcess(p.pid)
	if err != nil {
		return err
	}
	defer handle.Release() //nolint:errcheck // closes a descriptor

	if reason := p.protectionReason(); reason != "" {
		return fmt.Errorf("process %s was left alone: %s", p, reason)
	}
	if !p.isRunning() {
		return nil
	}

	switch err := handle.Signal(signalOf(name)); {
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("process %s belongs to another user; try again as root", p)
	case err != nil && !errors.Is(err, os.ErrProcessDone):
		return fmt.Errorf("signal process %s: %w", p, err)
	}
	return nil
}
