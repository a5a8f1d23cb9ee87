package problem

// Code identifies a kind of problem for programs, and selects the message that the web console
// shows in the user's language. A code keeps its meaning, and is never used again. A code's
// trailing comment lists its Problem.Args, separated by commas; a test of the console parses these
// comments.
type Code string

// Problems with the controllers, as this machine sees them.
const (
	NoController     Code = "no-controller" // number of controllers
	NoControllerLeft Code = "no-controller-left"
	NoLeader         Code = "no-leader"       // number that respond, number of controllers
	ControllerDown   Code = "controller-down" // name
	OneController    Code = "one-controller"
	OneVoter         Code = "one-voter"
	TwoVoters        Code = "two-voters"
	NearLimit        Code = "near-limit"       // Limit.Word, percent, Limit.Whose
	ControllersFull  Code = "controllers-full" // percent
	FewOpenFiles     Code = "few-open-files"   // the limit, the number needed
)

// Problems with the backups of the controllers.
const (
	NoControllerBackup    Code = "no-controller-backup"    // why in English
	OldControllerBackup   Code = "old-controller-backup"   // day, why in English
	NewerControllerBackup Code = "newer-controller-backup" // holder, file
)

// Problems with other machines.
const (
	DeviceOffline  Code = "device-offline"  // name
	DeviceNeverUp  Code = "device-never-up" // name
	DevicesOffline Code = "devices-offline" // how many, some names
	DevicesUnknown Code = "devices-unknown" // how many
	Alone          Code = "alone"           // how many machines there are
	SameKey        Code = "same-key"        // name, the machine whose key it announces
	Copied         Code = "copied"          // name, where one runs, where the other runs
	LogDiffers     Code = "log-differs"     // name, entries
	LogWentBack    Code = "log-went-back"   // name, entries now, entries before
	LeftBehind     Code = "left-behind"     // name, time, then whichever remain of person, machine and grant
	// Machines of an older version.
	OlderMembers    Code = "older-members"    // names, the release that they need first
	LockedOut       Code = "locked-out"       // names
	UnprotectedKeys Code = "unprotected-keys" // names
)

// Problems with this machine.
const (
	CannotJoin         Code = "cannot-join"
	WaitsForApproval   Code = "waits-for-approval"
	Revoked            Code = "revoked"
	TechnicianRevoked  Code = "technician-revoked" // name
	MembersExpiring    Code = "members-expiring"   // names, the first day
	MembersExpired     Code = "members-expired"    // names, one of them
	RecordTooEarly     Code = "record-too-early"   // day it begins
	ClockBehind        Code = "clock-behind"       // time of the newest entry
	RecordEnds         Code = "record-ends"        // day it ends, day the mesh drops the machine
	RecordEnded        Code = "record-ended"       // day it ended
	AccessEnds         Code = "access-ends"        // time
	Removed            Code = "removed"
	Unconfirmed        Code = "unconfirmed"
	AccessEnded        Code = "access-ended" // time
	ClientsPort        Code = "clients-port" // why
	NoConsole          Code = "no-console"
	DiskFull           Code = "disk-full" // why it takes no changes
	DiskStopsLog       Code = "disk-stops-log"
	ControllerIdle     Code = "controller-idle"
	Overloaded         Code = "overloaded"
	TunnelInUserspace  Code = "tunnel-in-userspace" // why
	TunnelBroken       Code = "tunnel-broken"       // why
	RangeOfTailscale   Code = "range-of-tailscale"  // the mesh's IPv4 range
	NamesUnresolved    Code = "names-unresolved"    // why
	PartFailed         Code = "part-failed"         // part, why
	ProgramMissing     Code = "program-missing"     // program, why, this machine's name
	MonitoringImpaired Code = "monitoring-impaired" // what is wrong
	ReadingsUnsaved    Code = "readings-unsaved"
	RecoveryKey        Code = "recovery-key"     // file
	SecretsUnsealed    Code = "secrets-unsealed" // their names
)

// Problems with this machine's public name.
const (
	NoCertificate         Code = "no-certificate"          // name, why
	CertificateNotRenewed Code = "certificate-not-renewed" // name, why
)

// Problems with routes and forwarding on this machine.
const (
	NoNftables        Code = "no-nftables"
	ForwardingFailed  Code = "forwarding-failed"  // why
	ForwardingBlocked Code = "forwarding-blocked" // firewalls, the command that opens them
	RouteHidden       Code = "route-hidden"       // virtual prefixes
	ExitUnusable      Code = "exit-unusable"      // exit, why
)

// Problems with the mesh's replicated state.
const (
	NoPolicy          Code = "no-policy" // revision
	HistoryDiffers    Code = "history-differs"
	ChangesDiffer     Code = "changes-differ"
	NoAdmin           Code = "no-admin"
	AdminOnController Code = "admin-on-controller" // name, controller
	OneAdmin          Code = "one-admin"           // name
	AdminRecovered    Code = "admin-recovered"     // name, day
	TechnicianKeyLost Code = "technician-key-lost" // name
	ChangesUnvouched  Code = "changes-unvouched"   // name of their signer
	SecretsUnreadable Code = "secrets-unreadable"  // the command that applies them
	SecretsExposed    Code = "secrets-exposed"     // former controllers, the command that applies them
	RegisterCopy      Code = "register-copy"       // the reason, in English
	LongWindow        Code = "long-window"         // what is muted, the author, the last day or nothing if it recurs, the ID
	TokenEnds         Code = "token-ends"          // its name, time
)

// Problems with a controller that was restored or rolled back.
const (
	CatchingUp        Code = "catching-up"
	AwaitingMembers   Code = "awaiting-members"   // their names, how many of them have to answer
	CatchUpBlocked    Code = "catch-up-blocked"   // why, what to do; both in English
	HistoryRefused    Code = "history-refused"    // member, why in English
	RolledBack        Code = "rolled-back"        // the member that held more
	ControllersFenced Code = "controllers-fenced" // their names, the first one
	RevocationsKept   Code = "revocations-kept"   // who was revoked, who remembers it, the first of the revoked
	RowsKept          Code = "rows-kept"
	SecretsKept       Code = "secrets-kept"
	InviteKept        Code = "invite-kept"         // its ID, who remembers its revocation
	RecoveryKeyKept   Code = "recovery-key-kept"   // who remembers its replacement
	PolicyKept        Code = "policy-kept"         // who keeps it
	StrangerAtAddress Code = "stranger-at-address" // address, why
	NotRecorded       Code = "not-recorded"        // controller
)

// AfterRollback begins the hint for a problem that either a rolled-back or a dishonest controller
// can cause.
const AfterRollback = "if the controller was rolled back, warren down, warren controllers recover and warren up there; otherwise "

// Problems with sites, reported on a gateway and on the members that use it.
const (
	LANNoCarrier      Code = "lan-no-carrier"      // prefixes
	LANNoRoute        Code = "lan-no-route"        // prefixes
	LANNoAnswer       Code = "lan-no-answer"       // prefixes
	LANLoopback       Code = "lan-loopback"        // prefixes
	SiteUnreachable   Code = "site-unreachable"    // site, prefix or exit
	GatewayFailedOver Code = "gateway-failed-over" // site, the gateway in use, the first one
)

// Problems with the delivery of alerts and reports.
const (
	ReceiverFailing Code = "receiver-failing" // name, why in English, the codes of the only customers that it is for
	ReportUnsent    Code = "report-unsent"    // schedule, why in English
	AlertsUnrouted  Code = "alerts-unrouted"  // the codes of the customers or nothing for all
	OwnUnrouted     Code = "own-unrouted"
	NotifyImpaired  Code = "notify-impaired"  // what is wrong in English
	DeliveryUnknown Code = "delivery-unknown" // why in English
)

// Problems with the audit log.
const (
	AuditContradicted Code = "audit-contradicted" // controller
	AuditRefuted      Code = "audit-refuted"      // controller
	AuditUnsettled    Code = "audit-unsettled"    // controller
	AuditDropped      Code = "audit-dropped"      // how many notes
	AuditGap          Code = "audit-gap"          // day
	AuditResumed      Code = "audit-resumed"      // controller, day
)

// AppointAdmin is the hint for a mesh in which no admin's key is left.
const AppointAdmin = "warren technicians recover NAME --recovery-key FILE"

// RenewHint returns the hint for a machine whose membership has expired according to the local
// clock.
func RenewHint(machine string) string {
	return "check this machine's clock first; if it is right, renew the membership on an admin's machine: warren approve " + machine
}

// RecoveryKeyIn returns the problem of a machine that has the mesh's recovery key in a file.
func RecoveryKeyIn(file string) Problem {
	return Problem{
		Code: RecoveryKey, Severity: Warning, Target: Here, Args: []string{file},
		Summary: "the mesh's recovery key is still on this machine", Hint: "print it or write it down, then delete " + file,
	}
}

// ClockBehindHint is the hint for a machine whose clock is behind the newest entry of its trust
// log.
const ClockBehindHint = "set the machine's clock; if it is right, set that of the admin or controller that signed last, and then apply any change of the policy"
