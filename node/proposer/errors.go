package proposer

import (
	"errors"
	"syscall"

	"warren/consensus/state"
	"warren/consensus/store"
	"warren/node/fault"
)

// refusal maps a sentinel error of the replicated state to the fault that represents it on the
// wire.
type refusal struct {
	err    error
	reason string // machine-readable; set by fault.Error.Because
	kind   fault.Kind
	hint   string // what the user should try next; set by fault.Error.Try
	code   fault.Code
}

func knownRefusals() []refusal {
	return []refusal{
		{state.ErrFounded, "founded", fault.Conflict, "", fault.DoneAlready},
		{state.ErrStale, "stale", fault.Conflict, "again", fault.ChangedSinceShown},
		{state.ErrUsed, "used", fault.Denied, "a new invite", fault.InviteOver},
		{state.ErrExpired, "expired", fault.Denied, "a new invite, or warren doctor to compare the clocks", fault.InviteOver},
		{state.ErrRevoked, "revoked", fault.Denied, "", ""},
		{state.ErrUnknown, "unknown", fault.NotFound, "", fault.Gone},
		{state.ErrDenied, "denied", fault.Denied, "", ""},
		{state.ErrEarly, "early", fault.Unavailable, "the same once every controller runs this version", fault.ControllersOutdated},
		{state.ErrInvalid, "invalid", fault.Invalid, "", ""},
		{state.ErrTaken, "taken", fault.Conflict, "another name", fault.NameReserved},
		{state.ErrFull, "full", fault.Conflict, "revoke or decide what is open", fault.NoRoom},
		{state.ErrOften, "often", fault.Conflict, "again in an hour, or one link for several machines: --uses N", fault.TooManyInvites},
	}
}

// Fault converts an error of the Raft store or the replicated state into a fault for users. It
// returns other errors unchanged.
func Fault(err error) error {
	if err == nil {
		return nil
	}
	var f *fault.Error
	if errors.As(err, &f) {
		return err
	}

	for _, r := range knownRefusals() {
		if errors.Is(err, r.err) {
			out := fault.New(r.kind, "%w", err).Because(r.reason).Says(r.code)
			if r.hint != "" {
				out = out.Try("%s", r.hint)
			}
			return out
		}
	}

	switch {
	case errors.Is(err, store.ErrUnknownOutcome):
		return withCause(fault.New(fault.Unavailable, "the outcome is not known").Try("check whether it took effect, then again if needed").Says(fault.InDoubt), err)
	case errors.Is(err, store.ErrDisk):
		detail := ""
		if system := syscall.Errno(0); errors.As(err, &system) {
			detail = ": " + system.Error()
		}
		return withCause(fault.New(fault.Unavailable, "no controller leads at the moment, and this one's disk cannot be written to%s", detail).
			Try("free some space on the controllers").Because("no-leader").Says(fault.ControllerDisk), err)
	case errors.Is(err, store.ErrNoLeader), errors.Is(err, store.ErrNotLeader), errors.Is(err, store.ErrStopped):
		return withCause(fault.New(fault.Unavailable, "no controller leads at the moment").Try("again in a moment").Because("no-leader").Says(fault.NoLeader), err)
	}
	return err
}

// withCause attaches cause to f for errors.Is, without adding the store's wording to the message.
func withCause(f *fault.Error, cause error) error {
	f.Err = cause
	return f
}

// restoreSentinel reverses Fault for an error from the wire: it adds the sentinel that the fault's
// reason names to the error's chain.
func restoreSentinel(err error) error {
	if err == nil {
		return nil
	}

	reason := fault.Of(err).Reason
	for _, r := range knownRefusals() {
		if r.reason == reason {
			return &sentinelFault{err, r.err}
		}
	}
	return err
}

// sentinelFault has a fault's message, and matches both the fault and the sentinel.
type sentinelFault struct {
	error
	sentinel error
}

func (f *sentinelFault) Unwrap() []error { return []error{f.error, f.sentinel} }
