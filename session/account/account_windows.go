package account

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	"warren/session"
	"warren/session/internal/wts"
)

// logonService is LOGON32_LOGON_SERVICE.
const logonService = 5

// Find gives the user that r names. LocalSystem offers itself as root, the other
// service accounts, and those who are logged in; any other node only its own user.
// A no is a *session.Refusal. It asks no domain controller.
func Find(r session.Request) (Account, error) {
	m, err := readLogons()
	if err != nil {
		return Account{}, fmt.Errorf("look up the node's own user: %w", err)
	}
	l, err := m.choose(r)
	if err != nil {
		return Account{}, err
	}
	a := Account{Name: r.OSUser, SID: l.sid, Session: l.session, Change: l.sid != m.own.sid, Shell: loginShell()}
	token, err := a.token()
	if err != nil {
		return Account{}, err
	}
	defer token.Close()
	a.Home, _ = token.GetUserProfileDirectory() // without one, programs start in the system's folder
	return a, nil
}

// Names are the users that Find may accept, the service accounts aside.
func Names() []string {
	m, err := readLogons()
	if err != nil {
		return nil
	}
	return m.names()
}

// Identify is Find, which looks up no groups here.
func Identify(r session.Request) (Account, error) { return Find(r) }

// CheckOpen refuses nobody: Windows checks an account when its person logs in.
func CheckOpen(session.Request) error { return nil }

func readLogons() (m logons, err error) {
	if m.computer, err = windows.ComputerName(); err != nil {
		return m, err
	}
	if m.own.sid, err = sidOf(windows.GetCurrentProcessToken()); err != nil {
		return m, err
	}
	if m.own.sid != sidSystem {
		name := make([]uint16, 1024)
		size := uint32(len(name))
		if err := windows.GetUserNameEx(windows.NameSamCompatible, &name[0], &size); err != nil {
			return m, err
		}
		m.own.domain, m.own.name, _ = strings.Cut(windows.UTF16ToString(name), `\`)
	}
	m.people = loggedIn
	m.local = func(name string) bool {
		_, _, _, err := windows.LookupSID("", m.computer+`\`+name)
		return !errors.Is(err, windows.ERROR_NONE_MAPPED) // in doubt the name needs its domain
	}
	return m, nil
}

func sidOf(token windows.Token) (string, error) {
	user, err := token.GetTokenUser()
	if err != nil {
		return "", err
	}
	return user.User.Sid.String(), nil
}

// loggedIn lists the sessions that have a user, also locked and disconnected ones.
func loggedIn() (people []logon, _ error) {
	sessions, err := wts.Sessions()
	if err != nil {
		return nil, fmt.Errorf("list who is logged in: %w", err)
	}
	for _, s := range sessions {
		var token windows.Token
		if windows.WTSQueryUserToken(s.ID, &token) != nil {
			continue
		}
		sid, err := sidOf(token)
		_ = token.Close()
		if domain, name, _ := s.User(); err == nil && name != "" {
			people = append(people, logon{domain: domain, name: name, sid: sid, session: s.ID, active: s.State == windows.WTSActive})
		}
	}
	return people, nil
}

// token opens the account's primary token. That of an administrator who is logged
// in is the one that User Account Control has filtered.
func (a Account) token() (token windows.Token, err error) {
	switch {
	case !a.Change:
		err = windows.OpenProcessToken(windows.CurrentProcess(), windows.TOKEN_QUERY|windows.TOKEN_DUPLICATE|windows.TOKEN_IMPERSONATE, &token)
		return token, err
	case a.SID == sidLocalService:
		token, err = logOnService("LocalService")
	case a.SID == sidNetworkService:
		token, err = logOnService("NetworkService")
	default:
		err = windows.WTSQueryUserToken(a.Session, &token)
	}
	if err != nil {
		return 0, fmt.Errorf("act as %q: %w", a.Name, err)
	}
	// A session's number goes to the next person who logs in.
	if sid, err := sidOf(token); err != nil || sid != a.SID {
		_ = token.Close()
		return 0, &session.Refusal{Cause: session.CauseNotLoggedIn, User: a.Name, Offered: session.Root}
	}
	return token, nil
}

func logOnService(name string) (token windows.Token, _ error) {
	ok, _, err := windows.NewLazySystemDLL("advapi32.dll").NewProc("LogonUserW").Call(
		uintptr(unsafe.Pointer(windows.StringToUTF16Ptr(name))), uintptr(unsafe.Pointer(windows.StringToUTF16Ptr("NT AUTHORITY"))),
		0, logonService, 0, uintptr(unsafe.Pointer(&token)))
	if ok == 0 {
		return 0, err
	}
	return token, nil
}

// impersonate runs f with the account's rights and drive letters, so that a path
// that the user controls is never opened as LocalSystem.
func (a Account) impersonate(f func(token windows.Token) error) error {
	token, err := a.token()
	if err != nil {
		return err
	}
	defer token.Close()
	if !a.Change {
		return f(token)
	}
	var acting windows.Token
	if err := windows.DuplicateTokenEx(token, windows.TOKEN_IMPERSONATE|windows.TOKEN_QUERY, nil, windows.SecurityImpersonation, windows.TokenImpersonation, &acting); err != nil {
		return fmt.Errorf("act as %q: %w", a.Name, err)
	}
	defer acting.Close()
	done := make(chan error)
	go func() { // on a thread that ends with it, unless it is the node's again
		runtime.LockOSThread()
		err := windows.SetThreadToken(nil, acting)
		if err == nil {
			err = f(token)
		}
		if windows.RevertToSelf() == nil {
			runtime.UnlockOSThread()
		}
		done <- err
	}()
	return <-done
}

// Environment is what a log-in of the account gets, as NAME=value: the machine's
// variables and the user's, from the registry. Windows only.
func (a Account) Environment() ([]string, error) {
	token, err := a.token()
	if err != nil {
		return nil, err
	}
	defer token.Close()
	environment, err := token.Environ(false)
	if err != nil {
		return nil, fmt.Errorf("read the environment of %q: %w", a.Name, err)
	}
	return environment, nil
}

// Directory is where the child starts: the profile folder, else the system's.
func (a Account) Directory() string {
	if info, err := os.Stat(a.Home); err != nil || !info.IsDir() {
		return SystemFile("")
	}
	return a.Home
}

// SystemFile is the path of a file in System32, whatever the environment says.
// Windows only.
func SystemFile(name string) string {
	folder, err := windows.GetSystemDirectory()
	if err != nil {
		folder = `C:\Windows\System32`
	}
	return filepath.Join(folder, name)
}

// loginShell is Windows PowerShell where that is installed, else cmd.exe.
func loginShell() string {
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, `SOFTWARE\Microsoft\PowerShell\3\PowerShellEngine`, registry.QUERY_VALUE)
	if err == nil {
		defer key.Close()
		if folder, _, err := key.GetStringValue("ApplicationBase"); err == nil && filepath.IsAbs(folder) {
			return filepath.Join(folder, "powershell.exe")
		}
	}
	return SystemFile("cmd.exe")
}
