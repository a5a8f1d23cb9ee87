package document

import (
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Kind is the rules for one kind of document. Controllers have to refuse alike:
// a new kind or another bound takes a new format of commands.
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
	// Delegable kinds are Admin kinds that a manager may write too, for their customer.
	Delegable bool
	// Sealed kinds hold secrets.
	Sealed bool
	// Since is the first format of commands with the kind, where that came after
	// documents did.
	Since uint32
	// Job kinds are kept in a Set of their own. They cannot be deleted, and a name
	// stays its author's until it is forgotten.
	Job bool
	// Of is the kind of the document, of the same name, to which this one is
	// attached. That one's author or an admin writes it, and they are forgotten
	// together.
	Of string
	// InRoster kinds are given to the features on a controller with each roster. The
	// others are read by people alone.
	InRoster bool
	// Readers is who may read the kind.
	Readers Readers

	quota quota
}

// Readers are the technicians to whom controllers show a kind of document.
type Readers int

const (
	// Everybody is every technician.
	Everybody Readers = iota
	// Admins alone read what names customers and their addresses. A manager reads the versions
	// of Delegable kinds that belong to their customer.
	Admins
	// OfCustomer is for those who may see the customer that a version belongs to.
	OfCustomer
)

// quota bounds the named kinds that share it, with their history. Sizes are in bytes.
type quota struct{ perAuthor, bytes, documents int }

// The kinds that hold a job.
const (
	Job         = "job"
	JobApproval = "job-approval"
	// JobCancellation takes its job with it when it expires, unless that has a
	// later version.
	JobCancellation = "job-cancellation"
)

// The kinds that pollers work from.
const (
	Source  = "source"
	Profile = "profile"
)

// The kinds that came with customers.
const (
	// Customer is a customer's name and what was agreed with them, under their code.
	Customer = "customer"
	// Provider is the name and the logo on reports.
	Provider = "provider"
	// Thresholds adjusts the rules in force for everything, a customer, a site or a machine.
	Thresholds = "thresholds"
	// ReceiverSecret is one password or token of a receiver, or a former receivers file that was
	// sealed whole.
	ReceiverSecret = "receiver-secret"
	// KeyProtection says whether the key of the technician of that name has a passphrase.
	KeyProtection = "key-protection"
)

// The kinds that prepare for bad days.
const (
	// BackupPlan says which machines are backed up, and BackupStore where to.
	BackupPlan  = "backup-plan"
	BackupStore = "backup-store"
	// BackupProgram has the hashes of the restic that machines run.
	BackupProgram = "backup-program"
	// Secret is a password. Its body is sealed to people, so controllers cannot read it.
	Secret = "secret"
	// Crisis holds back roll-outs until it expires, for one customer or for all.
	Crisis = "crisis"
	// Drill records that a backup of the controllers was opened.
	Drill = "drill"
)

// Packages has the hashes of the packages of warren that controllers offer to new machines.
const Packages = "packages"

// EveryCustomer stands for the customer of a document that every technician may read.
const EveryCustomer = "*"

const (
	// MaxJobs bounds the jobs that are kept, and MaxJobBytes their size. Half of
	// that is one technician's at most.
	MaxJobs     = 20_000
	MaxJobBytes = 64 << 20
	// JobsAtOnce is ChangesAtOnce for jobs.
	JobsAtOnce = 10_000
	// JobRetention is how long a job is kept after it has expired or was cancelled.
	JobRetention = 30 * 24 * time.Hour
	// MaxScriptBytes bounds scripts as MaxJobBytes does jobs.
	MaxScriptBytes = 32 << 20
	// MaxSources bounds the sources, and MaxProfiles the SNMP profiles.
	MaxSources, MaxProfiles = 10_000, 100
	// MaxCustomers bounds the customers, former ones included.
	MaxCustomers = 2000

	jobsSince      = 7
	sourcesSince   = 8
	customersSince = 9
	badDaysSince   = 10
	providersSince = 13
)

// KindOf looks a kind up.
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
		return Kind{MaxBody: 128 << 10, History: 1, Named: true, InRoster: true, quota: settings}, true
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
		return Kind{MaxBody: 64, History: 1, Named: true, Readers: Admins, Since: customersSince, quota: quota{4 << 10, 2 << 20, 0}}, true
	case BackupPlan, BackupStore:
		return Kind{MaxBody: 64 << 10, History: 1, Named: true, Admin: true, Readers: Admins, Since: badDaysSince, quota: quota{12 << 20, 12 << 20, 3000}}, true
	case BackupProgram:
		return Kind{MaxBody: 4 << 10, History: 1, Admin: true, Readers: Admins, Since: badDaysSince}, true
	case Secret:
		return Kind{MaxBody: 64 << 10, History: 3, Named: true, Readers: OfCustomer, Since: badDaysSince, quota: quota{8 << 20, 16 << 20, 10_000}}, true
	case Drill:
		return Kind{MaxBody: 4 << 10, History: 20, Admin: true, Since: badDaysSince}, true
	case Crisis:
		return Kind{MaxBody: 16 << 10, History: 3, Named: true, Admin: true, Readers: OfCustomer, InRoster: true, Since: badDaysSince, quota: quota{2 << 20, 2 << 20, MaxCustomers + 1}}, true
	case Packages:
		return Kind{MaxBody: 4 << 10, History: 1, Admin: true, Since: providersSince}, true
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

// ClaimedKind is the kind that doc says it is of; nothing is verified. It is zero
// where there is no such kind. Its Since is the format that this very version needs.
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
