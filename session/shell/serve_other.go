//go:build !unix

package shell

import (
	"context"

	holderv1 "warren/api/warren/holder/v1"
	"warren/session"
)

// Admit refuses: this system has no shell sessions yet.
func (*Kind) Admit(r session.Request) error {
	return &session.Refusal{Cause: session.CauseUnsupported, Verb: r.Verb, User: r.OSUser}
}

// Serve refuses as Admit does.
func (k *Kind) Serve(_ context.Context, _ session.Stream, r session.Request) error { return k.Admit(r) }

// RunHelper is for other systems.
func RunHelper([]string) (code int, ours bool) { return 0, false }

// ask finds no holder on this system.
func (*Terminals) ask(context.Context, *holderv1.Request) (*holderv1.Reply, error) {
	return &holderv1.Reply{}, nil
}
