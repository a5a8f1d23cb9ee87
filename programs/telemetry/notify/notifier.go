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

// Notifier is one controller's part in sending notifications. Its methods are safe
// for concurrent use.
type Notifier struct {
	client  *http.Client
	log     *slog.Logger
	journal *journal
	process string
	started time.Time
	wake    chan struct{}

	mu         sync.Mutex
	roster     *fleet.Roster
	peers      map[string]*peer
	settings   *settings // nil until a receivers file has been applied
	revision   uint64
	unreadable string // why that revision is not in use
	// customerFiles has the customers' files that settings includes, and unusedFiles says why any is
	// left out.
	customerFiles []*fleetv1.Document
	unusedFiles   map[string]string // by the customer's code
	alerts        map[string]*fleetv1.Alert
	returned      map[string]int64 // when a grouped alert about each machine ended
	evaluated     time.Time
	behind        bool // see status
	queues        map[string]*queue
	busy          map[string]bool // the queues that are being sent from
	nextBeat      time.Time
}

const (
	// evaluationOverdue is when a controller whose rules have stalled stops sending,
	// heartbeats included.
	evaluationOverdue = 2 * time.Minute
	// heartbeatQueue is no valid name of a receiver.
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
		journal: j, process: rand.Text(), started: time.Now(), wake: make(chan struct{}, 1),
		roster: fleet.NewRoster(nil), peers: map[string]*peer{}, busy: map[string]bool{},
	}, nil
}

// Apply takes the controllers, the leader and the receivers file from a roster.
func (n *Notifier) Apply(r *fleet.Roster) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r.GetLeader() != n.roster.GetLeader() {
		n.poke()
	}
	n.roster = r
	maps.DeleteFunc(n.peers, func(id string, _ *peer) bool { return !slices.Contains(r.GetControllers(), id) })
	for _, id := range r.GetControllers() {
		if id != r.GetSelf() && n.peers[id] == nil {
			n.peers[id] = &peer{id: id, turn: make(chan struct{}, 1)}
		}
	}
	docs := r.OfKind(fleet.ReceiversDocument)
	if len(docs) == 0 {
		n.settings = nil
		n.revision = 0
		n.unreadable = ""
		return
	}
	defer n.followRenames(n.settings)
	files := r.OfKind(fleet.CustomerReceiversDocument)
	sameFiles := slices.EqualFunc(files, n.customerFiles, func(a, b *fleetv1.Document) bool { return proto.Equal(a, b) })
	n.customerFiles = files
	if n.settings != nil && docs[0].GetRevision() == n.revision {
		if !sameFiles { // the queues stay, or a manager could delay the messages of others
			n.settings, n.unusedFiles = n.settings.withCustomers(files)
			n.journal.expire(n.settings, time.Now())
			n.poke()
		}
		return
	}
	s, result := parse(docs[0].GetBody(), vocabulary{
		secrets: secretsOf(r), stored: time.UnixMilli(docs[0].GetTime()),
		desk: deskv1connect.NewTicketStoreServiceClient(rpc.Client(n.client, "http://"+r.GetSelf())),
	})
	n.settings = s
	n.revision = docs[0].GetRevision()
	n.unreadable = ""
	if s == nil {
		n.unreadable = result.GetErrors()[0].GetMessage()
		return
	}
	n.settings, n.unusedFiles = s.withCustomers(files)
	n.journal.expire(n.settings, time.Now())
	n.queues = map[string]*queue{}
	n.nextBeat = time.Time{}
	n.poke()
}

// followRenames gives a receiver that has only got another name what it was told and what waits for
// it. It needs the mutex.
func (n *Notifier) followRenames(before *settings) {
	if before == nil || n.settings == nil || before == n.settings {
		return
	}

	for _, old := range before.receivers {
		if n.settings.receiver(old.name) != nil {
			continue
		}
		for _, r := range n.settings.receivers {
			if r.destination == old.destination && r.customer == old.customer && before.receiver(r.name) == nil {
				n.journal.rename(old.name, r.name)
				break
			}
		}
	}
}

// Notify takes all current alerts after an evaluation, also when there are none. It
// waits for no receiver. The alerts must not change afterwards.
func (n *Notifier) Notify(alerts []*fleetv1.Alert) {
	byID := make(map[string]*fleetv1.Alert, len(alerts))
	returned := map[string]int64{}
	for _, a := range alerts {
		byID[a.GetId()] = a
		for _, m := range a.GetMachines() {
			returned[m.GetNode()] = max(returned[m.GetNode()], a.GetResolvedAt())
		}
	}
	behind := slices.ContainsFunc(alerts, func(a *fleetv1.Alert) bool {
		return (a.GetName() == rule.StorageFailing || a.GetName() == rule.Overloaded) && a.GetState() != resolved
	})
	n.mu.Lock()
	n.alerts = byID
	n.returned = returned
	n.behind = behind
	n.evaluated = time.Now()
	n.mu.Unlock()
	n.poke()
}

func (n *Notifier) poke() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// Run sends notifications until ctx ends.
func (n *Notifier) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { n.maintain(ctx) })
	for ctx.Err() == nil {
		select {
		case <-time.After(n.dispatch(ctx, &wg)):
		case <-n.wake:
		case <-ctx.Done():
		}
	}
	return nil
}

// maintain keeps the journal short and in step with the other controllers'.
func (n *Notifier) maintain(ctx context.Context) {
	for {
		if !retry.Pause(ctx, exchangeEvery) {
			return
		}
		n.mu.Lock()
		s := n.settings
		n.mu.Unlock()
		if s != nil {
			n.journal.expire(s, time.Now())
			n.shareWith(ctx, func(*peer) bool { return true })
			n.poke()
		}
	}
}

// dispatch starts the deliveries that are due, and says when to look again.
func (n *Notifier) dispatch(ctx context.Context, wg *sync.WaitGroup) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := time.Now()
	pause := time.Minute
	if !n.status(now).Ready {
		return pause
	}
	start := func(name string, work func()) {
		n.busy[name] = true
		wg.Go(func() {
			defer n.release(name)
			work()
		})
	}
	for _, r := range n.settings.receivers {
		for _, recipient := range n.lagging(r) {
			name := r.queueOf(recipient)
			if q := n.queue(name); n.busy[name] || now.Before(q.retry) || n.paused(name, now) {
				pause = time.Second
			} else if len(n.deferred(name, now)) > 0 {
				start(name, func() { n.deliverDeferred(ctx, r, recipient, q) })
			}
		}
		if n.busy[r.name] {
			continue
		}
		q := n.queue(r.name)
		if waiting, due := n.due(r, q, now); due {
			start(r.name, func() { n.deliver(ctx, r, q) })
		} else if waiting {
			pause = time.Second
		}
	}
	if target, revision := n.settings.heartbeat, n.revision; target != nil && !n.busy[heartbeatQueue] && n.elected(now) {
		if !now.Before(n.nextBeat) {
			n.nextBeat = now.Add(n.settings.heartbeatEvery)
			start(heartbeatQueue, func() { n.beat(ctx, target, revision) })
		}
		pause = min(pause, n.nextBeat.Sub(now))
	}
	return pause
}

func (n *Notifier) release(queue string) {
	n.mu.Lock()
	delete(n.busy, queue)
	n.mu.Unlock()
	n.poke()
}

func (n *Notifier) beat(ctx context.Context, target sender, revision uint64) {
	err := target.send(ctx, nil)
	n.mu.Lock()
	defer n.mu.Unlock()
	// One more success is not worth a write on every controller.
	if ctx.Err() == nil && (err != nil || n.state(heartbeatQueue, "").GetError() != "") {
		n.record(heartbeatQueue, revision, err)
	}
}

// state needs the mutex.
func (n *Notifier) state(name, kind string) *fleetv1.ReceiverState {
	s := &fleetv1.ReceiverState{Name: name, Kind: kind}
	if e := n.journal.get(name, outcomeSubject); e.Outcome != nil {
		s.LastSuccess = e.Outcome.LastSuccess
		if n.isCurrent(name, e.Outcome) {
			s.LastAttempt = e.Time.UnixMilli()
			s.Error = e.Outcome.Error
		}
	}
	return s
}

// isCurrent reports whether an attempt from a queue was made with the settings in force. One with
// others says nothing of these. It needs the mutex.
func (n *Notifier) isCurrent(queue string, o *outcome) bool {
	if o.Setup == "" {
		return o.Revision == n.revision
	}
	return o.Setup == n.setupOf(queue)
}

// setupOf is the setup of the receiver that a queue belongs to, or empty. It needs the mutex.
func (n *Notifier) setupOf(queue string) string {
	name, _, _ := strings.Cut(queue, "/")
	if n.settings == nil || n.settings.receiver(name) == nil {
		return ""
	}
	return n.settings.receiver(name).setup
}

// stateOf is a receiver's state, with the recipients that it misses. It needs the mutex.
func (n *Notifier) stateOf(r *receiver) *fleetv1.ReceiverState {
	s := n.state(r.name, r.kind)
	if missed := n.missed(r); s.GetError() == "" && len(missed) > 0 {
		s.Error = missed.Error()
	}
	return s
}

// Problems lists what is wrong on this controller alone, each as a sentence. ListFailures has the rest.
func (n *Notifier) Problems() []string {
	if err := n.journal.problem(); err != nil && !disk.Unwritable(err) {
		return []string{fmt.Sprintf("notifications may be repeated after a restart, as their journal cannot be saved: %v; check this controller's disk", err)}
	}
	return nil
}
