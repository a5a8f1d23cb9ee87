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

// Find returns the account that r names. A node that runs as LocalSystem offers itself as root, the
// other service accounts, and the logged-in users. Any other node offers only its own user. A
// denial is a *session.Refusal. Find contacts no domain controller.
func Find(r session.Request) (Account, error) {
	resolver, err := newLogonResolver()
	if err != nil {
		return Account{}, fmt.Errorf("look up the node's own user: %w", err)
	}
	l, err := resolver.resolveUser(r)
	if err != nil {
		return Account{}, err
	}

	// Change means that the account is not the node's own, so its programs need another token.
	a := Account{Name: r.OSUser, SID: l.sid, Session: l.session, Change: l.sid != resolver.nodeAccount.sid, Shell: loginShell()}
	token, err := a.openToken()
	if err != nil {
		return Account{}, err
	}
	defer token.Close()

	a.Home, _ = token.GetUserProfileDirectory() // without one, programs start in the system's folder
	return a, nil
}

// Names returns the users that Find may accept, apart from the service accounts.
func Names() []string {
	resolver, err := newLogonResolver()
	if err != nil {
		return nil
	}
	return resolver.offeredNames()
}

// Identify is the same as Find on Windows, where Find looks up no groups.
func Identify(r session.Request) (Account, error) { return Find(r) }

// CheckOpen checks on Unix that an account may still log in. Here it refuses nobody, because
// Windows checks an account when its user logs in.
func CheckOpen(session.Request) error { return nil }

func newLogonResolver() (resolver logonResolver, err error) {
	if resolver.computer, err = windows.ComputerName(); err != nil {
		return resolver, err
	}
	if resolver.nodeAccount.sid, err = sidOf(windows.GetCurrentProcessToken()); err != nil {
		return resolver, err
	}

	if resolver.nodeAccount.sid != sidSystem {
		name := make([]uint16, 1024)
		size := uint32(len(name))
		if err := windows.GetUserNameEx(windows.NameSamCompatible, &name[0], &size); err != nil {
			return resolver, err
		}
		resolver.nodeAccount.domain, resolver.nodeAccount.name, _ = strings.Cut(windows.UTF16ToString(name), `\`)
	}

	resolver.listLoggedIn = loggedIn
	resolver.hasLocalAccount = func(name string) bool {
		_, _, _, err := windows.LookupSID("", resolver.computer+`\`+name)
		return !errors.Is(err, windows.ERROR_NONE_MAPPED) // if in doubt, a domain user's name needs its domain
	}
	return resolver, nil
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

// openToken opens the account's primary token. For a logged-in administrator this is the token that
// User Account Control has filtered.
func (a Account) openToken() (token windows.Token, err error) {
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

	// Check the user again, because a session's number is reused for the next person who logs in.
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
	token, err := a.openToken()
	if err != nil {
		return err
	}
	defer token.Close()

	if !a.Change {
		return f(token)
	}

	var impersonation windows.Token
	if err := windows.DuplicateTokenEx(token, windows.TOKEN_IMPERSONATE|windows.TOKEN_QUERY, nil, windows.SecurityImpersonation, windows.TokenImpersonation, &impersonation); err != nil {
		return fmt.Errorf("act as %q: %w", a.Name, err)
	}
	defer impersonation.Close()

	done := make(chan error)
	go func() { // the thread ends with the goroutine, unless the impersonation was reverted
		runtime.LockOSThread()
		err := windows.SetThreadToken(nil, impersonation)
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

// Environment returns the environment of a login of the account, as NAME=value: the machine's and
// the user's variables, from the registry. Windows only.
func (a Account) Environment() ([]string, error) {
	token, err := a.openToken()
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

// Directory returns the folder in which a child starts: the profile folder, or else System32.
func (a Account) Directory() string {
	if info, err := os.Stat(a.Home); err != nil || !info.IsDir() {
		return SystemFile("")
	}
	return a.Home
}

// SystemFile returns the path of a file in System32, whatever the environment says.
// Windows only.
func SystemFile(name string) string {
	folder, err := windows.GetSystemDirectory()
	if err != nil {
		folder = `C:\Windows\System32`
	}
	return filepath.Join(folder, name)
}

// loginShell returns Windows PowerShell if it is installed, and otherwise cmd.exe.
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
