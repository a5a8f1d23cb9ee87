//go:build unix

package shell

import (
	"strings"

	"warren/session"
	"warren/session/account"
)

// runAs is an account with what a login on this machine adds to it.
type runAs struct {
	account.Account
	device string     // what this machine is called, for hints
	files  [][]string // as login.Files gives them
}

// Admit implements session.Admitter: the user, and that the request makes
// sense.
func (k *Kind) Admit(r session.Request) error {
	if _, err := decodeRequest(r.Payload); err != nil {
		return err
	}
	_, err := account.Find(r)
	return err
}

func clean(s string) string { return strings.ReplaceAll(s, "\x00", "") }
