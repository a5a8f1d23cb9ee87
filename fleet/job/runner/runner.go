package runner

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/mesh/identity"
)

// DefaultPerHour is the default limit of new jobs that a machine accepts in an hour.
const DefaultPerHour = 30

// Config is what a Runner needs. Its functions are called from any goroutine.
type Config struct {
	// Dir is a folder for this Runner alone. It is created when needed.
	Dir string
	Key identity.NodeKey
	// Name returns this machine's name in the mesh.
	Name func() string
	// Plan returns the current membership and policy. Call Recheck when they may have changed.
	Plan func() job.Plan
	// Caller returns the node that a request comes from.
	Caller       func(context.Context) (identity.NodeID, bool)
	IsController func(identity.NodeID) bool
	// User looks up an OS user. Its errors, and the errors of Plan's Authorise, are shown to the
	// technician, and may be a *Refusal.
	User func(name string) (User, error)
	// Admit applies the machine's own rules for logins before each run, and may take a while. Its
	// error may be a *Refusal. Admit may be nil.
	Admit func(ctx context.Context, user string, author ed25519.PublicKey) error
	// Permit lets the machine refuse work that the policy allows. It may be nil.
	Permit func(*jobv1.Work) error
	// Confine moves a process into the named control group, with a limit of tasks, if the system
	// supports that. It may be nil.
	Confine func(pid int, name, description string, tasks int) error
	// Files calls a function with the view of the file system that jobs' programs have, which on
	// Linux can differ from the node's. It may be nil.
	Files func(func() error) error
	// Helper is the command that makes this binary call RunHelper: its path, its name and further
	// arguments. Actions returns the same actions that RunHelper gets there.
	Helper  []string
	Actions func() []job.Action
	// Act performs an action on a device without an agent, and returns a description of what it
	// did. It is required if Plan has AuthoriseOn. A *Refusal means that nothing was sent.
	Act func(ctx context.Context, author ed25519.PublicKey, device, action string) (string, error)
	// Carry calls use with a stream to the poller program, the process that executes runs on
	// sensors and virtual machines. The stream breaks when ctx ends. It is required whenever Act
	// is.
	Carry func(ctx context.Context, use func(job.Program) error) error
	// Outbox queues results for the controllers.
	Outbox fleet.Outbox
	// Reachable reports whether another member can connect to this machine now. It asks the members
	// in ask, among others. It is required for jobs with an undo script.
	Reachable func(ctx context.Context, ask ...identity.NodeID) bool
	// FirewallOpen reports whether the host's firewall lets connections with such a member pass.
	// The node itself is reachable even if it does not. nil stands for a host without a firewall.
	FirewallOpen FirewallCheck
	// FirewallLetsOut is FirewallOpen for outgoing connections alone.
	FirewallLetsOut FirewallCheck
	// OrdersReboot reports whether an action with this checkpoint is rebooting the machine.
	// AnnounceReboot is then called, and withdraw if the run ends first. Both may be nil together.
	OrdersReboot   func(checkpoint []byte) bool
	AnnounceReboot func() (withdraw func())
	// Note adds an entry to the audit log. It must not block.
	Note func(Note)
	// PerHour limits newly accepted jobs and versions; 0 is DefaultPerHour.
	PerHour int
	// Log may be nil.
	Log *slog.Logger
}

// FirewallCheck tries the host's firewall with a controller, or with one of the members in ask.
type FirewallCheck func(ctx context.Context, ask ...identity.NodeID) bool

// User is an OS user that jobs can run as.
type User struct {
	// UID owns the files of the user's scripts on Linux.
	UID int
	// Environment is the user's login environment, as NAME=value.
	Environment []string
	// Start runs a program as the leader of a new session, with only the given environment and
	// descriptors. A nil file is a closed descriptor. On Windows there are three files, and the
	// program starts suspended, with a hidden console of its own. A single argument after the /c of
	// cmd.exe is a command line in cmd's syntax.
	Start func(path string, argv, environment []string, files []*os.File) (*os.Process, error)
	// LookPath finds a program as the user would, or returns fs.ErrNotExist. Only Windows needs it.
	LookPath func(command string, environment []string) (string, error)
	// Home is the working directory of a job on Unix. If it is empty, Start chooses one.
	Home string
	// Restrict is set if the user has a restricted login shell. It returns the command with which
	// that shell runs argv.
	Restrict func(argv []string) []string
}

// Refusal is an error with a hint about what the technician can do.
type Refusal struct{ Reason, Hint string }

func (r *Refusal) Error() string { return r.Reason }

// Runner executes signed jobs on this machine, and implements RunnerService. A run is one execution
// of a job. Each run is recorded on disk, in the ledger, so that it starts at most once.
type Runner struct {
	cfg Config
	// Tests replace these fields.
	now          func() time.Time
	awakeTime    func() time.Duration
	boot         string // the ID of the current boot
	maxProcesses int
	grace        time.Duration
	probation    func(*jobv1.Work) (limit, steady time.Duration)

	wake       chan struct{}                     // wakes Run's loop
	toReport   chan struct{}                     // wakes keepReporting
	recheck    atomic.Bool                       // rights may have changed
	samples    atomic.Pointer[[]fleet.Sample]    // of monitoring checks
	complaints atomic.Pointer[map[string]string] // the messages of failing checks

	// programs counts the runs in progress, and scriptEnded is when a script or command last ended.
	programs    atomic.Int32
	scriptEnded atomic.Pointer[time.Time]

	// orders handles the runs on sensors and virtual machines.
	orders *orderDispatcher

	// scriptFilesMu is held while script files are created or removed.
	scriptFilesMu sync.Mutex //nolint:unused,nolintlint // only on Linux

	// mu also guards the file of the ledger, which records all jobs and runs. It is never held
	// across a network call.
	mu      sync.Mutex
	ledger  *ledger       // nil until it has been read
	changed chan struct{} // closed when the state of any run changes
}

// New returns a Runner. It starts nothing; see Run.
func New(cfg Config) *Runner {
	cfg.PerHour = cmp.Or(cfg.PerHour, DefaultPerHour)
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)).With("part", "jobs")
	r := &Runner{
		cfg: cfg, now: time.Now, awakeTime: awakeTime, boot: bootID(), maxProcesses: maxProcesses, grace: grace, probation: probationOf,
		wake: make(chan struct{}, 1), toReport: make(chan struct{}, 1), changed: make(chan struct{}),
	}
	r.orders = newOrderDispatcher(r)
	return r
}

// Run starts runs when they are due and supervises them, until ctx ends. Their programs then keep
// running, and the next call of Run or a restarted node adopts them. Run fails only if the ledger
// cannot be read.
func (r *Runner) Run(ctx context.Context) error {
	r.mu.Lock()
	err := r.loadLedger()
	if err == nil {
		r.ledger.reserveSpace()
	}
	r.mu.Unlock()
	if err != nil {
		return err
	}

	r.removeUnusedScripts()
	r.reportRestart()
	r.recheck.Store(true) // rights may have been revoked while Run was not running

	var workers sync.WaitGroup
	defer r.reportResults() // for the runs that ended last
	defer workers.Wait()
	workers.Go(func() { r.keepReporting(ctx) })
	workers.Go(func() { r.orders.run(ctx) })

	for {
		var due <-chan time.Time
		if wait, pending := r.advanceJobs(ctx, &workers); pending {
			due = time.After(wait)
		}

		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		case <-due:
		}
	}
}

// Recheck ends the runs that the plan no longer grants. It does not block.
func (r *Runner) Recheck() {
	r.recheck.Store(true)
	trySignal(r.wake)
	r.orders.requestRecheck()
}

// trySignal signals c without blocking.
func trySignal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// loadLedger reads the ledger, unless it is already loaded. r.mu must be held.
func (r *Runner) loadLedger() error {
	if r.ledger != nil {
		return nil
	}
	l, err := openLedger(r.cfg.Dir, r.now(), r.cfg.Log)
	if err != nil {
		return err
	}

	r.ledger = l
	for _, e := range l.entries {
		for _, run := range e.GetRuns() {
			finishedProcess := run.GetSpent() // the node may have died before it killed this
			killFinishedWrapper(finishedProcess)
			if run.GetNote().GetOpened() { // the audit session ended with the previous node process
				r.writeAuditNote(Opened, run, r.now(), "taken up after a restart of the node: "+run.GetNote().GetWhat())
			}
		}
	}

	r.publishChecks()
	return nil
}

// commitEntry appends a changed entry to the ledger without a sync, and wakes all waiters. If the
// write fails, it is repeated later. r.mu must be held.
func (r *Runner) commitEntry(e *entry) {
	_ = r.ledger.writeEntry(e, withoutSync)
	r.notifyWaiters()
}

func (r *Runner) notifyWaiters() {
	close(r.changed)
	r.changed = make(chan struct{})
	trySignal(r.wake)
	trySignal(r.toReport)
}

// The states of a run.
const (
	scheduled = jobv1.State_STATE_SCHEDULED
	running   = jobv1.State_STATE_RUNNING
	done      = jobv1.State_STATE_DONE
	failed    = jobv1.State_STATE_FAILED
	offline   = jobv1.State_STATE_OFFLINE
	denied    = jobv1.State_STATE_DENIED
	cancelled = jobv1.State_STATE_CANCELLED
	skipped   = jobv1.State_STATE_SKIPPED
)
