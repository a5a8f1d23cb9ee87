package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/eventlog"
	"golang.org/x/sys/windows/svc/mgr"

	"warren/internal/disk"
	"warren/internal/retry"
	"warren/node/fault"
	"warren/node/platform"
	"warren/session/holder"
)

// serviceName also names the firewall's rule, the scheduled task and the source in the event log.
const serviceName = "warren"

// Place is where Install puts the node's Windows service, and StartCommand is the command that
// starts it.
const (
	Place        = `HKLM\SYSTEM\CurrentControlSet\Services\` + serviceName
	StartCommand = "warren install --now"
)

// LogCommand returns the command that shows the service's log.
func LogCommand(dir platform.Dir) string { return `type "` + LogFile(dir) + `"` }

// installedProgram returns the path of the binary that the service runs. Only administrators can
// change that file.
func installedProgram() string {
	base, err := windows.KnownFolderPath(windows.FOLDERID_ProgramFiles, windows.KF_FLAG_DONT_VERIFY)
	if err != nil {
		base = `C:\Program Files`
	}
	return filepath.Join(base, "warren", "warren.exe")
}

func commandLine(dir platform.Dir) string {
	state := ""
	if !dir.System() {
		state = " --state " + windows.EscapeArg(string(dir))
	}
	return `"` + installedProgram() + `"` + state + " up --service"
}

// Definition returns a description of the service that Install would register.
func Definition(_ string, dir platform.Dir) string {
	return fmt.Sprintf(`service   %s
command   %s
account   LocalSystem
start     at boot
recovery  restart after 2 s, then 2 s, then every 10 s
task      %[1]s starts it again a minute after a start has failed
firewall  inbound rule %[1]s for the program
log       %[3]s
`, serviceName, commandLine(dir), LogFile(dir))
}

// Ready returns an error unless this process may manage services. The error names action, such as
// "install".
func Ready(action string) error {
	if platform.OwnUID() != 0 {
		return fault.New(fault.Denied, "only an administrator may %s a service", action).Try("warren %s, in a terminal that runs as administrator", action)
	}
	return nil
}

// Install copies the binary to Program Files unless it is already there, and registers the service.
// With startNow it also starts the service, if the machine is in a mesh. It reports whether the
// binary or the command line has changed.
func Install(ctx context.Context, program string, dir platform.Dir, startNow bool) (changed bool, err error) {
	if err := Ready("install"); err != nil {
		return false, err
	}
	if err := dir.CreateForService(); err != nil {
		return false, err
	}

	if changed, err = copyBinary(program, installedProgram()); err != nil {
		return false, fault.New(fault.Unavailable, "cannot copy the program to %s: %w", installedProgram(), err).Try("again; if the disk is full, free some space")
	}

	s, err := openService(windows.SERVICE_ALL_ACCESS)
	if errors.Is(err, windows.ERROR_SERVICE_DOES_NOT_EXIST) {
		s, err = createService()
	}
	if err != nil {
		return false, serviceError("install", err)
	}
	defer s.Close()

	commandChanged, err := configureService(s, commandLine(dir))
	if err != nil {
		return false, serviceError("configure", err)
	}

	// This fails if the event source exists. Without a source, Event Viewer still shows the text.
	_ = eventlog.InstallAsEventCreate(serviceName, eventlog.Error)

	changed = changed || commandChanged
	_, err = os.Stat(dir.Path("member"))
	hasJoinedMesh := err == nil
	if !hasJoinedMesh || !startNow {
		return changed, nil
	}
	if changed {
		if err := stopService(ctx, s); err != nil {
			return changed, err
		}
	}
	return changed, startService(ctx, s, dir)
}

// openService opens the service with only the given rights, so that every user can query whether it
// runs.
func openService(rights uint32) (*mgr.Service, error) {
	manager, err := windows.OpenSCManager(nil, nil, windows.SC_MANAGER_CONNECT)
	if err != nil {
		return nil, err
	}
	defer func() { _ = windows.CloseServiceHandle(manager) }()

	h, err := windows.OpenService(manager, windows.StringToUTF16Ptr(serviceName), rights)
	if err != nil {
		return nil, err
	}
	return &mgr.Service{Name: serviceName, Handle: h}, nil
}

func createService() (*mgr.Service, error) {
	manager, err := mgr.Connect()
	if err != nil {
		return nil, err
	}
	defer func() { _ = manager.Disconnect() }()

	return manager.CreateService(serviceName, installedProgram(), mgr.Config{
		DisplayName: serviceName, StartType: mgr.StartAutomatic, ErrorControl: mgr.ErrorNormal,
		Description: "Connects this machine to its warren mesh, for monitoring and remote support.",
	})
}

// configureService sets the service's command line, start type and recovery actions. It reports
// whether the command line has changed.
func configureService(s *mgr.Service, command string) (changed bool, err error) {
	before, err := commandOf(s)
	if err != nil {
		return false, err
	}

	err = windows.ChangeServiceConfig(s.Handle, windows.SERVICE_WIN32_OWN_PROCESS, windows.SERVICE_AUTO_START, windows.SERVICE_ERROR_NORMAL,
		windows.StringToUTF16Ptr(command), nil, nil, nil, windows.StringToUTF16Ptr("LocalSystem"), windows.StringToUTF16Ptr(""), nil)
	if err != nil {
		return false, err
	}

	// The last action is repeated for ever. The failure count is reset after an hour without
	// failures.
	soon := mgr.RecoveryAction{Type: mgr.ServiceRestart, Delay: 2 * time.Second}
	later := mgr.RecoveryAction{Type: mgr.ServiceRestart, Delay: 10 * time.Second}
	return before != command, s.SetRecoveryActions([]mgr.RecoveryAction{soon, soon, later}, 3600)
}

func commandOf(s *mgr.Service) (string, error) {
	const maxSize = 8 << 10 // the documented maximum for QueryServiceConfig, in bytes
	var config struct {
		windows.QUERY_SERVICE_CONFIG
		_ [maxSize]byte
	}
	if err := windows.QueryServiceConfig(s.Handle, &config.QUERY_SERVICE_CONFIG, maxSize, new(uint32)); err != nil {
		return "", err
	}
	return windows.UTF16PtrToString(config.BinaryPathName), nil
}

// startService starts the service, and waits until the node accepts connections on its socket.
func startService(ctx context.Context, s *mgr.Service, dir platform.Dir) error {
	startRequested := false
	return pollService(ctx, s, "start", func(state svc.State) (bool, error) {
		switch {
		case state == svc.Stopped && startRequested:
			return false, fault.New(fault.Unavailable, "the service ended as soon as it had started").Try("%s, or warren doctor", LogCommand(dir))
		case state == svc.Stopped:
			startRequested = true
			if err := s.Start(); err != nil && !errors.Is(err, windows.ERROR_SERVICE_ALREADY_RUNNING) {
				return false, serviceError("start", err)
			}
		}
		return state == svc.Running && dir.Answers(), nil
	})
}

func stopService(ctx context.Context, s *mgr.Service) error {
	return pollService(ctx, s, "stop", func(state svc.State) (bool, error) {
		if state == svc.Running {
			_, _ = s.Control(svc.Stop) // the next state shows whether this worked
		}
		return state == svc.Stopped, nil
	})
}

// pollService calls step with the service's state until step is done or fails, for at most a
// minute.
func pollService(ctx context.Context, s *mgr.Service, action string, step func(svc.State) (done bool, err error)) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	for {
		status, err := s.Query()
		if err != nil {
			return serviceError(action, err)
		}
		if done, err := step(status.State); done || err != nil {
			return err
		}
		if !retry.Pause(ctx, 50*time.Millisecond) {
			return serviceError(action, ctx.Err())
		}
	}
}

// serviceError describes a failed request to the service manager. Try adds a hint for the user.
func serviceError(action string, err error) error {
	f := fault.New(fault.Unavailable, "cannot %s the service: %w", action, err)
	if errors.Is(err, windows.ERROR_SERVICE_MARKED_FOR_DELETE) {
		return f.Try("close the Services window, or restart the machine; then again")
	}
	return f.Try("again; Event Viewer has more under Windows Logs, System")
}

// Carried reports whether a package provides the service. It never does on Windows, where the
// installer runs Install too.
func Carried(string, platform.Dir) bool { return false }

// Older reports whether another version wrote the service's settings. It is always false, because
// each Install sets them all.
func Older(platform.Dir) bool { return false }

// Active reports whether the service runs.
func Active(context.Context) bool {
	s, err := openService(windows.SERVICE_QUERY_STATUS)
	if err != nil {
		return false
	}
	defer s.Close()

	status, err := s.Query()
	return err == nil && status.State == svc.Running
}

// Installed reports whether there is a service.
func Installed() (bool, error) {
	s, err := openService(windows.SERVICE_QUERY_STATUS)
	if errors.Is(err, windows.ERROR_SERVICE_DOES_NOT_EXIST) {
		return false, nil
	}
	if err != nil {
		return false, serviceError("look at", err)
	}
	return true, s.Close()
}

// Uninstall removes the service, stops it and ends its remote terminals. The order matters, because
// it may run in one of those terminals. The binary is not removed.
func Uninstall(ctx context.Context) error {
	s, err := openService(windows.SERVICE_ALL_ACCESS)
	if err != nil {
		return serviceError("uninstall", err)
	}
	defer s.Close()

	socket := folderOfService(s).HolderSocket()
	if err := s.Delete(); err != nil && !errors.Is(err, windows.ERROR_SERVICE_MARKED_FOR_DELETE) {
		return serviceError("uninstall", err)
	}

	// Each of these may be gone already.
	_ = changeFirewallRule(ctx, "delete", "")
	_ = removeRetryTask(ctx)
	_ = eventlog.Remove(serviceName)

	// This process may end with the node or with the holder (the process that keeps terminals
	// open), so both are told to stop before it waits. Until the node has stopped, it may start
	// another holder, so the holder is ended a second time afterwards.
	_, _ = s.Control(svc.Stop)
	_ = holder.End(ctx, socket)
	stopErr := stopService(ctx, s)
	if err := holder.End(ctx, socket); err != nil && stopErr == nil {
		return fault.New(fault.Unavailable, "the service is removed, but its terminals still run: %w", err).Try("end warren.exe in Task Manager")
	}

	disk.RemoveAside(installedProgram()) // deletes old binaries that upgrades have moved aside
	return stopErr
}

// folderOfService returns the state folder in the service's command line.
func folderOfService(s *mgr.Service) platform.Dir {
	command, _ := commandOf(s) // without one, the usual folder is the best guess
	if words, _ := windows.DecomposeCommandLine(command); len(words) > 2 && words[1] == "--state" {
		return platform.Dir(words[2])
	}
	return platform.SystemDir()
}

// OpenFirewall lets other machines reach the installed binary, in every network profile. Windows
// would normally prompt the user, but cannot do so for a service.
func OpenFirewall(ctx context.Context) error {
	_ = changeFirewallRule(ctx, "delete", "") // else each call adds a rule
	return changeFirewallRule(ctx, "add", `dir=in action=allow profile=any program="`+installedProgram()+`"`)
}

func changeFirewallRule(ctx context.Context, action, rule string) error {
	if err := runTool(ctx, "netsh.exe", fmt.Sprintf("advfirewall firewall %s rule name=%s %s", action, serviceName, rule)); err != nil {
		return fmt.Errorf("netsh could not %s the firewall rule for %s: %w", action, installedProgram(), err)
	}
	return nil
}

// runTool runs a Windows system tool. args is passed verbatim, because these tools parse quotes in
// their own way. No path can contain a quote.
func runTool(ctx context.Context, name, args string) error {
	system, err := windows.GetSystemDirectory()
	if err != nil {
		return fmt.Errorf("find it: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(system, name))
	cmd.Dir = system
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `"` + cmd.Path + `" ` + args, CreationFlags: windows.CREATE_NO_WINDOW}
	return cmd.Run()
}
