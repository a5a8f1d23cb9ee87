package fault

import (
	"errors"
	"fmt"

	"connectrpc.com/connect/v2"
)

// Kind classifies an error by what it means to the caller. Its number is the CLI's exit code.
type Kind int

// The closed list of kinds.
const (
	Internal    Kind = 1 // a defect or a broken machine; nothing the caller did
	Invalid     Kind = 2 // the input can never work
	Denied      Kind = 3 // not allowed
	NotFound    Kind = 4 // no such thing
	Conflict    Kind = 5 // at odds with what exists
	Unavailable Kind = 6 // may work later or elsewhere
)

// String returns the kind's name, as the API carries it.
func (k Kind) String() string {
	switch k {
	case Internal:
		return "internal"
	case Invalid:
		return "invalid"
	case Denied:
		return "denied"
	case NotFound:
		return "not found"
	case Conflict:
		return "conflict"
	case Unavailable:
		return "unavailable"
	}
	return fmt.Sprintf("kind %d", int(k))
}

func kindNamed(word string) (Kind, bool) {
	for k := Internal; k <= Unavailable; k++ {
		if k.String() == word {
			return k, true
		}
	}
	return 0, false
}

// Error is a fault: an error that a user can act on. It is immutable, and is built in a chain:
//
//	fault.New(fault.Denied, "the key is locked").Try("warren unlock").Because("locked")
type Error struct {
	Kind    Kind
	Message string // what happened: lower case, no full stop, causes included
	Hint    string // what to do; follows "try: "
	Reason  string // a stable word for programs, e.g. "expired"; often empty
	ID      string // identifies the error in the log of the node that returned it; often empty
	Said    Said   // message and hint as a code that the web console translates; often zero
	Partial bool   // the call had committed a change before it failed
	Err     error  // for errors.Is and As; Message has its text already
}

// New makes an error of kind k. The format is fmt.Errorf's, %w included.
func New(k Kind, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	return &Error{Kind: k, Message: err.Error(), Err: err}
}

// Try returns a copy of e whose hint is the formatted text: a command to type,
// or a short imperative.
func (e *Error) Try(format string, args ...any) *Error {
	c := *e
	c.Hint = fmt.Sprintf(format, args...)
	return &c
}

// Because returns a copy of e with a stable reason word.
func (e *Error) Because(reason string) *Error {
	c := *e
	c.Reason = reason
	return &c
}

// Error returns the message without the hint.
func (e *Error) Error() string {
	if e.Message == "" && e.Err != nil {
		return e.Err.Error()
	}
	return e.Message
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Of converts err into a fault. The fault has the whole text of err, the kind of the outermost
// fault or Connect error in its chain, and the first Hint, Reason, ID and Said in the chain.
// Libraries' messages about connections are put into plain words. Of returns nil for nil.
func Of(err error) *Error {
	if err == nil {
		return nil
	}

	// Begin with what an error of the Connect RPC library, or of the network, tells.
	out := &Error{Err: err, Message: err.Error(), Kind: Internal}
	var connectErr *connect.Error
	switch {
	case errors.As(err, &connectErr):
		out.readWire(connectErr)
	case isConnectionError(err):
		out.Kind = Unavailable
	}
	out.Message = plainText(out.Message)

	// Faults in the chain override that. For each field, the outermost fault that sets it wins.
	var f *Error
	if !errors.As(err, &f) {
		return out
	}
	out.Kind = f.Kind

	var hint, reason, id string
	var translatable Said
	for found := true; found; found = errors.As(f.Err, &f) {
		hint = firstNonEmpty(hint, f.Hint)
		reason = firstNonEmpty(reason, f.Reason)
		id = firstNonEmpty(id, f.ID)
		out.Partial = out.Partial || f.Partial
		if translatable.Code == "" || f.Said.Code == InDoubt { // no outer code may hide a doubt
			translatable = f.Said
		}
	}

	out.Hint = firstNonEmpty(hint, out.Hint)
	out.Reason = firstNonEmpty(reason, out.Reason)
	out.ID = firstNonEmpty(id, out.ID)
	if translatable.Code != "" {
		out.Said = translatable
	}
	if out.Kind < Internal || out.Kind > Unavailable {
		out.Kind = Internal
	}
	return out
}

func firstNonEmpty(a, b string) string {
	if a != "" {
		return a
	}
	return b
}

// KindOf returns the kind of err, or 0 for nil.
func KindOf(err error) Kind {
	if err == nil {
		return 0
	}
	return Of(err).Kind
}

// ExitCode returns the exit code for err: 0 for nil, and otherwise 1 to 6.
func ExitCode(err error) int { return int(KindOf(err)) }
