package pam

import (
	"errors"
	"os"
	"time"

	"warren/session"
	"warren/session/account"
)

// ErrNoSession means that PAM has refused the user, has failed, or has not answered.
var ErrNoSession = errors.New(session.ReasonNoPAM)

// Timeout is how long PAM may take to admit a user other than root.
const Timeout = 30 * time.Second

// Refusal returns the end of a session whose user PAM has not admitted. err wraps ErrNoSession.
func Refusal(err error) *session.EndError {
	return &session.EndError{Reason: err.Error() + "; --user root, and read the device's authentication log"}
}

// RemoteHost returns the host from which PAM sees r come. It is never empty, which would mean a
// local login.
func RemoteHost(r session.Request) string {
	if !r.From.IsValid() {
		return "warren"
	}
	return r.From.String()
}

// Config describes a login.
type Config struct {
	Account account.Account
	// Terminal is the program's end of its terminal, or nil.
	Terminal *os.File
	// From is the text that who(1) shows as the remote host.
	From string
	// Remote is the remote host that PAM is told. If it is empty, PAM sees a local login.
	Remote string
	// Mark is an environment variable, as NAME=value, that identifies the login's processes.
	Mark string
	// Helper is the command that starts this binary so that it calls RunHelper: its path and name.
	Helper []string
	// Timeout bounds Open, and each Start.
	Timeout time.Duration
}
