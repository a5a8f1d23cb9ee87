package fault

import warrenv1 "warren/api/warren/v1"

// Code names a sentence that a page says in its own language. The list only
// grows, and what each says stays; a test of the pages reads it here.
type Code string

// Why no session is opened, or one ends.
const (
	NoMesh            Code = "no-mesh"
	Waiting           Code = "waiting" // six words
	Starting          Code = "starting"
	NoDevice          Code = "no-device"        // what was asked for
	ManyDevices       Code = "many-devices"     // what was asked for, how many
	StockClient       Code = "stock-client"     // name
	DeviceRevoked     Code = "device-revoked"   // name
	DeviceOffline     Code = "device-offline"   // name, then code and words of why
	DeviceSilent      Code = "device-silent"    // name
	WrongClock        Code = "wrong-clock"      // name, its time, this machine's time
	NotMet            Code = "not-met"          // name
	NotMetAnyMore     Code = "not-met-any-more" // name
	PrivateDevice     Code = "private-device"   // name
	NoTechnician      Code = "no-technician"
	UnknownTechnician Code = "unknown-technician"
	OtherUsersKey     Code = "other-users-key"
	TechnicianRevoked Code = "technician-revoked" // name
	AccessEnded       Code = "access-ended"       // name, time
	KeyLocked         Code = "key-locked"
	WrongPassphrase   Code = "wrong-passphrase"
	NotAdmin          Code = "not-admin"

	NoGrant         Code = "no-grant"
	NoGrantVerb     Code = "no-grant-verb" // verb
	NoGrantUser     Code = "no-grant-user" // verb, user
	NotOffered      Code = "not-offered"   // verb
	NoUser          Code = "no-user"       // user
	NoLogin         Code = "no-login"      // user
	NotLoggedIn     Code = "not-logged-in" // user asked for, user there is
	OwnUserOnly     Code = "own-user-only" // user there is, user asked for
	ChooseUser      Code = "choose-user"
	NotSupported    Code = "not-supported" // verb
	OfferRefused    Code = "offer-refused"
	AnswerRefused   Code = "answer-refused"
	DeviceBusy      Code = "device-busy"
	NoConnection    Code = "no-connection"
	ConnectionLost  Code = "connection-lost"
	SessionRevoked  Code = "session-revoked"
	SessionStopped  Code = "session-stopped"
	SessionFailed   Code = "session-failed"
	EndedThere      Code = "ended-there"
	EndedHere       Code = "ended-here"
	EndedByAdmin    Code = "ended-by-admin" // name with any reason
	TerminalGone    Code = "terminal-gone"
	TerminalTaken   Code = "terminal-taken"
	TerminalHanded  Code = "terminal-handed-over" // the new owner's name
	ConsoleOver     Code = "console-over"
	NotLetIn        Code = "not-let-in"
	TooManyOpen     Code = "too-many-open" // how many are
	TooManyRequests Code = "too-many-requests"
)

// Why a device does not forward a port.
const (
	PortClosed     Code = "port-closed"      // name, address
	PortNotGranted Code = "port-not-granted" // name, address
)

// What is to be known of a machine that waits.
const (
	MakesAdmin   Code = "makes-admin"
	LeftToAdmins Code = "left-to-admins"
	NameTaken    Code = "name-taken" // to a newcomer: name, a free one
)

// What somebody typed that cannot be taken.
const (
	BadName Code = "bad-name" // name
	BadTag  Code = "bad-tag"  // tag
)

// Why the file panel cannot do something.
const (
	FileMissing     Code = "file-missing"   // name
	FileDenied      Code = "file-denied"    // name
	FileExists      Code = "file-exists"    // name
	FileChanged     Code = "file-changed"   // name
	FileFailed      Code = "file-failed"    // name, cause
	FileTooLarge    Code = "file-too-large" // name, MiB
	NotAFile        Code = "not-a-file"     // name
	TooManyFiles    Code = "too-many-files" // name, limit
	DiskFull        Code = "disk-full"      // name
	DownloadStopped Code = "download-stopped"
)

// NameHeld tells a newcomer of a name that cannot be had yet.
const NameHeld Code = "name-held" // name, a free one

// Why there is no path to a machine.
const (
	NotUp           Code = "not-up"
	Asleep          Code = "asleep"
	NoAddress       Code = "no-address"
	NoTunnel        Code = "no-tunnel"
	TunnelClosed    Code = "tunnel-closed"
	PeerOffline     Code = "peer-offline"
	NoPong          Code = "no-pong"            // addresses
	NoPongNorMember Code = "no-pong-nor-member" // addresses
	NoPongNorThere  Code = "no-pong-nor-there"  // addresses, member
	NoPongNorHome   Code = "no-pong-nor-home"   // addresses
	// To a stock WireGuard client.
	ClientSilent        Code = "client-silent"         // gateway
	ClientGatewaySilent Code = "client-gateway-silent" // gateway
)

// Said is a sentence by its code; the zero value is none.
type Said struct {
	Code Code
	Args []string
}

// Wire gives s the form in which it crosses the API; nil for none.
func (s Said) Wire() *warrenv1.Said {
	if s.Code == "" {
		return nil
	}
	out := &warrenv1.Said{Code: string(s.Code)}
	for _, a := range s.Args {
		out.Args = append(out.Args, valid(a))
	}
	return out
}

// Says returns a copy of e whose message and hint a page says in its own
// language, by code.
func (e *Error) Says(code Code, args ...string) *Error {
	c := *e
	c.Said = Said{code, args}
	return &c
}
