package metrics

import (
	"context"

	"golang.org/x/sys/windows"

	"warren/fleet/internal/winsys"
)

func readProcesses(context.Context) []process {
	all, _ := winsys.Processes()
	out := make([]process, len(all))
	namesBySID := map[string]string{}
	for i, p := range all {
		out[i] = process{
			id: processID{p.PID, p.Started}, name: p.Name, user: processUser(p.PID, namesBySID), state: "sleeping",
			cpuSeconds: p.CPU.Seconds(), memory: p.WorkingSet, threads: p.Threads,
		}
		switch {
		case p.Threads == 0:
			out[i].state = "zombie"
		case p.Runnable > 0:
			out[i].state = "running"
		case p.Suspended == p.Threads:
			out[i].state = "stopped"
		}
	}
	return out
}

// processUser returns the account name of a process, or "" if the process may not be queried.
// namesBySID caches the accounts that have been looked up.
func processUser(pid uint32, namesBySID map[string]string) string {
	p, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, pid)
	if err != nil {
		return ""
	}
	defer func() { _ = windows.CloseHandle(p) }()

	var token windows.Token
	if windows.OpenProcessToken(p, windows.TOKEN_QUERY, &token) != nil {
		return ""
	}
	defer token.Close()
	user, err := token.GetTokenUser()
	if err != nil {
		return ""
	}

	sid := user.User.Sid.String()
	if namesBySID[sid] == "" {
		namesBySID[sid] = sid
		if name, _, _, err := user.User.Sid.LookupAccount(""); err == nil {
			namesBySID[sid] = name
		}
	}
	return namesBySID[sid]
}

// countDescriptors always fails, because Windows counts a process's files and sockets only together
// with all its other handles.
func countDescriptors(uint32) (sockets, files uint32, ok bool) { return 0, 0, false }
