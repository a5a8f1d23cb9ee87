package action

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	"warren/fleet/internal/winsys"
)

// lockAccounts disables the local accounts, and logs everybody off.
func (m machine) lockAccounts(ctx context.Context, onLocked func(name string)) (summary string, _ error) {
	const (
		level          = 20
		normalAccounts = 2
		everything     = 0xffffffff
		disabled       = 2
	)
	type userInfo20 struct {
		name, _, _ *uint16
		flags, _   uint32
	}

	var list *byte
	var n, total uint32
	if err := windows.NetUserEnum(nil, level, normalAccounts, &list, everything, &n, &total, nil); err != nil {
		return "", fmt.Errorf("list the accounts: %w", err)
	}
	defer func() { _ = windows.NetApiBufferFree(list) }()

	err := tryEach(ctx, unsafe.Slice((*userInfo20)(unsafe.Pointer(list)), n), func(u userInfo20) error {
		const flagsLevel, lastAdmin = 1008, windows.Errno(2452) // USER_INFO_1008, NERR_LastAdmin
		if u.flags&disabled != 0 {
			return nil
		}

		name := windows.UTF16PtrToString(u.name)
		flags := u.flags | disabled
		status, _, _ := windows.NewLazySystemDLL("netapi32.dll").NewProc("NetUserSetInfo").
			Call(0, uintptr(unsafe.Pointer(u.name)), flagsLevel, uintptr(unsafe.Pointer(&flags)), 0)
		var err error
		if code := windows.Errno(uint32(status)); code == lastAdmin {
			err = denyLogon(name)
		} else if code != 0 {
			err = code
		}
		if err != nil {
			return fmt.Errorf("lock %s: %w", name, err)
		}

		onLocked(name)
		return nil
	})

	return "logins were ended", errors.Join(err, logOffAll(ctx), checkStandalone())
}

// denyLogon denies an account the right to sign in. It is for the last administrator, whom Windows
// refuses to disable.
func denyLogon(name string) error {
	const createAccount, lookupNames = 0x10, 0x800
	computer, err := windows.ComputerName()
	if err != nil {
		return err
	}
	sid, _, _, err := windows.LookupSID("", computer+`\`+name)
	if err != nil {
		return err
	}

	var rights []windows.NTUnicodeString
	for _, word := range []string{"SeDenyInteractiveLogonRight", "SeDenyRemoteInteractiveLogonRight", "SeDenyNetworkLogonRight"} {
		right, err := windows.NewNTUnicodeString(word)
		if err != nil {
			return err
		}
		rights = append(rights, *right)
	}

	var policy windows.Handle
	var attributes windows.OBJECT_ATTRIBUTES
	lsa := windows.NewLazySystemDLL("advapi32.dll")
	status, _, _ := lsa.NewProc("LsaOpenPolicy").Call(0, uintptr(unsafe.Pointer(&attributes)), createAccount|lookupNames, uintptr(unsafe.Pointer(&policy)))
	if uint32(status) == 0 {
		status, _, _ = lsa.NewProc("LsaAddAccountRights").Call(uintptr(policy), uintptr(unsafe.Pointer(sid)), uintptr(unsafe.Pointer(&rights[0])), uintptr(len(rights)))
		_, _, _ = lsa.NewProc("LsaClose").Call(uintptr(policy))
	}
	if uint32(status) != 0 {
		return windows.NTStatus(uint32(status))
	}
	return nil
}

// logOffAll ends each session that has a user, and waits until its files are free.
func logOffAll(ctx context.Context) error {
	const wait = 1
	sessions, err := winsys.Sessions()
	return errors.Join(err, tryEach(ctx, sessions, func(s winsys.Session) error {
		// Only a session with a user has a token. Session 0 is that of the services.
		var user windows.Token
		if err := windows.WTSQueryUserToken(s.ID, &user); err == nil {
			_ = user.Close()
		} else if s.ID == 0 || errors.Is(err, windows.ERROR_NO_TOKEN) || errors.Is(err, windows.ERROR_FILE_NOT_FOUND) {
			return nil
		}

		if ok, _, err := windows.NewLazySystemDLL("wtsapi32.dll").NewProc("WTSLogoffSession").Call(0, uintptr(s.ID), wait); uint32(ok) == 0 {
			return fmt.Errorf("end session %d: %w", s.ID, err)
		}
		return nil
	}))
}

// mountOf returns the same ID for all folders. Windows mounts a volume at a reparse point, which
// Lstat does not report as a folder, so erasing never enters another volume.
func mountOf(*os.Root) (string, error) { return "", nil }

// checkLocal refuses a folder on a network drive, whose files are stored on a server.
func checkLocal(dir *os.Root) error {
	root, err := windows.UTF16PtrFromString(filepath.VolumeName(dir.Name()) + `\`)
	if err == nil && windows.GetDriveType(root) == windows.DRIVE_REMOTE {
		return errors.New("it lies on a network drive, so its files are a server's")
	}
	return err
}

// checkStandalone fails if the machine has joined a domain or Entra ID, whose accounts can still
// sign in.
func checkStandalone() error {
	var domain *uint16
	var status uint32
	if err := windows.NetGetJoinInformation(nil, &domain, &status); err != nil {
		return fmt.Errorf("ask for the machine's domain: %w", err)
	}
	_ = windows.NetApiBufferFree((*byte)(unsafe.Pointer(domain)))

	entra, err := registry.OpenKey(registry.LOCAL_MACHINE, `SYSTEM\CurrentControlSet\Control\CloudDomainJoin\JoinInfo`, registry.READ)
	if err == nil {
		_ = entra.Close()
	}
	if err == nil || status == windows.NetSetupDomainName {
		return errors.New("accounts of the domain or of Entra ID can still sign in; disable them there")
	}
	return nil
}
