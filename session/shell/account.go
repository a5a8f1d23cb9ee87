package shell

import (
	"fmt"

	"warren/internal/shellword"
	"warren/session"
	"warren/session/account"
)

// runAs is the OS account that a shell runs as, with this machine's settings for logins.
type runAs struct {
	account.Account
	device string     // this machine's name, for hints in error messages
	files  [][]string // the result of login.Files, for the environment
	helper []string   // path and name of the login helper; empty disables PAM sessions
}

// Admit implements session.Admitter. It checks that the request and its OS user are valid.
func (k *Kind) Admit(r session.Request) error {
	if _, err := decodeRequest(r.Payload); err != nil {
		return err
	}
	_, err := account.Identify(r)
	return err
}

// commandHint returns the end of an error message that suggests a warren shell command.
func (a runAs) commandHint(args string) string {
	return fmt.Sprintf("; try: warren shell %s --user %s %s", a.device, shellword.POSIX(a.Name), args)
}
