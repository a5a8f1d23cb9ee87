package notify

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"warren/api/warren/desk/v1/deskv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/disk"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/programs/telemetry/alert/rule"
)

// Config is what a Notifier needs.
type Config struct {
	// Dir is where the journal is kept. It is created if need be.
	Dir string
	// Peers reaches the Notifier of another controller at http://NODEID/peer/notify/.
	Peers *http.Client
	// Log may be nil.
	Log *slog.Logger
}

// Notifier sends notifications from one controller, in agreement with the Notifiers of the other
// controllers. Its methods are safe for concurrent use.
type Notifier struct {
	client  *http.Client
	log     *slog.Logger
	journal *journal
	// processID is random, so that peers can detect a restart.
	processID string
	started   time.Time
	wake      chan struct{}

	// mu guards the following.
	mu       sync.Mutex
	roster   *fleet.Roster
	peers    map[string]*peer
	settings *settings // nil until a receivers file has been applied
	// revision is the revision of the mesh's receivers file.
	revision   uint64
	parseError string // why that revision is not in use; empty if it is
	// customerFiles are the customers' own receivers files, which are included in settings.
	customerFiles      []*fleetv1.Document
	customerFileErrors map[string]string // why a file is left out, by the customer's code

	// alerts has the current alerts by ID.
	alerts map[string]*fleetv1.Alert
	// groupResolvedAt maps a machine's ID to the time when a grouped alert about the machine ended,
	// in Unix milliseconds.
	groupResolvedAt map[string]int64
	lastEvaluation  time.Time
	behind          bool // see status.Behind

	queues        map[string]*queue
	busy          map[string]bool // the queues that a goroutine is sending from
	nextHeartbeat time.Time
}

const (
	// maxEvaluationAge is how long after its last evaluation of the rules a controller stops
	// sending. Its heartbeats stop too.
	maxEvaluationAge = 2 * time.Minute
	// heartbeatQueue is the name of the heartbeat's queue. No receiver can have that name.
	heartbeatQueue = "/heartbeat"
)

// New opens the journal. It starts nothing.
func New(cfg Config) (*Notifier, error) {
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("open the notification journal: %w", err)
	}
	j, err := openJournal(filepath.Join(cfg.Dir, "notifications.jsonl"))
	if err != nil {
		return nil, fmt.Errorf("open the notification journal: %w", err)
	}

	return &Notifier{
		client: cfg.Peers, log: cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)).With("part", "notify"),
		journal: j, processID: rand.Text(), started: time.Now(), wake: make(chan struct{}, 1),
		roster: fleet.NewRoster(nil), peers: map[string]*peer{}, busy: map[string]bool{},
	}, nil
}

// Apply updates the controllers, the leader and the receivers files from a roster.
func (n *Notifier) Apply(r *fleet.Roster) {
	n.mu.Lock()
	defer n.mu.Unlock()

	if r.GetLeader() != n.roster.GetLeader() {
		n.wakeUp()
	}
	n.roster = r

	maps.DeleteFunc(n.peers, func(id string, _ *peer) bool { return !slices.Contains(r.GetControllers(), id) })
	for _, id := range r.GetControllers() {
		if id != r.GetSelf() && n.peers[id] == nil {
			n.peers[id] = &peer{id: id, exchangeLock: make(chan struct{}, 1)}
		}
	}

	docs := r.DocumentsOfKind(fleet.ReceiversDocument)
	if len(docs) == 0 {
		n.settings = nil
		n.revision = 0
		n.parseError = ""
		return
	}

	// The argument is evaluated now, so followRenames gets the settings from before this call.
	defer n.followRenames(n.settings)
	files := r.DocumentsOfKind(fleet.CustomerReceiversDocument)
	sameCustomerFiles := slices.EqualFunc(files, n.customerFiles, func(a, b *fleetv1.Document) bool { return proto.Equal(a, b) })
	n.customerFiles = files

	// If the mesh's own file is unchanged, only the customers' files may need parsing.
	if n.settings != nil && docs[0].GetRevision() == n.revision {
		// The queues are kept, so that a manager's edits cannot delay other people's messages.
		if !sameCustomerFiles {
			n.settings, n.customerFileErrors = n.settings.withCustomerFiles(files)
			n.journal.dropExpired(n.settings, time.Now())
			n.wakeUp()
		}
		return
	}

	s, result := parseFile(docs[0].GetBody(), parserEnv{
		secrets: secretsOf(r), storedAt: time.UnixMilli(docs[0].GetTime()),
		desk: deskv1connect.NewTicketStoreServiceClient(rpc.Client(n.client, "http://"+r.GetSelf())),
	})
	n.settings = s
	n.revision = docs[0].GetRevision()
	n.parseError = ""
	if s == nil {
		n.parseError = result.GetErrors()[0].GetMessage()
		return
	}

	n.settings, n.customerFileErrors = s.withCustomerFiles(files)
	n.journal.dropExpired(n.settings, time.Now())
	n.queues = map[string]*queue{}
	n.nextHeartbeat = time.Time{}
	n.wakeUp()
}

// followRenames finds the receivers that were renamed but kept their destination. It copies their
// journal entries, both delivered and pending, to the new name. The caller must hold n.mu.
func (n *Notifier) followRenames(previous *settings) {
	if previous == nil || n.settings == nil || previous == n.settings {
		return
	}

	for _, old := range previous.receivers {
		if n.settings.receiverNamed(old.name) != nil {
			continue
		}
		for _, r := range n.settings.receivers {
			if r.destinationDigest == old.destinationDigest && r.customer == old.customer && previous.receiverNamed(r.name) == nil {
				n.journal.copyReceiver(old.name, r.name)
				break
			}
		}
	}
}

// Notify replaces the current alerts. It must be called after every evaluation, even if there are
// no alerts. It does not wait for any receiver. The caller must not modify the alerts afterwards.
func (n *Notifier) Notify(alerts []*fleetv1.Alert) {
	byID := make(map[string]*fleetv1.Alert, len(alerts))
	groupResolvedAt := map[string]int64{}
	for _, a := range alerts {
		byID[a.GetId()] = a
		for _, m := range a.GetMachines() {
			groupResolvedAt[m.GetNode()] = max(groupResolvedAt[m.GetNode()], a.GetResolvedAt())
		}
	}

	behind := slices.ContainsFunc(alerts, func(a *fleetv1.Alert) bool {
		return (a.GetName() == rule.StorageFailing || a.GetName() == rule.Overloaded) && a.GetState() != resolved
	})

	n.mu.Lock()
	n.alerts = byID
	n.groupResolvedAt = groupResolvedAt
	n.behind = behind
	n.lastEvaluation = time.Now()
	n.mu.Unlock()
	n.wakeUp()
}

func (n *Notifier) wakeUp() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// Run sends notifications until ctx ends.
func (n *Notifier) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { n.maintainJournal(ctx) })

	for ctx.Err() == nil {
		select {
		case <-time.After(n.startDueDeliveries(ctx, &wg)):
		case <-n.wake:
		case <-ctx.Done():
		}
	}
	return nil
}

// maintainJournal periodically drops expired entries, and synchronises the journal with all other
// controllers, including those that have been failing.
func (n *Notifier) maintainJournal(ctx context.Context) {
	for {
		if !retry.Pause(ctx, exchangeInterval) {
			return
		}

		n.mu.Lock()
		s := n.settings
		n.mu.Unlock()
		if s != nil {
			n.journal.dropExpired(s, time.Now())
			n.syncJournalWith(ctx, func(*peer) bool { return true })
			n.wakeUp()
		}
	}
}

// startDueDeliveries starts the deliveries and the heartbeat that are due. It returns how long to
// wait before the next call.
func (n *Notifier) startDueDeliveries(ctx context.Context, wg *sync.WaitGroup) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()

	now := time.Now()
	nextCheck := time.Minute
	if !n.ownStatus(now).Ready {
		return nextCheck
	}

	start := func(name string, work func()) {
		n.busy[name] = true
		wg.Go(func() {
			defer n.releaseQueue(name)
			work()
		})
	}

	// Serve each receiver: first the queues of its recipients who have missed messages, and then
	// its own queue.
	for _, r := range n.settings.receivers {
		for _, recipient := range n.laggingRecipients(r) {
			name := r.recipientQueue(recipient)
			if q := n.queueNamed(name); n.busy[name] || now.Before(q.retryAt) || n.isPaused(name, now) {
				nextCheck = time.Second
			} else if len(n.sendableDeferred(name, now)) > 0 {
				start(name, func() { n.deliverDeferred(ctx, r, recipient, q) })
			}
		}

		if n.busy[r.name] {
			continue
		}
		q := n.queueNamed(r.name)
		if isWaiting, isDue := n.checkDue(r, q, now); isDue {
			start(r.name, func() { n.deliverNext(ctx, r, q) })
		} else if isWaiting {
			nextCheck = time.Second
		}
	}

	// Only the elected controller sends the heartbeat.
	if target, revision := n.settings.heartbeat, n.revision; target != nil && !n.busy[heartbeatQueue] && n.isElected(now) {
		if !now.Before(n.nextHeartbeat) {
			n.nextHeartbeat = now.Add(n.settings.heartbeatInterval)
			start(heartbeatQueue, func() { n.sendHeartbeat(ctx, target, revision) })
		}
		nextCheck = min(nextCheck, n.nextHeartbeat.Sub(now))
	}
	return nextCheck
}

func (n *Notifier) releaseQueue(queueName string) {
	n.mu.Lock()
	delete(n.busy, queueName)
	n.mu.Unlock()
	n.wakeUp()
}

func (n *Notifier) sendHeartbeat(ctx context.Context, target sender, revision uint64) {
	err := target.send(ctx, nil)
	n.mu.Lock()
	defer n.mu.Unlock()
	// Record only a failure or a recovery. A routine success is not worth a write on every
	// controller.
	if ctx.Err() == nil && (err != nil || n.queueState(heartbeatQueue, "").GetError() != "") {
		n.recordAttempt(heartbeatQueue, revision, err)
	}
}

// queueState returns the outcome of the last attempt from a queue. If that attempt was made with
// other settings, only the time of the last success is set. The caller must hold n.mu.
func (n *Notifier) queueState(name, kind string) *fleetv1.ReceiverState {
	s := &fleetv1.ReceiverState{Name: name, Kind: kind}
	if e := n.journal.get(name, outcomeSubject); e.Outcome != nil {
		s.LastSuccess = e.Outcome.LastSuccess
		if n.isOutcomeCurrent(name, e.Outcome) {
			s.LastAttempt = e.Time.UnixMilli()
			s.Error = e.Outcome.Error
		}
	}
	return s
}

// isOutcomeCurrent reports whether an outcome comes from an attempt with the current settings. An
// attempt with other settings says nothing about the current ones. The caller must hold n.mu.
func (n *Notifier) isOutcomeCurrent(queueName string, o *outcome) bool {
	// An outcome without a digest of the settings, such as a heartbeat's, is compared by the
	// revision of the file.
	if o.Setup == "" {
		return o.Revision == n.revision
	}
	return o.Setup == n.setupDigestOf(queueName)
}

// setupDigestOf returns the setupDigest of the receiver that a queue belongs to, or "" if there is
// no such receiver. The caller must hold n.mu.
func (n *Notifier) setupDigestOf(queueName string) string {
	name, _, _ := strings.Cut(queueName, "/")
	if n.settings == nil || n.settings.receiverNamed(name) == nil {
		return ""
	}
	return n.settings.receiverNamed(name).setupDigest
}

// receiverState returns a receiver's state. If the receiver itself has no error, the state shows
// the errors of its lagging recipients. The caller must hold n.mu.
func (n *Notifier) receiverState(r *receiver) *fleetv1.ReceiverState {
	s := n.queueState(r.name, r.kind)
	if missed := n.recipientErrors(r); s.GetError() == "" && len(missed) > 0 {
		s.Error = missed.Error()
	}
	return s
}

// Problems lists the problems that concern only this controller, each as a sentence. ListFailures
// reports those that concern the whole mesh.
func (n *Notifier) Problems() []string {
	if err := n.journal.lastSaveError(); err != nil && !disk.Unwritable(err) {
		return []string{fmt.Sprintf("notifications may be repeated after a restart, as their journal cannot be saved: %v; check this controller's disk", err)}
	}
	return nil
}
