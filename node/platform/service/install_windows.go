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

// Place is where Install puts the service, and StartCommand how a person starts it.
const (
	Place        = `HKLM\SYSTEM\CurrentControlSet\Services\` + serviceName
	StartCommand = "warren install --now"
)

// LogCommand shows the log of the service.
func LogCommand(dir platform.Dir) string { return `type "` + LogFile(dir) + `"` }

// installedProgram is what the service runs. Only administrators can change it.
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

// Definition is what Install would write.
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

// Ready tells whether this process may install a service here.
func Ready(verb string) error {
	if platform.OwnUID() != 0 {
		return fault.New(fault.Denied, "only an administrator may %s a service", verb).Try("warren %s, in a terminal that runs as administrator", verb)
	}
	return nil
}

// Install copies the program to Program Files unless it is there, and registers the
// service; with now it starts it as well, if the machine is in a mesh. changed tells
// whether the program or the command was another before.
func Install(ctx context.Context, program string, dir platform.Dir, now bool) (changed bool, err error) {
	if err := Ready("install"); err != nil {
		return false, err
	}
	if err := dir.CreateForService(); err != nil {
		return false, err
	}
	if changed, err = place(program, installedProgram()); err != nil {
		return false, fault.New(fault.Unavailable, "cannot copy the program to %s: %w", installedProgram(), err).Try("again; if the disk is full, free some space")
	}
	s, err := open(windows.SERVICE_ALL_ACCESS)
	if errors.Is(err, windows.ERROR_SERVICE_DOES_NOT_EXIST) {
		s, err = create()
	}
	if err != nil {
		return false, refusal("install", err)
	}
	defer s.Close()
	other, err := configure(s, commandLine(dir))
	if err != nil {
		return false, refusal("configure", err)
	}
	// It fails where the source exists. Without one, Event Viewer still shows the text.
	_ = eventlog.InstallAsEventCreate(serviceName, eventlog.Error)
	changed = changed || other
	if _, err := os.Stat(dir.Path("member")); err != nil || !now {
		return changed, nil
	}
	if changed {
		if err := stop(ctx, s); err != nil {
			return changed, err
		}
	}
	return changed, start(ctx, s, dir)
}

// open asks for no more rights than are given: every user may see whether it runs.
func open(rights uint32) (*mgr.Service, error) {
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

func create() (*mgr.Service, error) {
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

// configure sets what the service runs, when, and what follows a failure.
func configure(s *mgr.Service, command string) (changed bool, err error) {
	before, err := commandOf(s)
	if err != nil {
		return false, err
	}
	err = windows.ChangeServiceConfig(s.Handle, windows.SERVICE_WIN32_OWN_PROCESS, windows.SERVICE_AUTO_START, windows.SERVICE_ERROR_NORMAL,
		windows.StringToUTF16Ptr(command), nil, nil, nil, windows.StringToUTF16Ptr("LocalSystem"), windows.StringToUTF16Ptr(""), nil)
	if err != nil {
		return false, err
	}
	// The last action is repeated for ever. The count starts anew after an hour of peace.
	soon := mgr.RecoveryAction{Type: mgr.ServiceRestart, Delay: 2 * time.Second}
	later := mgr.RecoveryAction{Type: mgr.ServiceRestart, Delay: 10 * time.Second}
	return before != command, s.SetRecoveryActions([]mgr.RecoveryAction{soon, soon, later}, 3600)
}

func commandOf(s *mgr.Service) (string, error) {
	const most = 8 << 10 // bytes, says QueryServiceConfig
	var config struct {
		windows.QUERY_SERVICE_CONFIG
		_ [most]byte
	}
	if err := windows.QueryServiceConfig(s.Handle, &config.QUERY_SERVICE_CONFIG, most, new(uint32)); err != nil {
		return "", err
	}
	return windows.UTF16PtrToString(config.BinaryPathName), nil
}

// start returns when the node answers.
func start(ctx context.Context, s *mgr.Service, dir platform.Dir) error {
	asked := false
	return await(ctx, s, "start", func(state svc.State) (bool, error) {
		switch {
		case state == svc.Stopped && asked:
			return false, fault.New(fault.Unavailable, "the service ended as soon as it had started").Try("%s, or warren doctor", LogCommand(dir))
		case state == svc.Stopped:
			asked = true
			if err := s.Start(); err != nil && !errors.Is(err, windows.ERROR_SERVICE_ALREADY_RUNNING) {
				return false, refusal("start", err)
			}
		}
		return state == svc.Running && dir.Answers(), nil
	})
}

func stop(ctx context.Context, s *mgr.Service) error {
	return await(ctx, s, "stop", func(state svc.State) (bool, error) {
		if state == svc.Running {
			_, _ = s.Control(svc.Stop) // its state tells
		}
		return state == svc.Stopped, nil
	})
}

// await shows step the state of the service until that is done.
func await(ctx context.Context, s *mgr.Service, verb string, step func(svc.State) (done bool, err error)) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		status, err := s.Query()
		if err != nil {
			return refusal(verb, err)
		}
		if done, err := step(status.State); done || err != nil {
			return err
		}
		if !retry.Pause(ctx, 50*time.Millisecond) {
			return refusal(verb, ctx.Err())
		}
	}
}

func refusal(verb string, err error) error {
	f := fault.New(fault.Unavailable, "cannot %s the service: %w", verb, err)
	if errors.Is(err, windows.ERROR_SERVICE_MARKED_FOR_DELETE) {
		return f.Try("close the Services window, or restart the machine; then again")
	}
	return f.Try("again; Event Viewer has more under Windows Logs, System")
}

// Carried reports false: the installer runs Install too.
func Carried(string, platform.Dir) bool { return false }

// Older reports false: each Install sets everything.
func Older(platform.Dir) bool { return false }

// Active reports whether the service runs.
func Active(context.Context) bool {
	s, err := open(windows.SERVICE_QUERY_STATUS)
	if err != nil {
		return false
	}
	defer s.Close()
	status, err := s.Query()
	return err == nil && status.State == svc.Running
}

// Installed reports whether there is a service.
func Installed() (bool, error) {
	s, err := open(windows.SERVICE_QUERY_STATUS)
	if errors.Is(err, windows.ERROR_SERVICE_DOES_NOT_EXIST) {
		return false, nil
	}
	if err != nil {
		return false, refusal("look at", err)
	}
	return true, s.Close()
}

// Uninstall removes the service, stops it and ends its terminals, in this order: it
// may run in one of them. The program stays.
func Uninstall(ctx context.Context) error {
	s, err := open(windows.SERVICE_ALL_ACCESS)
	if err != nil {
		return refusal("uninstall", err)
	}
	defer s.Close()
	socket := folderOfService(s).HolderSocket()
	if err := s.Delete(); err != nil && !errors.Is(err, windows.ERROR_SERVICE_MARKED_FOR_DELETE) {
		return refusal("uninstall", err)
	}
	// Each of these may be gone already.
	_ = firewall(ctx, "delete", "")
	_ = removeRetryTask(ctx)
	_ = eventlog.Remove(serviceName)
	// This process may end with the node or with the holder, so both are under way before
	// it waits. Until the node has stopped, it may start another holder.
	_, _ = s.Control(svc.Stop)
	_ = holder.End(ctx, socket)
	stopped := stop(ctx, s)
	if err := holder.End(ctx, socket); err != nil && stopped == nil {
		return fault.New(fault.Unavailable, "the service is removed, but its terminals still run: %w", err).Try("end warren.exe in Task Manager")
	}
	disk.RemoveAside(installedProgram())
	return stopped
}

// folderOfService undoes commandLine.
func folderOfService(s *mgr.Service) platform.Dir {
	command, _ := commandOf(s) // without one, the usual folder is the best guess
	if words, _ := windows.DecomposeCommandLine(command); len(words) > 2 && words[1] == "--state" {
		return platform.Dir(words[2])
	}
	return platform.SystemDir()
}

// OpenFirewall lets other machines reach the installed program, in every kind of
// network. Windows would ask a person, whom a service does not have.
func OpenFirewall(ctx context.Context) error {
	_ = firewall(ctx, "delete", "") // else each call adds a rule
	return firewall(ctx, "add", `dir=in action=allow profile=any program="`+installedProgram()+`"`)
}

func firewall(ctx context.Context, verb, rule string) error {
	if err := runTool(ctx, "netsh.exe", fmt.Sprintf("advfirewall firewall %s rule name=%s %s", verb, serviceName, rule)); err != nil {
		return fmt.Errorf("netsh could not %s the firewall rule for %s: %w", verb, installedProgram(), err)
	}
	return nil
}

// runTool runs a program of Windows, which reads quotes in its own way. No path contains one.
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
