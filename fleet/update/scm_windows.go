package update

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/mgr"

	"warren/fleet/internal/winsys"
	"warren/internal/retry"
)

const (
	// stopTimeout is how long a service may take to stop before it is killed. A node needs less.
	stopTimeout = 30 * time.Second
	// restartDelay is the delay before a watcher that has failed or crashed runs again.
	restartDelay = 5 * time.Second
)

// realSCM implements scm with the Windows API. It keeps no handles, since a service is not deleted
// while a handle to it is open.
type realSCM struct{}

// withService opens a service with the given access rights, calls use, and closes the service
// again.
func withService(name string, rights uint32, use func(*mgr.Service) error) error {
	manager, err := windows.OpenSCManager(nil, nil, windows.SC_MANAGER_CONNECT)
	if err != nil {
		return err
	}
	defer windows.CloseServiceHandle(manager) //nolint:errcheck // closes a handle

	h, err := windows.OpenService(manager, windows.StringToUTF16Ptr(name), rights)
	if err != nil {
		return translateSCMError(err)
	}
	s := &mgr.Service{Name: name, Handle: h}
	defer s.Close()
	return translateSCMError(use(s))
}

// queryStatus returns the status of a service. It reports a service without a live process as
// stopped, even before the service control manager has noticed.
func queryStatus(s *mgr.Service) (svc.Status, error) {
	status, err := s.Query()
	if err != nil || status.State == svc.Stopped {
		return status, err
	}

	if status.State == svc.Running && status.ProcessId == 0 {
		status.State = svc.Stopped
	} else if process, err := windows.OpenProcess(windows.SYNCHRONIZE, false, status.ProcessId); err == nil {
		defer windows.CloseHandle(process) //nolint:errcheck // closes a handle
		if hasEnded(process) {
			status.State = svc.Stopped
		}
	}
	return status, nil
}

func (realSCM) query(name string) (out scmStatus, err error) {
	err = withService(name, windows.SERVICE_QUERY_STATUS|windows.SERVICE_QUERY_CONFIG, func(s *mgr.Service) error {
		const maxConfigSize = 8 << 10 // in bytes, as documented for QueryServiceConfig
		var config struct {
			windows.QUERY_SERVICE_CONFIG
			_ [maxConfigSize]byte
		}
		if err := windows.QueryServiceConfig(s.Handle, &config.QUERY_SERVICE_CONFIG, maxConfigSize, new(uint32)); err != nil {
			return err
		}

		status, err := queryStatus(s)
		if err != nil {
			return err
		}

		if out.stopped = status.State == svc.Stopped; !out.stopped {
			out.pid = int(status.ProcessId)
		}
		out.gaveUp = out.stopped && windows.Errno(status.Win32ExitCode) == windows.ERROR_SERVICE_SPECIFIC_ERROR
		out.startsAtBoot = config.StartType == windows.SERVICE_AUTO_START
		out.command, err = windows.DecomposeCommandLine(windows.UTF16PtrToString(config.BinaryPathName))
		return err
	})
	return out, err
}

func (realSCM) start(name string) error {
	return withService(name, windows.SERVICE_START, func(s *mgr.Service) error {
		if err := s.Start(); err != nil && !errors.Is(err, windows.ERROR_SERVICE_ALREADY_RUNNING) {
			return fmt.Errorf("start the service %s: %w", name, err)
		}
		return nil
	})
}

func (realSCM) stop(ctx context.Context, name string) error {
	return withService(name, windows.SERVICE_QUERY_STATUS|windows.SERVICE_STOP, func(s *mgr.Service) error {
		var pid uint32
		var process windows.Handle // outlasts the service by a moment
		defer func() { _ = windows.CloseHandle(process) }()

		for began := time.Now(); time.Since(began) < 2*stopTimeout; {
			status, err := queryStatus(s)
			switch {
			case err != nil:
				return err
			case status.State == svc.Stopped && hasEnded(process):
				return nil
			case status.State != svc.Stopped && status.ProcessId != 0 && status.ProcessId != pid:
				// The service has a new process. A service that is stopping may report the PID 0.
				_ = windows.CloseHandle(process)
				pid = status.ProcessId
				process, _ = windows.OpenProcess(windows.SYNCHRONIZE|windows.PROCESS_TERMINATE, false, pid) // it may be gone
			case time.Since(began) > stopTimeout:
				_ = windows.TerminateProcess(process, 1) // the next status shows whether this worked
			case status.State == svc.Running:
				_, _ = s.Control(svc.Stop)
			}
			if !retry.Pause(ctx, 100*time.Millisecond) {
				return ctx.Err()
			}
		}
		return fmt.Errorf("the service %s does not stop", name)
	})
}

func hasEnded(process windows.Handle) bool {
	event, err := windows.WaitForSingleObject(process, 0)
	return err != nil || event == windows.WAIT_OBJECT_0
}

func (realSCM) install(name, program, argument string) error {
	manager, err := mgr.Connect()
	if err != nil {
		return err
	}
	defer manager.Disconnect() //nolint:errcheck // closes a handle

	s, err := manager.CreateService(name, program, mgr.Config{
		DisplayName: name, StartType: mgr.StartAutomatic, ErrorControl: mgr.ErrorNormal,
		Description: "Updates warren, and rolls back if the new version fails. It is removed when that is over.",
	}, argument)
	if errors.Is(err, windows.ERROR_SERVICE_EXISTS) { // the old service still waits to be deleted
		err = windows.ERROR_SERVICE_MARKED_FOR_DELETE
	}
	if err != nil {
		return translateSCMError(err)
	}
	defer s.Close()

	if err := s.SetRecoveryActions([]mgr.RecoveryAction{{Type: mgr.ServiceRestart, Delay: restartDelay}}, 3600); err != nil {
		return err
	}
	return flushServices()
}

func (realSCM) uninstall(name string) error {
	return withService(name, windows.SERVICE_CHANGE_CONFIG|windows.DELETE, func(s *mgr.Service) error {
		const noChange = windows.SERVICE_NO_CHANGE
		err := windows.ChangeServiceConfig(s.Handle, noChange, windows.SERVICE_DISABLED, noChange, nil, nil, nil, nil, nil, nil, nil)
		if err == nil {
			err = s.Delete()
		}
		if err != nil && !errors.Is(err, windows.ERROR_SERVICE_MARKED_FOR_DELETE) {
			return err
		}
		return flushServices()
	})
}

// flushServices writes the services' part of the registry to disk, which Windows would otherwise do
// later.
func flushServices() error {
	var key windows.Handle
	err := windows.RegOpenKeyEx(windows.HKEY_LOCAL_MACHINE, windows.StringToUTF16Ptr(`SYSTEM\CurrentControlSet\Services`), 0, windows.KEY_QUERY_VALUE, &key)
	if err == nil {
		defer windows.RegCloseKey(key) //nolint:errcheck // closes a handle
		if code, _, _ := windows.NewLazySystemDLL("advapi32.dll").NewProc("RegFlushKey").Call(uintptr(key)); code != 0 {
			err = windows.Errno(code)
		}
	}
	if err != nil {
		return fmt.Errorf("write the registry to disk: %w", err)
	}
	return nil
}

func (realSCM) processImage(pid int) (string, error) {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, uint32(pid))
	if err != nil {
		return "", err
	}
	defer windows.CloseHandle(process) //nolint:errcheck // closes a handle
	name := make([]uint16, windows.MAX_LONG_PATH)
	size := uint32(windows.MAX_LONG_PATH)
	err = windows.QueryFullProcessImageName(process, 0, &name[0], &size)
	return windows.UTF16ToString(name), err
}

func (realSCM) makePrivateDir(dir string) error {
	// The parent folder inherits its access list from Program Files.
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}

	access, err := winsys.AdminAccess("")
	if err == nil {
		err = windows.CreateDirectory(windows.StringToUTF16Ptr(dir), access)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return &os.PathError{Op: "mkdir", Path: dir, Err: err}
	}
	return nil
}
