package action

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/fleet/internal/winsys"
)

const shutdownLog = "its event log System"

func (machine) bootID() string {
	boot, err := winsys.LastBoot()
	if err != nil {
		return ""
	}
	return strconv.FormatUint(boot.ID, 16)
}

func (m machine) rebootOrder(context.Context, bool) (order, error) {
	return func(context.Context) error { return m.goDown(true, 0) }, mayGoDown()
}

// powerOffOrder leaves time for last words.
func (m machine) powerOffOrder(context.Context, bool) (order, error) {
	return func(context.Context) error { return m.goDown(false, lastWords) }, mayGoDown()
}

// mayGoDown enables the privilege, which SYSTEM has but leaves off.
func mayGoDown() error {
	if !windows.GetCurrentProcessToken().IsElevated() {
		return errors.New("only root can take the machine down; try again with --user root")
	}
	var token windows.Token
	err := windows.OpenProcessToken(windows.CurrentProcess(), windows.TOKEN_ADJUST_PRIVILEGES, &token)
	if err == nil {
		defer token.Close()
		p := windows.Tokenprivileges{PrivilegeCount: 1, Privileges: [1]windows.LUIDAndAttributes{{Attributes: windows.SE_PRIVILEGE_ENABLED}}}
		if err = windows.LookupPrivilegeValue(nil, windows.StringToUTF16Ptr("SeShutdownPrivilege"), &p.Privileges[0].Luid); err == nil {
			err = windows.AdjustTokenPrivileges(token, false, &p, 0, nil, nil)
		}
	}
	if err != nil {
		return fmt.Errorf("get the right to take the machine down: %w", err)
	}
	return nil
}

// goDown closes programs that have unsaved work, or any of them could keep it up.
func goDown(reboot bool, seconds uint32) error {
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

func (machine) stopping(context.Context) bool {
	const shuttingDown = 0x2000 // SM_SHUTTINGDOWN
	yes, _, _ := windows.NewLazySystemDLL("user32.dll").NewProc("GetSystemMetrics").Call(shuttingDown)
	return uint32(yes) != 0
}

// isRebooting is false, since a service gets the same notice for a reboot as for a shutdown.
func (machine) isRebooting(context.Context) bool { return false }

func (m machine) tell(_ context.Context, text string) { m.announce(text) }

// announce waits for no answer. A box closes by itself, since the next waits behind it.
func announce(text string) {
	const seconds = 240
	var answer uint32
	sessions, _ := winsys.Sessions() // without them nobody is told
	send := windows.NewLazySystemDLL("wtsapi32.dll").NewProc("WTSSendMessageW")
	title := windows.StringToUTF16("warren")
	body := windows.StringToUTF16(text)
	for _, s := range sessions {
		if s.Active {
			_, _, _ = send.Call(0, uintptr(s.ID), uintptr(unsafe.Pointer(&title[0])), uintptr(2*len(title)-2), uintptr(unsafe.Pointer(&body[0])), uintptr(2*len(body)-2),
				windows.MB_OK|windows.MB_ICONWARNING|windows.MB_TOPMOST, seconds, uintptr(unsafe.Pointer(&answer)), 0)
		}
	}
}
