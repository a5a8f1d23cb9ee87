package client

import (
	"errors"

	"warren/node/fault"
	"warren/session"
)

// SessionFault converts the reason why a session on a device could not be opened into a fault: an
// error with a hint for the user (Try), a reason for programs (Because), and a code that the web
// console translates (Says). It returns other errors unchanged.
func SessionFault(err error) error {
	var refusal *session.Refusal
	switch {
	case err == nil:
		return nil
	case errors.As(err, &refusal):
		code, args := refusalCode(refusal)
		f := fault.New(fault.Denied, "%w", err).Because("refused").Says(code, args...)
		switch refusal.Cause {
		case session.CauseUser, session.CauseNoUser, session.CauseNoLogin, session.CauseOtherUser, session.CauseNotLoggedIn, session.CauseAmbiguous,
			session.CauseRestricted:
			return f.Try("%s", refusal.UserFlag()) // suggests another OS user
		case session.CauseExpired:
			return f.Try("--user NAME, or have root renew the account with chage")
		case session.CauseLoginsClosed: // by a nologin file, which the message names
			return f.Try("--user root, or again when that file is gone")
		case session.CauseDirectory: // the directory service for users did not respond
			return fault.New(fault.Unavailable, "%w", err).Try("--user root, or again in a moment")
		case session.CauseTechnician, session.CauseVerb, session.CauseHoldsKeys: // the policy grants nothing, or not this kind of session
			return f.Try("warren policy show")
		case session.CauseNoHost: // the gateway does not know the LAN host
			return fault.New(fault.Unavailable, "%w", err).Try("again in a moment; if it lasts, warren status on the gateway")
		case session.CauseHostAddress:
			return f.Try("an address other than the gateway's own; a gateway serves loopback addresses with --loopback, and then no others")
		case session.CauseNoVerb, session.CauseUnsupported: // the device cannot do it, so no hint helps
		}
		return f

	case errors.Is(err, session.ErrRefused), errors.Is(err, session.ErrDenied), errors.Is(err, session.ErrNoAnswer):
		f := fault.New(fault.Denied, "%w", err).Because("refused").Try("the log on the device, which gives the reason")
		if errors.Is(err, session.ErrNoAnswer) { // the device's answer failed verification
			return f.Says(fault.AnswerRefused)
		}
		return f.Says(fault.OfferRefused)

	case errors.Is(err, session.ErrBusy):
		return fault.New(fault.Unavailable, "%w", err).Try("again in a moment").Says(fault.DeviceBusy)
	case errors.Is(err, session.ErrUnreachable), errors.Is(err, session.ErrLost):
		return fault.New(fault.Unavailable, "%w", err).Try("again in a moment").Says(fault.NoConnection)
	case errors.Is(err, session.ErrInvalid):
		return fault.New(fault.Invalid, "%w", err)
	}
	return err
}

// refusalCode returns the message code for a refusal, and the message's arguments.
func refusalCode(r *session.Refusal) (fault.Code, []string) {
	switch r.Cause {
	case session.CauseTechnician:
		return fault.NoGrant, nil
	case session.CauseVerb:
		return fault.NoGrantVerb, []string{r.Verb}
	case session.CauseHoldsKeys:
		return fault.HoldsKeys, []string{r.Verb}
	case session.CauseUser:
		return fault.NoGrantUser, []string{r.Verb, r.User}
	case session.CauseNoVerb:
		return fault.NotOffered, []string{r.Verb}
	case session.CauseNoUser:
		return fault.NoUser, []string{r.User}
	case session.CauseNoLogin, session.CauseExpired, session.CauseLoginsClosed:
		return fault.NoLogin, []string{r.User}
	case session.CauseRestricted:
		return fault.RestrictedShell, []string{r.User}
	case session.CauseOtherUser:
		return fault.OwnUserOnly, []string{r.Offered, r.User}
	case session.CauseUnsupported:
		return fault.NotSupported, []string{r.Verb}
	case session.CauseNotLoggedIn:
		return fault.NotLoggedIn, []string{r.User, r.Offered}
	case session.CauseNoHost, session.CauseHostAddress, session.CauseAmbiguous, session.CauseDirectory:
		// These have no translated message.
	}
	return "", nil
}
