package action

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/fleet/internal/winsys"
)

func allProcesses() (all []process, _ error) {
	const systemPID = 4
	listed, err := winsys.Processes()
	for _, p := range listed {
		if p.Threads > 0 || p.PID == systemPID { // an ended process stays listed while a handle is open
			all = append(all, process{int(p.PID), p.Name, strconv.FormatUint(p.Started, 10), p.PID == systemPID})
		}
	}
	return all, err
}

// readProcess looks up a process. It returns false if the process has ended.
func readProcess(pid int) (process, bool) {
	all, _ := allProcesses()
	if i := slices.IndexFunc(all, func(p process) bool { return p.pid == pid }); i >= 0 {
		return all[i], true
	}
	return process{}, false
}

func (p process) hasName(name string) bool {
	return strings.EqualFold(p.name, name) || strings.EqualFold(p.name, name+".exe")
}

// nativeSignal maps TERM to KILL, since Windows has no general way to ask a process to end.
func nativeSignal(name string) (string, error) {
	if name != "TERM" && name != "KILL" {
		return "", fmt.Errorf("this machine runs Windows, which has no signal %s; without --signal the process is ended", name)
	}
	return "KILL", nil
}

// protectionReason returns why the process must never be ended, or "" if it may be. h may be 0.
func (p process) protectionReason(h windows.Handle) string {
	var critical uint32
	_ = windows.NtQueryInformationProcess(h, windows.ProcessBreakOnTermination, unsafe.Pointer(&critical), 4, nil) // after an error, the names below still apply

	switch ownProgram, _ := os.Executable(); {
	case p.kernel:
		return "it is a part of the kernel"
	case critical != 0, slices.ContainsFunc([]string{"smss", "csrss", "wininit", "winlogon", "services", "lsass"}, p.hasName):
		return "Windows cannot run without it"
	case p.hasName("warren") || p.hasName(filepath.Base(ownProgram)):
		return "it is warren itself; use warren service restart"
	}
	return ""
}

func (p process) sendSignal(string) error {
	// While the handle is open, no later process can get this pid.
	h, err := windows.OpenProcess(windows.PROCESS_TERMINATE|windows.PROCESS_QUERY_INFORMATION, false, uint32(p.pid))
	if err == nil {
		defer windows.Close(h)
	}

	if reason := p.protectionReason(h); reason != "" {
		return fmt.Errorf("process %s was left alone: %s", p, reason)
	}

	if err == nil && p.isRunning() {
		err = windows.TerminateProcess(h, 1)
	}
	switch {
	case err == nil || !p.isRunning():
		return nil
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("process %s belongs to another user, or Windows protects it; try again as root", p)
	}
	return fmt.Errorf("end process %s: %w", p, err)
}
