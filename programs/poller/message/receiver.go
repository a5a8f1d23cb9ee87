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

// minReportInterval is the shortest time between two reports for the same device.
const minReportInterval = time.Second

// Config configures a Receiver.
type Config struct {
	// Report receives a device's message counts and events. Only one goroutine calls Report, which
	// may block.
	Report func(*agentlessv1.Poll)
	// Client returns an SNMP client with the version and the credentials that a source's traps must
	// have. It does no I/O.
	Client func(kind.Source) (*gosnmp.GoSNMP, error)
	Log    *slog.Logger
}

// Receiver listens for the messages of a poller's sources.
type Receiver struct {
	cfg Config
	// Apply signals sourcesChanged, and updateTally signals messageArrived.
	sourcesChanged, messageArrived chan struct{}

	// socketsMu guards sockets, and is held while ports are opened.
	socketsMu sync.Mutex
	sockets   map[endpoint]*socket

	mu             sync.Mutex
	sources        []kind.Source
	devicesByRoute map[route][]*device
	// activeTallies holds the tallies that have something to report, now or later.
	activeTallies map[*tally]bool
}

// route is the path by which a message arrives: a local endpoint and the sender's address.
type route struct {
	endpoint
	sender netip.Addr
}

// New returns a Receiver. It opens no port before Run.
func New(cfg Config) *Receiver {
	return &Receiver{cfg: cfg, sourcesChanged: make(chan struct{}, 1), messageArrived: make(chan struct{}, 1), sockets: map[endpoint]*socket{}, activeTallies: map[*tally]bool{}}
}

// Apply replaces the sources that the Receiver listens for with those in tasks, whether or not this
// poller holds their leases. It does not block.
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
	signal(r.sourcesChanged)
}

// listeningSource returns the source of a task, and reports whether that source is valid and has a
// port for messages.
func listeningSource(kinds []kind.Kind, task *agentlessv1.Task) (kind.Source, bool) {
	for _, k := range kinds {
		// Only a kind that takes messages has the option for syslog. The source is skipped if it
		// has no value for that option.
		if s := task.GetSource(); k.GetName() == s.GetKind() && source.OptionValue(k.Kind, s, syslogOption) != "" {
			s, err := k.Source(task, nil)
			return s, err == nil && len(endpointsOf(s, netip.Addr{})) > 0
		}
	}
	return kind.Source{}, false
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run listens and reports until ctx ends.
func (r *Receiver) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.maintainSockets(ctx) })

	for {
		polls, hasMore := r.takeDueReports(time.Now())
		for _, p := range polls {
			r.cfg.Report(p)
		}

		var keepRunning bool
		if hasMore {
			keepRunning = retry.Pause(ctx, minReportInterval)
		} else {
			keepRunning = retry.PauseOrWake(ctx, time.Hour, r.messageArrived)
		}
		if !keepRunning {
			return nil
		}
	}
}

// takeDueReports returns the reports that are due, and whether any tally has more to report later.
func (r *Receiver) takeDueReports(now time.Time) (polls []*agentlessv1.Poll, hasMore bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for t := range r.activeTallies {
		if p := t.takeReport(now); p != nil {
			polls = append(polls, p)
		}
		if t.isIdle() {
			delete(r.activeTallies, t)
		}
	}

	return polls, len(r.activeTallies) > 0
}

func (r *Receiver) devicesOnRoute(rt route) []*device {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.devicesByRoute[rt]
}

// recordMessage adds a message to a device's tally, without the source's secret. It reports whether
// the message became an event.
func (r *Receiver) recordMessage(d *device, m message) (becameEvent bool) {
	matches := d.matchesPattern(m)
	m.subject = kind.Redact(m.subject, d.source.Secret)
	m.text = kind.Redact(m.text, d.source.Secret)
	r.updateTally(d, func(t *tally) { becameEvent = t.addMessage(m, matches, time.Now()) })
	return becameEvent
}

// updateTally calls update with a device's tally while it holds r.mu. It then wakes Run to report
// the tally.
func (r *Receiver) updateTally(d *device, update func(*tally)) {
	r.mu.Lock()
	update(d.tally)
	r.activeTallies[d.tally] = true
	r.mu.Unlock()
	signal(r.messageArrived)
}
