package document

import (
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Kind holds the rules for one kind of document. A document is something that a technician signs
// and the controllers store, such as the alert rules, a script or a job. All controllers have to
// refuse the same documents, so a new kind or a changed limit needs a new format: the mesh-wide
// version number of the Raft commands.
type Kind struct {
	// MaxBody is in bytes.
	MaxBody int
	// History is how many versions are kept, the newest included.
	History int
	// Named kinds have many documents; the others have one, without a name.
	Named bool
	// Admin kinds are written by admins. The others are written by any technician,
	// and replaced only by their author or an admin.
	Admin bool
	// Delegable kinds are Admin kinds that a manager, a technician in charge of one customer, may
	// write too, for that customer.
	Delegable bool
	// Observers marks the only kinds that a service account may write. So may a person who only monitors.
	Observers bool
	// Sealed kinds hold secrets, which are encrypted so that only controllers can read them.
	Sealed bool
	// Since is the first format of commands with the kind. It is 0 for the kinds that are as old as
	// documents.
	Since uint32
	// Job kinds are kept in a Set of their own. They cannot be deleted, and a name belongs to its
	// author until the document is dropped.
	Job bool
	// Of is the kind of the parent document, of the same name, to which this kind is attached. Only
	// the parent's author or an admin writes the attachment of a job, and both are dropped together.
	Of string
	// InRoster kinds are passed to the features on a controller with each roster, their view of the
	// mesh. Only people read the other kinds.
	InRoster bool
	// Readers says which technicians may read the kind.
	Readers Readers

	quota quota
}

// Readers are the technicians to whom controllers show a kind of document.
type Readers int

const (
	// Everybody is every technician.
	Everybody Readers = iota
	// Admins restricts a kind to admins, since it names customers and their addresses. A manager
	// may also read the versions of Delegable kinds that belong to their customer.
	Admins
	// OfCustomer restricts a version to the technicians who may see its customer.
	OfCustomer
)

// quota limits the total size and number of documents, with their history. Named kinds with equal
// quotas share one.
type quota struct {
	perAuthor int // bytes for one technician
	bytes     int // bytes for all technicians together
	documents int // 0 for no limit
}

// The kinds that hold a job.
const (
	Job         = "job"
	JobApproval = "job-approval"
	// When a JobCancellation expires, its job is dropped with it, unless the job has a later
	// version.
	JobCancellation = "job-cancellation"
)

// The kinds for monitoring without an agent: a Source says what to poll, and a Profile is an SNMP
// profile.
const (
	Source  = "source"
	Profile = "profile"
)

// The kinds that need the format with customers.
const (
	// Customer is a customer's name and what was agreed with them, under their code.
	Customer = "customer"
	// Provider is the name and the logo on reports.
	Provider = "provider"
	// Thresholds adjusts the alert rules for everything, a customer, a site or a machine.
	Thresholds = "thresholds"
	// ReceiverSecret is one password or token of a receiver of alerts, or a former receivers file
	// that was sealed whole.
	ReceiverSecret = "receiver-secret"
	// KeyProtection says whether the key of the technician of that name has a passphrase.
	KeyProtection = "key-protection"
)

// The kinds for backups and emergencies.
const (
	// BackupPlan says which machines are backed up, and BackupStore where to.
	BackupPlan  = "backup-plan"
	BackupStore = "backup-store"
	// BackupProgram has the hashes of the restic binaries that machines run.
	BackupProgram = "backup-program"
	// Secret is a password. Its body is sealed to people, so controllers cannot read it.
	Secret = "secret"
	// Crisis holds back roll-outs until it expires, for one customer or for all.
	Crisis = "crisis"
	// Drill records that a backup of the controllers was opened.
	Drill = "drill"
)

// The kinds for security monitoring.
const (
	// SearchAlert makes the saved search of the same name raise alerts.
	SearchAlert = "search-alert"
	// Feeds says whether and where controllers fetch security advisories.
	Feeds = "feeds"
	// Acceptance accepts the risk of one vulnerability on some machines of one customer, until it expires.
	Acceptance = "acceptance"
)

// Packages is the kind with the hashes of the warren packages that controllers offer to new
// machines.
const Packages = "packages"

// EveryCustomer stands for the customer of a document that every technician may read.
const EveryCustomer = "*"

const (
	// MaxJobs limits the number of stored jobs, and MaxJobBytes their size. One technician may use
	// at most half of MaxJobBytes.
	MaxJobs     = 20_000
	MaxJobBytes = 64 << 20
	// JobsAtOnce is one technician's burst limit for jobs, in place of ChangesAtOnce.
	JobsAtOnce = 10_000
	// JobRetention is how long a job is kept after it has expired or was cancelled.
	JobRetention = 30 * 24 * time.Hour
	// MaxScriptBytes bounds scripts as MaxJobBytes does jobs.
	MaxScriptBytes = 32 << 20
	// MaxSources bounds the sources, and MaxProfiles the SNMP profiles.
	MaxSources, MaxProfiles = 10_000, 100
	// MaxSearchAlerts bounds the saved searches that raise alerts, and MaxAcceptances the accepted risks.
	MaxSearchAlerts, MaxAcceptances = 2000, 5000
	// MaxCustomers bounds the customers, former ones included.
	MaxCustomers = 2000

	// The formats that introduced each group of kinds.
	jobsSince        = 7
	sourcesSince     = 8
	customersSince   = 9
	emergenciesSince = 10
	providersSince   = 13
	securitySince    = 17
	automationSince  = 18
)

// KindOf returns the rules for a kind, and whether the kind is known.
func KindOf(kind string) (Kind, bool) {
	settings := quota{perAuthor: MaxPerAuthor, bytes: MaxNamed}
	switch kind {
	case "rules":
		return Kind{MaxBody: 256 << 10, History: 10, Admin: true, InRoster: true}, true
	case "receivers":
		return Kind{MaxBody: 256 << 10, History: 10, Admin: true, Sealed: true, InRoster: true, Readers: Admins}, true
	case "storage":
		return Kind{MaxBody: 64 << 10, History: 10, Admin: true, Sealed: true, InRoster: true, Readers: Admins}, true
	case "report":
		return Kind{MaxBody: 16 << 10, History: 3, Named: true, Admin: true, Readers: Admins, InRoster: true, quota: settings}, true
	case "search":
		return Kind{MaxBody: 8 << 10, History: 3, Named: true, InRoster: true, quota: settings}, true
	case "silence":
		return Kind{MaxBody: 128 << 10, History: 1, Named: true, Observers: true, InRoster: true, quota: settings}, true
	case "script":
		return Kind{MaxBody: 320 << 10, History: 20, Named: true, Since: jobsSince, quota: quota{MaxScriptBytes / 2, MaxScriptBytes, 0}}, true
	case Source:
		return Kind{MaxBody: 32 << 10, History: 1, Named: true, Admin: true, Delegable: true, Readers: Admins, Since: sourcesSince, quota: quota{32 << 20, 32 << 20, MaxSources}}, true
	case Profile:
		return Kind{MaxBody: 32 << 10, History: 1, Named: true, Admin: true, Since: sourcesSince, quota: quota{4 << 20, 4 << 20, MaxProfiles}}, true
	case Customer:
		return Kind{MaxBody: 4 << 10, History: 3, Named: true, Admin: true, Readers: OfCustomer, InRoster: true, Since: customersSince, quota: quota{8 << 20, 8 << 20, MaxCustomers}}, true
	case Provider:
		return Kind{MaxBody: 256 << 10, History: 1, Admin: true, InRoster: true, Since: customersSince}, true
	case Thresholds:
		return Kind{MaxBody: 256 << 10, History: 10, Admin: true, Readers: Admins, InRoster: true, Since: customersSince}, true
	case CustomerThresholds, CustomerReceivers:
		return Kind{
			MaxBody: 32 << 10, History: 1, Named: true, Admin: true, Delegable: true, Readers: Admins, InRoster: true, Since: managersSince,
			quota: quota{32 << 20, 32 << 20, 2 * MaxCustomers},
		}, true
	case ReceiverSecret:
		return Kind{MaxBody: 256 << 10, History: 1, Named: true, Admin: true, Sealed: true, Readers: Admins, InRoster: true, Since: customersSince, quota: quota{6 << 20, 6 << 20, 5000}}, true
	case KeyProtection:
		return Kind{MaxBody: 64, History: 1, Named: true, Observers: true, Readers: Admins, Since: customersSince, quota: quota{4 << 10, 2 << 20, 0}}, true
	case BackupPlan, BackupStore:
		return Kind{MaxBody: 64 << 10, History: 1, Named: true, Admin: true, Readers: Admins, Since: emergenciesSince, quota: quota{12 << 20, 12 << 20, 3000}}, true
	case BackupProgram:
		return Kind{MaxBody: 4 << 10, History: 1, Admin: true, Readers: Admins, Since: emergenciesSince}, true
	case Secret:
		return Kind{MaxBody: 64 << 10, History: 3, Named: true, Readers: OfCustomer, Since: emergenciesSince, quota: quota{8 << 20, 16 << 20, 10_000}}, true
	case Drill:
		return Kind{MaxBody: 4 << 10, History: 20, Admin: true, Since: emergenciesSince}, true
	case Crisis:
		return Kind{MaxBody: 16 << 10, History: 3, Named: true, Admin: true, Readers: OfCustomer, InRoster: true, Since: emergenciesSince, quota: quota{2 << 20, 2 << 20, MaxCustomers + 1}}, true
	case Packages:
		return Kind{MaxBody: 4 << 10, History: 1, Admin: true, Since: providersSince}, true
	case SearchAlert:
		return Kind{
			MaxBody: 8 << 10, History: 1, Named: true, Admin: true, Delegable: true, Readers: OfCustomer, InRoster: true, Since: securitySince,
			quota: quota{4 << 20, 4 << 20, MaxSearchAlerts},
		}, true
	case Feeds:
		return Kind{MaxBody: 4 << 10, History: 1, Admin: true, Readers: Admins, InRoster: true, Since: securitySince}, true
	case Acceptance:
		return Kind{
			MaxBody: 512 << 10, History: 1, Named: true, Admin: true, Delegable: true, Readers: Admins, InRoster: true, Since: securitySince,
			quota: quota{8 << 20, 8 << 20, MaxAcceptances},
		}, true
	case Request:
		return Kind{MaxBody: 768 << 10, History: 1, Named: true, Observers: true, Since: automationSince, quota: quota{4 << 20, 16 << 20, 0}}, true
	case RequestDecision:
		return Kind{MaxBody: 2 << 10, History: 1, Named: true, Observers: true, Since: automationSince, Of: Request}, true
	case Job:
		return Kind{MaxBody: 960 << 10, History: 1, Named: true, Since: jobsSince, Job: true, quota: quota{MaxJobBytes / 2, MaxJobBytes, MaxJobs}}, true
	case JobApproval:
		return Kind{MaxBody: 128, History: 1, Named: true, Admin: true, Readers: Admins, Since: jobsSince, Job: true, Of: Job}, true
	case JobCancellation:
		return Kind{MaxBody: 256, History: 1, Named: true, Since: jobsSince, Job: true, Of: Job}, true
	default:
		return Kind{}, false
	}
}

// ClaimedKind returns the kind that doc's header states, without verifying anything. The result is
// zero for an unknown kind. Its Since is the format that this particular version needs.
func ClaimedKind(doc *warrenv1.SignedDocument) Kind {
	var h warrenv1.DocumentHeader
	if identity.Decode(doc.GetHeader(), identity.TypeDocument, &h) != nil {
		return Kind{}
	}

	kind, _ := KindOf(h.GetKind())
	if h.GetCustomer() != "" {
		kind.Since = max(kind.Since, customersSince)
	}
	return kind
}
