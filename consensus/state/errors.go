package state

import (
	"errors"
	"fmt"

	"warren/consensus/audit"
	"warren/consensus/document"
	"warren/consensus/invite"
	"warren/consensus/rows"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// The reasons why a command is refused. They are sent between controllers by name, so that a caller
// on a follower can test for the same errors.
var (
	// ErrFounded means that this controller already belongs to another mesh.
	ErrFounded = errors.New("a mesh is founded here already")
	// ErrStale means that the log's head or the policy has changed since the author read it.
	ErrStale = errors.New("changed meanwhile")
	// ErrUsed means that every use of the invite is bound to another machine.
	ErrUsed = errors.New("invite already used")
	// ErrExpired means that the invite has expired, or is not valid yet.
	ErrExpired = errors.New("invite expired")
	// ErrRevoked means that the invite, the machine or the signer is revoked.
	ErrRevoked = errors.New("revoked")
	// ErrUnknown means that there is no such invite or claim.
	ErrUnknown = errors.New("unknown")
	// ErrDenied means that the signer lacks the right, or the machine was rejected.
	ErrDenied = errors.New("denied")
	// ErrTaken means that a name, key or address belongs to somebody else.
	ErrTaken = errors.New("taken")
	// ErrFull means that a limit is reached, and something must be removed first.
	ErrFull = errors.New("full")
	// ErrOften means that the author has exceeded a rate limit.
	ErrOften = errors.New("too often")
	// ErrEarly means that the command needs a format that not every controller supports yet.
	ErrEarly = errors.New("not every controller knows this yet")
	// ErrInvalid means that the command breaks a rule. Sending it again will not help.
	ErrInvalid = errors.New("invalid")
)

// classifyRefusal returns err so that it wraps exactly one of this package's errors.
func classifyRefusal(err error) error {
	for _, reason := range []error{
		ErrFounded, ErrStale, ErrUsed, ErrExpired, ErrRevoked, ErrUnknown, ErrDenied, ErrTaken, ErrFull, ErrOften, ErrEarly, ErrInvalid,
	} {
		if errors.Is(err, reason) {
			return err
		}
	}

	for _, pair := range []struct{ cause, reason error }{
		{trust.ErrParent, ErrStale},
		{trust.ErrMissing, ErrStale},
		{trust.ErrKnown, ErrStale},
		{invite.ErrAhead, ErrStale},
		{trust.ErrUsed, ErrUsed},
		{invite.ErrNotYet, ErrExpired},
		{invite.ErrExpired, ErrExpired},
		{trust.ErrRevoked, ErrRevoked},
		{invite.ErrRevoked, ErrRevoked},
		{trust.ErrUnauthorised, ErrDenied},
		{trust.ErrLastAdmin, ErrDenied},
		{invite.ErrUnauthorised, ErrDenied},
		{trust.ErrDuplicate, ErrTaken},
		{trust.ErrOverlap, ErrTaken},
		{trust.ErrFull, ErrFull},
		{trust.ErrInvalid, ErrInvalid},
		{invite.ErrInvalid, ErrInvalid},
		{document.ErrDenied, ErrDenied},
		{document.ErrStale, ErrStale},
		{document.ErrFull, ErrFull},
		{document.ErrOften, ErrOften},
		{rows.ErrStale, ErrStale},
		{rows.ErrFull, ErrFull},
		{audit.ErrAstray, ErrStale},
		{audit.ErrNote, ErrInvalid},
		{identity.ErrStatement, ErrInvalid},
	} {
		if errors.Is(err, pair.cause) {
			return fmt.Errorf("%w: %w", pair.reason, err)
		}
	}

	return fmt.Errorf("%w: %w", ErrInvalid, err)
}
