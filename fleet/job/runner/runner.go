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

// DefaultPerHour is how many new jobs a machine accepts in an hour unless it is
// told otherwise.
const DefaultPerHour = 30

// Config is what a Runner needs. Its functions are called from any goroutine.
type Config struct {
	// Dir is a folder for this Runner alone. It is created when needed.
	Dir string
	Key identity.NodeKey
	// Name is this machine's in the mesh.
	Name func() string
	// Plan is the one in force. Call Recheck when it may have changed.
	Plan func() job.Plan
	// Caller is the node that a request comes from.
	Caller       func(context.Context) (identity.NodeID, bool)
	IsController func(identity.NodeID) bool
	// User finds an OS user. Its errors, like those of Plan's Authorise, are shown
	// to the technician, and may be a *Refusal.
	User func(name string) (User, error)
	// Permit lets the machine refuse work that the policy allows. It may be nil.
	Permit func(*jobv1.Work) error
	// Confine moves a process into a control group of that name with a limit of
	// tasks, if the system has a way to. It may be nil.
	Confine func(pid int, name, description string, tasks int) error
	// Files runs a function where programs see their files, which on Linux need not be
	// where the node sees its own. It may be nil.
	Files func(func() error) error
	// Helper starts this program so that it calls RunHelper: its path, its name and
	// more arguments. Actions are the ones that RunHelper gets there.
	Helper  []string
	Actions func() []job.Action
	// Act carries out an action on a device without an agent, and says what was done. It is
	// needed where Plan has AuthoriseOn. A *Refusal means that nothing was sent.
	Act func(ctx context.Context, author ed25519.PublicKey, device, action string) (string, error)
	// Carry calls use with a stream to the poller program, for orders to device sets.
	// The stream breaks when ctx ends. It is needed like Act.
	Carry  func(ctx context.Context, use func(job.Program) error) error
	Outbox fleet.Outbox
	// Reachable tells whether another member can connect to this machine now. It asks those
	// that are named, among others. It is needed for jobs with an undo script.
	Reachable func(ctx context.Context, ask ...identity.NodeID) bool
	// FirewallOpen reports whether the host's firewall lets connections with such a member pass.
	// The node is reachable even where it does not. nil stands for a host without a firewall.
	FirewallOpen FirewallCheck
	// FirewallLetsOut is FirewallOpen for outgoing connections alone.
	FirewallLetsOut FirewallCheck
	// OrdersReboot reports whether an action with this checkpoint is rebooting the machine.
	// AnnounceReboot is then called, and withdraw if the run ends first. Both may be nil together.
	OrdersReboot   func(checkpoint []byte) bool
	AnnounceReboot func() (withdraw func())
	// Note tells the audit log. It must not block.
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
	// Environment is that of a login, as NAME=value.
	Environment []string
	// Start runs a program as the leader of a new session, with that environment and
	// those descriptors alone. A nil file is a closed descriptor. On Windows there are
	// three files, and the program starts suspended, with a hidden console of its own.
	// One argument after the /c of cmd.exe is a line in its language.
	Start func(path string, argv, environment []string, files []*os.File) (*os.Process, error)
	// LookPath finds a program as the user would, or gives fs.ErrNotExist. Only Windows
	// needs it.
	LookPath func(command string, environment []string) (string, error)
	// Home is the working directory of a job on Unix. If it is empty, Start chooses one.
	Home string
}

// Refusal is an error that says what to do.
type Refusal struct{ Reason, Hint string }

func (r *Refusal) Error() string { return r.Reason }

// Runner implements RunnerService.
type Runner struct {
	cfg Config
	// What tests change.
	now          func() time.Time
	uptime       func() time.Duration
	boot         string
	maxProcesses int
	grace        time.Duration
	probation    func(*jobv1.Work) (limit, steady time.Duration)

	// wake is for Run's loop, toReport for its reporter.
	wake, toReport chan struct{}
	recheck        atomic.Bool
	samples        atomic.Pointer[[]fleet.Sample]
	complaints     atomic.Pointer[map[string]string]

	// programs counts the runs in progress, and scriptEnded is when a script or command last ended.
	programs    atomic.Int32
	scriptEnded atomic.Pointer[time.Time]

	desk *desk

	// shelving is held while the files of scripts are made or removed.
	shelving sync.Mutex //nolint:unused,nolintlint // only on Linux

	// mu guards the ledger's file too. It is never held across the network.
	mu      sync.Mutex
	ledger  *ledger       // nil until it has been read
	changed chan struct{} // closed when the state of any run changes
}

// New starts nothing.
func New(cfg Config) *Runner {
	cfg.PerHour = cmp.Or(cfg.PerHour, DefaultPerHour)
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)).With("part", "jobs")
	r := &Runner{
		cfg: cfg, now: time.Now, uptime: uptime, boot: bootID(), maxProcesses: maxProcesses, grace: grace, probation: probationOf,
		wake: make(chan struct{}, 1), toReport: make(chan struct{}, 1), changed: make(chan struct{}),
	}
	r.desk = newDesk(r)
	return r
}

// Run starts runs when they are due and watches them, until ctx ends. Their programs
// then go on, for the next call or the next node. It fails only if the ledger cannot
// be read.
func (r *Runner) Run(ctx context.Context) error {
	r.mu.Lock()
	err := r.load()
	if err == nil {
		r.ledger.reserve()
	}
	r.mu.Unlock()
	if err != nil {
		return err
	}
	r.tidy()
	r.reportRestart()
	r.recheck.Store(true) // rights may have gone while nothing watched
	var workers sync.WaitGroup
	defer r.report() // what ended last
	defer workers.Wait()
	workers.Go(func() { r.keepReporting(ctx) })
	workers.Go(func() { r.desk.run(ctx) })
	for {
		var due <-chan time.Time
		if wait, pending := r.advance(ctx, &workers); pending {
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
	poke(r.wake)
	r.desk.recheck()
}

func poke(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// load reads the ledger, once. r.mu is held.
func (r *Runner) load() error {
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
			killSpent(run.GetSpent())
			if run.GetNote().GetOpened() { // the audit log has ended it with the previous node
				r.note(Opened, run, r.now(), "taken up after a restart of the node: "+run.GetNote().GetWhat())
			}
		}
	}
	r.publishChecks()
	return nil
}

// commit appends a changed entry to the ledger without a sync, and tells whoever
// waits. What the disk does not take is written later. r.mu is held.
func (r *Runner) commit(e *entry) {
	_ = r.ledger.write(e, false)
	r.announce()
}

func (r *Runner) announce() {
	close(r.changed)
	r.changed = make(chan struct{})
	poke(r.wake)
	poke(r.toReport)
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
