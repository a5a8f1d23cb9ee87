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
	// stopTime is how long a service may take to stop, which is more than a node takes.
	stopTime = 30 * time.Second
	// againTime passes before a watcher that has failed or crashed goes on.
	againTime = 5 * time.Second
)

// realSCM keeps no handle, since a service is not deleted while one is open.
type realSCM struct{}

func withService(name string, rights uint32, use func(*mgr.Service) error) error {
	manager, err := windows.OpenSCManager(nil, nil, windows.SC_MANAGER_CONNECT)
	if err != nil {
		return err
	}
	defer windows.CloseServiceHandle(manager) //nolint:errcheck // closes a handle
	h, err := windows.OpenService(manager, windows.StringToUTF16Ptr(name), rights)
	if err != nil {
		return explained(err)
	}
	s := &mgr.Service{Name: name, Handle: h}
	defer s.Close()
	return explained(use(s))
}

// statusOf takes a service without a live process for stopped, also before the manager
// has noticed.
func statusOf(s *mgr.Service) (svc.Status, error) {
	status, err := s.Query()
	if err != nil || status.State == svc.Stopped {
		return status, err
	}
	if status.State == svc.Running && status.ProcessId == 0 {
		status.State = svc.Stopped
	} else if process, err := windows.OpenProcess(windows.SYNCHRONIZE, false, status.ProcessId); err == nil {
		defer windows.CloseHandle(process) //nolint:errcheck // closes a handle
		if ended(process) {
			status.State = svc.Stopped
		}
	}
	return status, nil
}

func (realSCM) query(name string) (out scmStatus, err error) {
	err = withService(name, windows.SERVICE_QUERY_STATUS|windows.SERVICE_QUERY_CONFIG, func(s *mgr.Service) error {
		const most = 8 << 10 // bytes, says QueryServiceConfig
		var config struct {
			windows.QUERY_SERVICE_CONFIG
			_ [most]byte
		}
		if err := windows.QueryServiceConfig(s.Handle, &config.QUERY_SERVICE_CONFIG, most, new(uint32)); err != nil {
			return err
		}
		status, err := statusOf(s)
		if err != nil {
			return err
		}
		if out.stopped = status.State == svc.Stopped; !out.stopped {
			out.pid = int(status.ProcessId)
		}
		out.gaveUp = out.stopped && windows.Errno(status.Win32ExitCode) == windows.ERROR_SERVICE_SPECIFIC_ERROR
		out.atBoot = config.StartType == windows.SERVICE_AUTO_START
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
		var process windows.Handle // which outlasts the service for a moment
		defer func() { _ = windows.CloseHandle(process) }()
		for began := time.Now(); time.Since(began) < 2*stopTime; {
			status, err := statusOf(s)
			switch {
			case err != nil:
				return err
			case status.State == svc.Stopped && ended(process):
				return nil
			case status.State != svc.Stopped && status.ProcessId != 0 && status.ProcessId != pid: // one that stops may name none
				_ = windows.CloseHandle(process)
				pid = status.ProcessId
				process, _ = windows.OpenProcess(windows.SYNCHRONIZE|windows.PROCESS_TERMINATE, false, pid) // it may be gone
			case time.Since(began) > stopTime:
				_ = windows.TerminateProcess(process, 1) // the state tells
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

func ended(process windows.Handle) bool {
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
	if errors.Is(err, windows.ERROR_SERVICE_EXISTS) { // as it is while it waits to be deleted
		err = windows.ERROR_SERVICE_MARKED_FOR_DELETE
	}
	if err != nil {
		return explained(err)
	}
	defer s.Close()
	if err := s.SetRecoveryActions([]mgr.RecoveryAction{{Type: mgr.ServiceRestart, Delay: againTime}}, 3600); err != nil {
		return err
	}
	return flushServices()
}

func (realSCM) uninstall(name string) error {
	return withService(name, windows.SERVICE_CHANGE_CONFIG|windows.DELETE, func(s *mgr.Service) error {
		const same = windows.SERVICE_NO_CHANGE
		err := windows.ChangeServiceConfig(s.Handle, same, windows.SERVICE_DISABLED, same, nil, nil, nil, nil, nil, nil, nil)
		if err == nil {
			err = s.Delete()
		}
		if err != nil && !errors.Is(err, windows.ERROR_SERVICE_MARKED_FOR_DELETE) {
			return err
		}
		return flushServices()
	})
}

// flushServices writes their part of the registry to disk, which Windows would put off.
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

func (realSCM) imageOf(pid int) (string, error) {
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

func (realSCM) makePrivate(dir string) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil { // Program Files gives it its access list
		return err
	}
	access, err := winsys.AdminsAnd("")
	if err == nil {
		err = windows.CreateDirectory(windows.StringToUTF16Ptr(dir), access)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return &os.PathError{Op: "mkdir", Path: dir, Err: err}
	}
	return nil
}
