package win32

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	"warren/session/screen"
	"warren/session/screen/words"
)

// The group policy "Disable or enable software Secure Attention Sequence".
const (
	sasPolicyKey   = `SOFTWARE\Microsoft\Windows\CurrentVersion\Policies\System`
	sasPolicyValue = "SoftwareSASGeneration"
	sasByServices  = 1 // a bit; the next is for Ease of Access
)

// sasPolicyMu keeps one viewer from mistaking another's temporary value for the machine's policy.
var sasPolicyMu sync.Mutex //nolint:gochecknoglobals // the value is the machine's

// pressCtrlAltDel sends the secure attention sequence (SAS). Windows accepts it only from a
// service, and only if the policy allows that. It does not report a refusal.
func (s winSession) pressCtrlAltDel() error {
	if !isSystem() {
		return screen.Unable(words.NotAService.Say())
	}
	return withSASAllowed(s.sendSAS)
}

// withSASAllowed calls send while the policy allows services to send the sequence. If the policy is
// not configured, it is set for the duration of the call. A configured policy is obeyed.
func withSASAllowed(send func() error) error {
	sasPolicyMu.Lock()
	defer sasPolicyMu.Unlock()

	key, _, err := registry.CreateKey(registry.LOCAL_MACHINE, sasPolicyKey, registry.QUERY_VALUE|registry.SET_VALUE)
	if err != nil {
		return screen.Unable(words.SASPolicy.Say())
	}
	defer key.Close()

	switch allowed, _, err := key.GetIntegerValue(sasPolicyValue); {
	case err == nil && allowed&sasByServices != 0:
		return send()
	case !errors.Is(err, fs.ErrNotExist) || key.SetDWordValue(sasPolicyValue, sasByServices) != nil:
		return screen.Unable(words.SASPolicy.Say())
	}

	sendErr := send()
	if err := key.DeleteValue(sasPolicyValue); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return screen.Unable(words.Other.Say(fmt.Sprintf(`%s is still set in HKLM\%s: %v`, sasPolicyValue, sasPolicyKey, err)))
	}
	return sendErr
}

func (s winSession) sendSAS() error {
	if s.console {
		callProc(sendSAS, 0)
		return nil
	}

	// The sequence goes to the session of the token that the service impersonates.
	token, err := tokenIn(s.id, windows.TokenImpersonation)
	if err != nil {
		return screen.Unable(words.Other.Say(err.Error()))
	}
	defer token.Close()

	done := make(chan error)
	go func() { // the impersonation ends with this goroutine's thread
		lockToThread()
		err := windows.SetThreadToken(nil, token)
		if err == nil {
			callProc(sendSAS, 0)
		}
		done <- err
	}()
	return <-done
}
