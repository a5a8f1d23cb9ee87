package shell

import (
	"fmt"
	"strings"

	"warren/session"
	"warren/session/account"
)

// runAs is an account with what a login on this machine adds to it.
type runAs struct {
	account.Account
	device string     // what this machine is called, for hints
	files  [][]string // as login.Files gives them
	helper []string   // the path and name that start the login helper; without one there is no PAM session
}

// Admit implements session.Admitter: the user, and that the request makes
// sense.
func (k *Kind) Admit(r session.Request) error {
	if _, err := decodeRequest(r.Payload); err != nil {
		return err
	}
	_, err := account.Identify(r)
	return err
}

// try is the end of a message that says what to type.
func (a runAs) try(words string) string {
	return fmt.Sprintf("; try: warren shell %s --user %s %s", a.device, quoted(a.Name), words)
}

// quoted is a word as a shell takes it: names of a domain's users have
// backslashes and blanks.
func quoted(word string) string {
	if strings.Trim(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-") == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
