package power

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// SystemBus is the default address of D-Bus's system bus. The environment may name another.
const SystemBus = "unix:path=/run/dbus/system_bus_socket"

const (
	// holdDelay is how long a hold must last before the system is asked to stay awake. The delay
	// saves a request for each short command.
	holdDelay = time.Second
	// suspendLimit is how long a machine may keep running after it has announced sleep. After that,
	// the Monitor assumes that the notice of its waking was lost, so that a later crash is not
	// mistaken for sleep.
	suspendLimit = 2 * time.Minute
	// holdReason is the text that the system shows for a hold.
	holdReason = "A remote session or a job is running"
)

// Status is this machine's power state. The machine is awake if neither Suspending nor Standby is
// set.
type Status struct {
	// Suspending is true if the machine goes to sleep as soon as Config.Changed has returned.
	Suspending bool
	// Standby is true if the machine may go to sleep without further notice.
	Standby bool
	// Server is true unless the machine is known to be a desktop PC or a laptop.
	Server bool
}

// Config configures a Monitor.
type Config struct {
	// Bus is the D-Bus address of logind on Linux. If it is empty, logind is not used.
	Bus string
	// Changed is called with each new Status, always from the same goroutine. The system delays
	// sleep until Changed returns, and allows it at least two seconds.
	Changed func(Status)
	Log     *slog.Logger
}

// system is the interface to the operating system's power management.
type system interface {
	// watchSleep calls report for each change of the power state until ctx ends. It delays sleep
	// while report runs.
	watchSleep(ctx context.Context, report func(Status)) error
	// keepAwake keeps the machine awake until the result is closed.
	keepAwake(ctx context.Context) (io.Closer, error)
}

// Monitor watches this machine's power state, and keeps the machine awake on request. Its methods
// may be called from any goroutine.
type Monitor struct {
	cfg    Config
	system system
	// holdsChanged and woke notify the goroutine that runs stayAwake.
	holdsChanged, woke chan struct{}

	mu    sync.Mutex
	holds map[any]bool
}

// New returns a Monitor, which does nothing until Run is called.
func New(cfg Config) *Monitor {
	return &Monitor{
		cfg: cfg, system: newSystem(cfg), holds: map[any]bool{},
		holdsChanged: make(chan struct{}, 1), woke: make(chan struct{}, 1),
	}
}

// Hold keeps the machine awake until Release is called with the same key. It does not block.
func (m *Monitor) Hold(key any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.holds[key] = true
	notify(m.holdsChanged)
}

// Release ends a hold, if there is one. It does not block.
func (m *Monitor) Release(key any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.holds, key)
	notify(m.holdsChanged)
}

func (m *Monitor) isHeld() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.holds) > 0
}

// notify sends on c without blocking.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run reports changes of the power state and applies the holds, until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	// watchSleep hands each status to the loop below, and then waits on handled. That delays sleep
	// until Config.Changed has returned.
	reports := make(chan Status)
	handled := make(chan struct{}, 1)
	var g errgroup.Group
	g.Go(func() error {
		m.stayAwake(ctx)
		return nil
	})

	g.Go(func() error {
		err := m.system.watchSleep(ctx, func(s Status) {
			select {
			case reports <- s:
				<-handled
			case <-ctx.Done():
			}
		})
		if err != nil {
			m.cfg.Log.Warn("could not register for notices of sleep", "err", err)
		}
		return nil
	})

	var status Status
	// overdue fires when an announced sleep has lasted suspendLimit.
	var overdue <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return g.Wait()
		case next := <-reports:
			// The limit counts from the first announcement of sleep. If the timer fires while the
			// machine is awake, it changes nothing.
			if !status.Suspending {
				overdue = time.After(suspendLimit)
			}
			status = m.reportChange(status, next)
			handled <- struct{}{}
		case <-overdue:
			status = m.reportChange(status, Status{Standby: status.Standby, Server: status.Server})
		}
	}
}

// reportChange calls Config.Changed if the power state differs between previous and next. It
// returns next.
func (m *Monitor) reportChange(previous, next Status) Status {
	if previous.Suspending == next.Suspending && previous.Standby == next.Standby {
		return next
	}

	m.cfg.Changed(next)
	m.cfg.Log.Info("the power state changed", "suspending", next.Suspending, "standby", next.Standby)
	if !next.Suspending && !next.Standby {
		notify(m.woke)
	}
	return next
}

// stayAwake keeps one request to stay awake open with the system while there is any hold. It renews
// the request after sleep, since Windows ends all requests when a user puts the machine to sleep.
func (m *Monitor) stayAwake(ctx context.Context) {
	var request io.Closer
	closeRequest := func() {
		if request != nil {
			_ = request.Close()
		}
		request = nil
	}
	defer closeRequest()

	var requestDue <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.woke:
			closeRequest()
		case <-m.holdsChanged:
		case <-requestDue:
			var err error
			if request, err = m.system.keepAwake(ctx); err != nil {
				m.cfg.Log.Debug("could not keep the machine awake", "err", err)
			}
			requestDue = nil
			continue
		}

		// Without holds, end the request. With holds, make one after holdDelay, unless it is open
		// or already planned.
		if !m.isHeld() {
			closeRequest()
			requestDue = nil
		} else if request == nil && requestDue == nil {
			requestDue = time.After(holdDelay)
		}
	}
}
