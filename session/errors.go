package session

import (
	"errors"
	"fmt"
	"strings"
)

// The errors of opening and running a session. A technician's node opens one by sending an offer,
// a signed request, to which the device returns a signed answer.
var (
	// ErrRefused is all that a peer learns when its offer fails verification. The exact reason is
	// in the device's own log.
	ErrRefused = errors.New("the device refused the offer")
	// ErrDenied matches every *Refusal in errors.Is.
	ErrDenied = errors.New("not granted")
	// ErrBusy means that the device has reached its limit of sessions, or of failed offers from
	// this node. A later attempt may succeed.
	ErrBusy = errors.New("the device takes no further offers just now")
	// ErrLost means that the other side vanished without ending the session.
	ErrLost = errors.New("the connection was lost")
	// ErrNoAnswer means that the device's answer failed verification.
	ErrNoAnswer = errors.New("the device's answer is not acceptable")
	// ErrUnreachable means that offer and answer were exchanged, but no connection was established
	// in time.
	ErrUnreachable = errors.New("no connection to the device came about")
	// ErrInvalid means that a request is not valid for its kind of session.
	ErrInvalid = errors.New("invalid request")
)

// Cause is why a known technician is refused. The policy consists of grants, each of which allows
// some verbs (kinds of session, such as "shell") as some OS users.
type Cause int

// The closed list of causes.
const (
	// CauseTechnician: the technician has no grant here at all.
	CauseTechnician Cause = iota + 1
	// CauseVerb: no grant has the verb.
	CauseVerb
	// CauseUser: no grant with the verb has the OS user.
	CauseUser
	// CauseNoVerb: this device does not offer the verb.
	CauseNoVerb
	// CauseNoUser: the device has no such account.
	CauseNoUser
	// CauseNoLogin: the account may not log in.
	CauseNoLogin
	// CauseOtherUser: the node runs as neither root nor SYSTEM, and offers its own user only.
	CauseOtherUser
	// CauseUnsupported: the device's system cannot do it.
	CauseUnsupported
	// CauseNoHost: the gateway knows no such host.
	CauseNoHost
	// CauseHostAddress: the gateway does not connect to the host's address.
	CauseHostAddress
	// CauseNotLoggedIn: Windows runs a program as a person only while they are logged in.
	CauseNotLoggedIn
	// CauseAmbiguous: people of two Windows domains are logged in under the name.
	CauseAmbiguous
	// CauseExpired: the account has expired.
	CauseExpired
	// CauseLoginsClosed: a nologin file keeps everybody but root out.
	CauseLoginsClosed
	// CauseDirectory: the directory service that knows the users did not answer.
	CauseDirectory
	// CauseHoldsKeys: the device holds the key of another, and no grant with the verb names it.
	CauseHoldsKeys
	// CauseRestricted: the account's login shell is restricted, and the verb would bypass it.
	CauseRestricted
)

// Refusal is the error with which a device denies a known technician. It says what is missing.
type Refusal struct {
	Cause Cause
	Verb  string
	User  string
	// Host is set if the request was for a machine in this gateway's LAN, and not for the device.
	Host string
	// Offered is an OS user that the device does offer, if it names one.
	Offered string
	// Detail names the nologin file, and quotes it.
	Detail string
}

// Error says what is missing.
func (r *Refusal) Error() string {
	place := "this device"
	if r.Host != "" {
		place = fmt.Sprintf("the host %q", r.Host)
	}

	switch r.Cause {
	case CauseTechnician:
		return "policy grants this technician nothing on " + place
	case CauseVerb:
		return fmt.Sprintf("policy does not grant %q on %s", r.Verb, place)
	case CauseUser:
		if r.User == LocalService || r.User == NetworkService {
			return fmt.Sprintf(`policy does not grant %q as the user "%s" on %s; a grant has to name a service account`, r.Verb, r.User, place)
		}
		return fmt.Sprintf("policy does not grant %q as the user %q on %s", r.Verb, r.User, place)
	case CauseHoldsKeys:
		return fmt.Sprintf("this device holds another person's or a controller's key, so only a grant that names it allows %q", r.Verb)
	case CauseNoVerb:
		return fmt.Sprintf("%s does not offer %q", place, r.Verb)
	case CauseNoUser:
		return fmt.Sprintf("this device has no user %q", r.User)
	case CauseNoLogin:
		return fmt.Sprintf("the user %q may not log in on this device", r.User)
	case CauseOtherUser:
		return fmt.Sprintf("the node runs as an ordinary user and offers its own user %q only, not %q", r.Offered, r.User)
	case CauseUnsupported:
		return fmt.Sprintf("%q is not supported on this device's system", r.Verb)
	case CauseNoHost:
		return "the gateway does not know " + place
	case CauseHostAddress:
		return "the gateway does not connect to the address of " + place
	case CauseNotLoggedIn:
		return fmt.Sprintf("the user %q is not logged in on this device", r.User)
	case CauseAmbiguous:
		return fmt.Sprintf("users of several domains are logged in as %q on this device", r.User)
	case CauseExpired:
		return fmt.Sprintf("the account of the user %q has expired on this device", r.User)
	case CauseLoginsClosed:
		return "only root may log in on this device, because of " + r.Detail
	case CauseDirectory:
		return fmt.Sprintf("this device's user directory did not answer about the user %q", r.User)
	case CauseRestricted:
		return fmt.Sprintf("the user %q has a restricted login shell on this device, and may not copy files", r.User)
	default:
		return "not granted"
	}
}

// UserFlag returns the command-line flag that selects the user that the device offers.
func (r *Refusal) UserFlag() string { return UserFlag(r.Offered) }

// UserFlag returns the command-line flag that selects a user, as it is typed into a shell. It uses
// double quotes, which sh, PowerShell and cmd all understand.
func UserFlag(user string) string {
	switch {
	case user == "" || strings.ContainsAny(user, "$`\"%!"): // each shell would need other quotes
		return "--user NAME"
	case strings.ContainsAny(user, ` \'&()^#{}~;|<>`):
		return `--user "` + user + `"`
	}
	return "--user " + user
}

// Is makes every Refusal an ErrDenied.
func (r *Refusal) Is(target error) bool { return target == ErrDenied }

// The reasons a device gives for ending a session.
const (
	ReasonRevoked = "revoked"
	ReasonStopped = "the device stops"
	ReasonLost    = "the connection was lost"
	ReasonEnded   = "ended on the device"
	// ReasonAdmin is followed by the admin's name, and by their reason if they gave one.
	ReasonAdmin  = "ended by admin "
	ReasonFailed = "the session failed on the device"
	// ReasonNotWatched is followed by why a watcher is turned away.
	ReasonNotWatched = "the terminal cannot be watched: "
	// ReasonHandedOver is followed by the name of the terminal's new owner.
	ReasonHandedOver = "the terminal now belongs to "
	// ReasonNoPAM is followed by what PAM said, and by what to do.
	ReasonNoPAM = "PAM opened no session"
	// ReasonNotRecorded is followed by why the recording has failed.
	ReasonNotRecorded = "the policy requires a recording, but "
	ReasonRecordNow   = "the policy now requires a recording; open the session again"
)

// EndError says that the other side ended the session, and gave a reason.
type EndError struct {
	// Reason is at most MaxReason bytes.
	Reason string
	// Unavailable means that the end is not a refusal: the requested thing does not exist, or no
	// longer does.
	Unavailable bool
}

// MaxReason limits the reason given for opening or for ending a session, in bytes.
const MaxReason = 256

// Error returns a message with the reason.
func (e *EndError) Error() string { return "the session was ended: " + e.Reason }
