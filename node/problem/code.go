package problem

// Code names a kind of problem for programs, and the sentence that a page says
// in its own language. The list only grows, and what each means stays; behind
// each stands what its Args are. A test of the pages reads it here.
type Code string

// Of the controllers, as seen from here.
const (
	NoController     Code = "no-controller" // how many there are
	NoControllerLeft Code = "no-controller-left"
	NoLeader         Code = "no-leader"       // how many answer, how many there are
	ControllerDown   Code = "controller-down" // name
	OneController    Code = "one-controller"
	OneVoter         Code = "one-voter"
	TwoVoters        Code = "two-voters"
	NearLimit        Code = "near-limit"       // the limit's word, percent, whose
	ControllersFull  Code = "controllers-full" // percent, the members to upgrade
	FewOpenFiles     Code = "few-open-files"   // the limit, what is needed
)

// Of other machines.
const (
	DeviceOffline  Code = "device-offline"  // name
	DeviceNeverUp  Code = "device-never-up" // name
	DevicesOffline Code = "devices-offline" // how many, some names
	DevicesUnknown Code = "devices-unknown" // how many
	Alone          Code = "alone"           // how many machines there are
	SameKey        Code = "same-key"        // name, whose key it states
	Copied         Code = "copied"          // name, where one runs, where the other runs
	LogDiffers     Code = "log-differs"     // name, entries
	LogWentBack    Code = "log-went-back"   // name, entries now, entries before
	LeftBehind     Code = "left-behind"     // who, time, then those that remain of person, machine and grant
	// Machines of an older version, which hold a feature back.
	OlderControllers Code = "older-controllers" // names
	OlderMembers     Code = "older-members"     // names
	OlderMonitoring  Code = "older-monitoring"  // names of controllers
	LockedOut        Code = "locked-out"        // names
	OlderJobs        Code = "older-jobs"        // names of controllers
)

// Of this machine.
const (
	CannotJoin         Code = "cannot-join"
	WaitsForApproval   Code = "waits-for-approval"
	Revoked            Code = "revoked"
	TechnicianRevoked  Code = "technician-revoked" // name
	MembersExpiring    Code = "members-expiring"   // names, the first day
	MembersExpired     Code = "members-expired"    // names, one of them
	RecordTooEarly     Code = "record-too-early"   // day it begins
	ClockBehind        Code = "clock-behind"       // time of the newest entry
	RecordEnds         Code = "record-ends"        // day it ends, day it leaves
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
	RecoveryKey        Code = "recovery-key" // file
)

// Of this machine's public name.
const (
	NoCertificate         Code = "no-certificate"          // name, why
	CertificateNotRenewed Code = "certificate-not-renewed" // name, why
)

// Of routes and forwarding on this machine.
const (
	NoNftables        Code = "no-nftables"
	ForwardingFailed  Code = "forwarding-failed"  // why
	ForwardingBlocked Code = "forwarding-blocked" // firewalls, the command that opens them
	RouteHidden       Code = "route-hidden"       // virtual prefixes
	ExitUnusable      Code = "exit-unusable"      // exit, why
)

// Of what all agree on.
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
)

// Of a controller that was restored or rolled back.
const (
	CatchingUp        Code = "catching-up"
	CatchUpBlocked    Code = "catch-up-blocked"    // why, what to do; both in English
	HistoryRefused    Code = "history-refused"     // member, why in English
	RolledBack        Code = "rolled-back"         // the member that held more
	ControllersFenced Code = "controllers-fenced"  // their names, the first one
	RevocationsKept   Code = "revocations-kept"    // who was revoked, who remembers it, the first of the revoked
	StrangerAtAddress Code = "stranger-at-address" // address, why
	NotRecorded       Code = "not-recorded"        // controller
)

// AfterRollback begins the hint of a problem that a rolled-back controller causes as well as a dishonest one.
const AfterRollback = "if the controller was rolled back, warren down, warren controllers recover and warren up there; otherwise "

// Of sites: on a gateway, and on the members that use it.
const (
	LANNoCarrier      Code = "lan-no-carrier"      // prefixes
	LANNoRoute        Code = "lan-no-route"        // prefixes
	LANNoAnswer       Code = "lan-no-answer"       // prefixes
	LANLoopback       Code = "lan-loopback"        // prefixes
	SiteUnreachable   Code = "site-unreachable"    // site, prefix or exit
	GatewayFailedOver Code = "gateway-failed-over" // site, the gateway in use, the first one
)

// Of the audit log.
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

// RenewHint is the hint for a machine whose membership has expired by the reader's clock.
func RenewHint(machine string) string {
	return "check this machine's clock first; if it is right, renew the membership on an admin's machine: warren approve " + machine
}

// ClockBehindHint is the hint for a machine whose clock is before its trust log.
const ClockBehindHint = "set the machine's clock; if it is right, set that of the admin or controller that signed last, and then apply any change of the policy"
