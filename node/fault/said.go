package fault

import warrenv1 "warren/api/warren/v1"

// Code identifies a message that the web console translates into the user's language. Codes are
// only ever added, and keep their meaning. A code's trailing comment lists its arguments, separated
// by commas; a test of the console parses these comments.
type Code string

// Reasons why a session cannot be opened, or has ended. "Not met" means that the policy does not
// let two machines connect. A verb is a kind of session, such as "shell", and a grant is a rule of
// the policy. Offer and answer are the two messages that open a session.
const (
	NoMesh            Code = "no-mesh"
	Waiting           Code = "waiting" // the six words to compare
	Starting          Code = "starting"
	NoDevice          Code = "no-device"        // requested name
	ManyDevices       Code = "many-devices"     // requested name, number of matches
	StockClient       Code = "stock-client"     // name
	DeviceRevoked     Code = "device-revoked"   // name
	DeviceOffline     Code = "device-offline"   // name, the cause's code and arguments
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

	ChangedMeanwhile Code = "changed-meanwhile"
	RemovedMeanwhile Code = "removed-meanwhile"
	ExistsAlready    Code = "exists-already" // name

	NoGrant         Code = "no-grant"
	NoGrantVerb     Code = "no-grant-verb"    // verb
	NoGrantUser     Code = "no-grant-user"    // verb, user
	HoldsKeys       Code = "holds-keys"       // verb
	NotOffered      Code = "not-offered"      // verb
	NoUser          Code = "no-user"          // user
	RestrictedShell Code = "restricted-shell" // user
	NoLogin         Code = "no-login"         // user
	NotLoggedIn     Code = "not-logged-in"    // requested user, logged-in user
	OwnUserOnly     Code = "own-user-only"    // available user, requested user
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
	TooManyOpen     Code = "too-many-open" // number that are open
	TooManyRequests Code = "too-many-requests"
)

// Reasons why a device does not forward a port.
const (
	PortClosed     Code = "port-closed"      // name, address
	PortNotGranted Code = "port-not-granted" // name, address
)

// Notes about a machine that is waiting for approval.
const (
	MakesAdmin   Code = "makes-admin"
	LeftToAdmins Code = "left-to-admins"
	NameTaken    Code = "name-taken" // when sent to a joining machine: name, a free name

	NamedByGrant    Code = "named-by-grant"   // the machine's name, the technicians who would reach its keys
	RevokedNamesake Code = "revoked-namesake" // the revoked technician's name, the name that the new one gets
)

// Invalid input.
const (
	BadName Code = "bad-name" // name
	BadTag  Code = "bad-tag"  // tag
)

// Errors of the console's file panel.
const (
	FileMissing     Code = "file-missing"   // name
	FileDenied      Code = "file-denied"    // name
	FileExists      Code = "file-exists"    // name, and for a link what it points to
	FileChanged     Code = "file-changed"   // name
	FileFailed      Code = "file-failed"    // name, cause
	FileTooLarge    Code = "file-too-large" // name, MiB
	NotAFile        Code = "not-a-file"     // name
	TooManyFiles    Code = "too-many-files" // name, limit
	DiskFull        Code = "disk-full"      // name
	DownloadStopped Code = "download-stopped"
)

// Reasons why the register refuses a row.
const (
	RowNameless     Code = "row-nameless"
	ValueImpossible Code = "value-impossible" // the value
	DatesReversed   Code = "dates-reversed"   // the beginning, the end
	DuePassed       Code = "due-passed"       // the date
	LoanOut         Code = "loan-out"         // the row, the loan
)

// NamedByHidden refuses a manager's rename of a machine.
const NamedByHidden Code = "named-by-hidden" // name

// ParametersRefused says why a script does not take a job's parameters.
const ParametersRefused Code = "parameters-refused" // the cause in English

// Reasons why the size of a backup is not accepted.
const (
	NotShrunk     Code = "not-shrunk"
	NewerBackup   Code = "newer-backup"
	NoBackup      Code = "no-backup"
	NoBackupGrant Code = "no-backup-grant" // verb, the machine's name, user
	StoreOutdated Code = "store-outdated"  // its machine's name
	StoreSilent   Code = "store-silent"
)

// NameHeld tells a joining machine that the name it asked for is still reserved.
const NameHeld Code = "name-held" // name, a free name

// Reasons why there is no network path to a machine. NoPong means that it answered no ping. Its
// variants add why no relay helped: there is none (NorMember), the machine did not answer at its
// relay (NorThere), or it is connected to none (NorHome).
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
	// These apply to a stock WireGuard client.
	ClientSilent        Code = "client-silent"         // gateway
	ClientGatewaySilent Code = "client-gateway-silent" // gateway
)

// Said is a translatable message: a code and its arguments. The zero value means no message.
type Said struct {
	Code Code
	Args []string
}

// Wire returns s in the form in which it crosses the API, or nil if s has no code.
func (s Said) Wire() *warrenv1.Said {
	if s.Code == "" {
		return nil
	}

	out := &warrenv1.Said{Code: string(s.Code)}
	for _, a := range s.Args {
		out.Args = append(out.Args, validUTF8(a))
	}
	return out
}

// Says returns a copy of e with a code, by which the console shows the message and hint in the
// user's language.
func (e *Error) Says(code Code, args ...string) *Error {
	c := *e
	c.Said = Said{code, args}
	return &c
}
