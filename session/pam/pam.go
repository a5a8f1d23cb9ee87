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
	// From is what who(1) shows in the place of a remote host.
	From string
	// Mark is a variable, as NAME=value, by which the processes of the login are found.
	Mark string
	// Helper starts this program so that it calls RunHelper: its path and its name.
	Helper []string
	// Timeout bounds Open, and each Start.
	Timeout time.Duration
}
