package fault

// This file has the codes for what the node refuses when the console asks for a change. An argument
// "cause in English" is shown apart from the sentence, as a detail.

// Reasons why the controllers did not carry out a request. InDoubt means that it may have arrived.
const (
	NoController        Code = "no-controller"
	NoLeader            Code = "no-leader"
	InDoubt             Code = "in-doubt"
	ControllerNotReady  Code = "controller-not-ready"
	ControllerDisk      Code = "controller-disk"
	ControllerWrong     Code = "controller-wrong"
	ControllersOutdated Code = "controllers-outdated"
	MembersOutdated     Code = "members-outdated"
	ThisOutdated        Code = "this-outdated"
	TooManyChanges      Code = "too-many-changes"
	NoRoom              Code = "no-room"
)

// Refusals that many requests share.
const (
	NoSuchName        Code = "no-such-name" // name
	Gone              Code = "gone"
	DoneAlready       Code = "done-already"
	ChangedSinceShown Code = "changed-since-shown"
	NameInUse         Code = "name-in-use" // name
	NameReserved      Code = "name-reserved"
	AmbiguousName     Code = "ambiguous-name" // name
	BelongsTo         Code = "belongs-to"     // owner
	OnlyWatches       Code = "only-watches"
	NotGranted        Code = "not-granted"
	OutsideMandate    Code = "outside-mandate" // cause in English
	ChooseCustomer    Code = "choose-customer"
	OtherCustomer     Code = "other-customer" // name
	NotManaged        Code = "not-managed"    // name
	MachineSilent     Code = "machine-silent" // name
	NothingToChange   Code = "nothing-to-change"
	ReasonMissing     Code = "reason-missing"
	ReasonTooLong     Code = "reason-too-long" // limit in bytes
	TextTooLong       Code = "text-too-long"   // limit in bytes
	TooMany           Code = "too-many"        // limit
	TimePassed        Code = "time-passed"
	TooFarAhead       Code = "too-far-ahead" // limit in days
	EndsBeforeStart   Code = "ends-before-start"
	NeverDue          Code = "never-due"
	BadTimeZone       Code = "bad-time-zone" // name
	NoDevicesNamed    Code = "no-devices-named"
	NoMatch           Code = "no-match"
	CopyOutdated      Code = "copy-outdated"
)

// Refusals about invites, technicians, controllers and the policy.
const (
	TooManyInvites   Code = "too-many-invites"
	InviteOver       Code = "invite-over"
	NotWaiting       Code = "not-waiting"
	InviteNeedsAdmin Code = "invite-needs-admin"
	OnlyForDevices   Code = "only-for-devices"
	NotForATime      Code = "not-for-a-time"
	WouldInherit     Code = "would-inherit"    // name
	BadService       Code = "bad-service"      // what was typed
	StillTechnician  Code = "still-technician" // name
	ServiceAccount   Code = "service-account"  // name
	LastAdmin        Code = "last-admin"
	NotAController   Code = "not-a-controller" // name
	LastVoter        Code = "last-voter"       // name
	NoMajority       Code = "no-majority"      // name, a controller that is down
	CannotReplace    Code = "cannot-replace"   // name
	PolicyUnreadable Code = "policy-unreadable"
	PolicyMistake    Code = "policy-mistake"    // cause in English
	CustomerLeftOut  Code = "customer-left-out" // code, names
	ShortPassphrase  Code = "short-passphrase"  // least number of characters
	NoPassphrase     Code = "no-passphrase"
	WrongRecoveryKey Code = "wrong-recovery-key"
	LinkUsed         Code = "link-used"
)

// Refusals about customers, devices and sites.
const (
	BadAnswerHours        Code = "bad-answer-hours" // limit
	ExpiryTooFar          Code = "expiry-too-far"
	RecordLapsed          Code = "record-lapsed"          // name
	WakeFailed            Code = "wake-failed"            // gateway, cause in English
	BadCustomerCode       Code = "bad-customer-code"      // longest length
	BeingOffboarded       Code = "being-offboarded"       // code
	OffboardingUnfinished Code = "offboarding-unfinished" // name
	OnlyALabel            Code = "only-a-label"           // code
	BadAvailability       Code = "bad-availability"
	CriticalSlower        Code = "critical-slower"
	MixedSite             Code = "mixed-site"        // site
	PollsForOther         Code = "polls-for-other"   // machine, source
	RenameBlocked         Code = "rename-blocked"    // names
	RenameIncomplete      Code = "rename-incomplete" // names
	NothingToUndo         Code = "nothing-to-undo"
	GatewayOfClient       Code = "gateway-of-client" // gateway, client
	TagBothWays           Code = "tag-both-ways"     // tag
	SiteOfOther           Code = "site-of-other"     // site, code
	SiteAlike             Code = "site-alike"        // the other site
	NoGateway             Code = "no-gateway"        // site
	NotAnExit             Code = "not-an-exit"       // name
	BadEndpoint           Code = "bad-endpoint"      // what was typed
	GatewayRefused        Code = "gateway-refused"   // name, cause in English
	BadPrefix             Code = "bad-prefix"        // what was typed
	HostBits              Code = "host-bits"         // prefix, its network
	RoutesOverlap         Code = "routes-overlap"    // cause in English
	NoVirtualPrefix       Code = "no-virtual-prefix" // prefix
	BadAddress            Code = "bad-address"       // what was typed
	BadMAC                Code = "bad-mac"           // what was typed
	MACUnknown            Code = "mac-unknown"       // host
)

// Refusals about sources.
const (
	NotPolledFor   Code = "not-polled-for" // poller
	NoPoller       Code = "no-poller"
	BadPoller      Code = "bad-poller"    // name
	PollerFailed   Code = "poller-failed" // name, cause in English
	BadTarget      Code = "bad-target"    // an example
	BadOption      Code = "bad-option"    // option
	SecretMissing  Code = "secret-missing"
	SecretBound    Code = "secret-bound"
	NothingToSweep Code = "nothing-to-sweep"
	RouteNotSwept  Code = "route-not-swept" // prefix
	NothingAnswers Code = "nothing-answers" // address
	KnownAlready   Code = "known-already"   // address, names
)

// Refusals about jobs, scripts and proposals.
const (
	BadJob             Code = "bad-job"            // cause in English
	NeedsSecondAdmin   Code = "needs-second-admin" // number of machines
	OwnRequest         Code = "own-request"
	JobRunning         Code = "job-running"
	JobTooLarge        Code = "job-too-large"
	JobNotKept         Code = "job-not-kept"
	JobNamesake        Code = "job-namesake" // name
	BothJobsInForce    Code = "both-jobs-in-force"
	CancelMissed       Code = "cancel-missed" // name
	RunsNoJobs         Code = "runs-no-jobs"  // name
	NoMachinesLeft     Code = "no-machines-left"
	OnlyWholeAgain     Code = "only-whole-again"
	CannotFollow       Code = "cannot-follow" // what was typed
	CrisisHolds        Code = "crisis-holds"
	ResizeStops        Code = "resize-stops"       // name, cause in English
	ScriptOfCustomer   Code = "script-of-customer" // code, machine
	StarterScript      Code = "starter-script"     // name
	ProposalDecided    Code = "proposal-decided"   // who decided
	ProposalExpired    Code = "proposal-expired"   // its author
	ProposalOutdated   Code = "proposal-outdated"  // name
	ApprovalIncomplete Code = "approval-incomplete"
	BadPackage         Code = "bad-package" // cause in English
)

// Refusals about alerts and tickets.
const (
	TicketDamaged     Code = "ticket-damaged"
	AlertOver         Code = "alert-over"
	ShortSilencesOnly Code = "short-silences-only"
	BadThreshold      Code = "bad-threshold"  // lowest, highest
	NotANumber        Code = "not-a-number"   // what was typed
	OnePlaceOnly      Code = "one-place-only" // what was typed
	SetByAdmin        Code = "set-by-admin"
	BadReceiver       Code = "bad-receiver"  // cause in English
	ScheduleUses      Code = "schedule-uses" // schedule, receiver
	AlertsNeedManager Code = "alerts-need-manager"
	BadMirror         Code = "bad-mirror"
	TextMissing       Code = "text-missing"
	BadMailAddress    Code = "bad-mail-address" // what was typed
	CannotWorkOn      Code = "cannot-work-on"   // name
)

// Refusals about the register and secrets.
const (
	BadValue           Code = "bad-value"       // what was typed
	RowHasValue        Code = "row-has-value"   // the other row
	LinksToItself      Code = "links-to-itself" // row
	RowOfDevice        Code = "row-of-device"   // row
	CannotUndo         Code = "cannot-undo"     // cause in English
	StoppedAfter       Code = "stopped-after"   // number of rows
	NotATable          Code = "not-a-table"
	TableProtected     Code = "table-protected"
	TableDamaged       Code = "table-damaged"
	TableEmpty         Code = "table-empty"
	TableTooLarge      Code = "table-too-large"
	UnclosedQuote      Code = "unclosed-quote"    // line
	ColumnsClash       Code = "columns-clash"     // one heading, the other
	NoAddressToTry     Code = "no-address-to-try" // row
	NotInStock         Code = "not-in-stock"      // row
	NoStock            Code = "no-stock"
	RequestWaits       Code = "request-waits"       // person
	NotForLost         Code = "not-for-lost"        // name
	CannotReadSecrets  Code = "cannot-read-secrets" // name
	TooFewReaders      Code = "too-few-readers"     // people needed, readers
	ReadersGone        Code = "readers-gone"
	NeedsNewPassword   Code = "needs-new-password"
	NotAReader         Code = "not-a-reader" // readers
	SecretDamaged      Code = "secret-damaged"
	BadShare           Code = "bad-share"            // cause in English
	TooFewShares       Code = "too-few-shares"       // needed, given
	RecoveryKeyExposed Code = "recovery-key-exposed" // controller
)

// Refusals about backups.
const (
	NoStoredBackup   Code = "no-stored-backup"
	BackupNotForKey  Code = "backup-not-for-key"
	PlanNotReceived  Code = "plan-not-received" // name
	NotAbsolute      Code = "not-absolute"      // path
	NothingToBackUp  Code = "nothing-to-back-up"
	StoreInUse       Code = "store-in-use"   // plan, store
	PlaceInUse       Code = "place-in-use"   // the other store
	StoreOfOther     Code = "store-of-other" // store, machine
	StoreUnusable    Code = "store-unusable" // cause in English
	StoreFull        Code = "store-full"     // store
	StoreBusy        Code = "store-busy"
	BackupsDamaged   Code = "backups-damaged" // cause in English
	NotInBackup      Code = "not-in-backup"   // path
	RestoreElsewhere Code = "restore-elsewhere"
	NoRestic         Code = "no-restic"
)

// Refusals about sessions and recordings.
const (
	IngressSilent     Code = "ingress-silent"   // name
	BadDestination    Code = "bad-destination"  // what was typed
	CannotTakeOver    Code = "cannot-take-over" // name, user
	HostKeyChanged    Code = "host-key-changed" // host, the old fingerprint, the new one
	LoginRefused      Code = "login-refused"    // host, user
	NoPasswords       Code = "no-passwords"     // host
	NoSSH             Code = "no-ssh"           // host
	NotPublished      Code = "not-published"
	NoGuestDetails    Code = "no-guest-details"
	RecordingAltered  Code = "recording-altered"   // controller
	RecordingNotSaved Code = "recording-not-saved" // cause in English
	NoPictureShown    Code = "no-picture-shown"
)
