package action

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/fleet/internal/winsys"
	"warren/internal/privilege"
)

// shutdownLog is where an error message sends the user if the machine does not go down.
const shutdownLog = "its event log System"

func (machine) bootID() string {
	boot, err := winsys.LastBoot()
	if err != nil {
		return ""
	}
	return strconv.FormatUint(boot.ID, 16)
}

// prepareReboot obtains the right to reboot the machine, and returns the function that does it.
func (m machine) prepareReboot(context.Context, bool) (powerFunc, error) {
	const reboot = true
	return func(context.Context) error { return m.initiateShutdown(reboot, 0) }, enableShutdownPrivilege()
}

// preparePowerOff returns a function that powers off after a delay, in which the job's result can
// be sent.
func (m machine) preparePowerOff(context.Context, bool) (powerFunc, error) {
	const reboot = false
	return func(context.Context) error { return m.initiateShutdown(reboot, powerOffDelaySeconds) }, enableShutdownPrivilege()
}

// enableShutdownPrivilege enables SeShutdownPrivilege, which SYSTEM has but leaves disabled.
func enableShutdownPrivilege() error {
	if !windows.GetCurrentProcessToken().IsElevated() {
		return errors.New("only root can take the machine down; try again with --user root")
	}

	if _, err := privilege.Enable("SeShutdownPrivilege"); err != nil {
		return fmt.Errorf("get the right to take the machine down: %w", err)
	}
	return nil
}

// initiateShutdown reboots or powers off after the given delay. It forces programs with unsaved
// work to close, since any of them could otherwise keep the machine up.
func initiateShutdown(reboot bool, seconds uint32) error {
	const reason = windows.SHTDN_REASON_FLAG_PLANNED | windows.SHTDN_REASON_MAJOR_APPLICATION | windows.SHTDN_REASON_MINOR_MAINTENANCE
	switch err := windows.InitiateSystemShutdownEx(nil, nil, seconds, true, reboot, reason); {
	case err == nil, errors.Is(err, windows.ERROR_SHUTDOWN_IN_PROGRESS):
		return nil
	case errors.Is(err, windows.ERROR_SHUTDOWN_IS_SCHEDULED):
		return errors.New("somebody has scheduled a shutdown already; warren run with shutdown /a calls that off")
	default:
		return fmt.Errorf("take the machine down: %w", err)
	}
}

func (machine) isShuttingDown(context.Context) bool {
	const shuttingDown = 0x2000 // SM_SHUTTINGDOWN
	yes, _, _ := windows.NewLazySystemDLL("user32.dll").NewProc("GetSystemMetrics").Call(shuttingDown)
	return uint32(yes) != 0
}

// isRebooting returns false, since a service gets the same notice for a reboot as for a shutdown.
func (machine) isRebooting(context.Context) bool { return false }

func (m machine) notifyUsers(_ context.Context, text string) { m.showMessage(text) }

// showMessage shows a message box in every active session, without waiting for a response. The box
// closes by itself, since it would block the next box.
func showMessage(text string) {
	const seconds = 240
	var response uint32
	sessions, _ := winsys.Sessions() // after an error, nobody is notified
	send := windows.NewLazySystemDLL("wtsapi32.dll").NewProc("WTSSendMessageW")
	title := windows.StringToUTF16("warren")
	body := windows.StringToUTF16(text)

	for _, s := range sessions {
		if s.Active {
			_, _, _ = send.Call(0, uintptr(s.ID), uintptr(unsafe.Pointer(&title[0])), uintptr(2*len(title)-2), uintptr(unsafe.Pointer(&body[0])), uintptr(2*len(body)-2),
				windows.MB_OK|windows.MB_ICONWARNING|windows.MB_TOPMOST, seconds, uintptr(unsafe.Pointer(&response)), 0)
		}
	}
}
