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

// Config describes a login.
type Config struct {
	Account account.Account
	// Terminal is the program's end of its terminal, or nil.
	Terminal *os.File
	// From is the text that who(1) shows as the remote host.
	From string
	// Mark is an environment variable, as NAME=value, that identifies the login's processes.
	Mark string
	// Helper is the command that starts this binary so that it calls RunHelper: its path and name.
	Helper []string
	// Timeout bounds Open, and each Start.
	Timeout time.Duration
}
