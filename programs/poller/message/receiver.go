package message

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/gosnmp/gosnmp"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
	"warren/internal/retry"
	"warren/programs/poller/kind"
)

// reportPause is the least time between two reports of a device.
const reportPause = time.Second

// Config configures a Receiver.
type Config struct {
	// Report takes what a device has sent. One goroutine calls it, and it may block.
	Report func(*agentlessv1.Poll)
	// Client returns the version and the credentials of a source that takes traps. It does no I/O.
	Client func(kind.Source) (*gosnmp.GoSNMP, error)
	Log    *slog.Logger
}

// Receiver listens for the messages of a poller's sources.
type Receiver struct {
	cfg Config
	// applied is signalled by Apply, and heard by each message.
	applied, heard chan struct{}

	// socketsMu guards sockets, and is held while ports are opened.
	socketsMu sync.Mutex
	sockets   map[endpoint]*socket

	mu      sync.Mutex
	sources []kind.Source
	routes  map[route][]*device
	// active holds the tallies that have something to report, now or later.
	active map[*tally]bool
}

// route is the way by which a message comes: a local port and a sender.
type route struct {
	endpoint
	sender netip.Addr
}

// New returns a Receiver. It opens no port before Run.
func New(cfg Config) *Receiver {
	return &Receiver{cfg: cfg, applied: make(chan struct{}, 1), heard: make(chan struct{}, 1), sockets: map[endpoint]*socket{}, active: map[*tally]bool{}}
}

// Apply replaces the sources, whether they are held or not. It does not block.
func (r *Receiver) Apply(kinds []kind.Kind, tasks []*agentlessv1.Task) {
	var listening []kind.Source
	for _, task := range tasks {
		if s, ok := listeningSource(kinds, task); ok {
			listening = append(listening, s)
		}
	}
	r.mu.Lock()
	r.sources = listening
	r.mu.Unlock()
	wake(r.applied)
}

// listeningSource returns the source of a task, and whether it is valid and has a port for
// messages.
func listeningSource(kinds []kind.Kind, task *agentlessv1.Task) (kind.Source, bool) {
	for _, k := range kinds {
		if s := task.GetSource(); k.GetName() == s.GetKind() && source.Value(k.Kind, s, syslogOption) != "" {
			s, err := k.Source(task, nil)
			return s, err == nil && len(endpointsOf(s, netip.Addr{})) > 0
		}
	}
	return kind.Source{}, false
}

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run listens and reports until ctx ends.
func (r *Receiver) Run(ctx context.Context) error {
	var ports sync.WaitGroup
	defer ports.Wait()
	ports.Go(func() { r.listen(ctx) })
	for {
		polls, active := r.takeDue(time.Now())
		for _, p := range polls {
			r.cfg.Report(p)
		}
		var goOn bool
		if active {
			goOn = retry.Pause(ctx, reportPause)
		} else {
			goOn = retry.PauseOrWake(ctx, time.Hour, r.heard)
		}
		if !goOn {
			return nil
		}
	}
}

// takeDue returns the polls that are to be reported now, and whether there will be more.
func (r *Receiver) takeDue(now time.Time) (polls []*agentlessv1.Poll, active bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for t := range r.active {
		if p := t.takeReport(now); p != nil {
			polls = append(polls, p)
		}
		if t.idle() {
			delete(r.active, t)
		}
	}
	return polls, len(r.active) > 0
}

func (r *Receiver) devicesOn(way route) []*device {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.routes[way]
}

// record counts a message for a device, and returns whether it has become an event.
func (r *Receiver) record(d *device, m message) (kept bool) {
	matches := d.matches(m)
	m.subject = kind.Redact(m.subject, d.source.Secret)
	m.text = kind.Redact(m.text, d.source.Secret)
	r.updateTally(d, func(t *tally) { kept = t.add(m, matches, time.Now()) })
	return kept
}

// updateTally calls update with a device's tally under the lock, and has the tally reported.
func (r *Receiver) updateTally(d *device, update func(*tally)) {
	r.mu.Lock()
	update(d.tally)
	r.active[d.tally] = true
	r.mu.Unlock()
	wake(r.heard)
}
