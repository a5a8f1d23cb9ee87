package power

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// SystemBus is where D-Bus has its system bus, unless the environment names another.
const SystemBus = "unix:path=/run/dbus/system_bus_socket"

const (
	// holdAfter spares the system a request for each short command.
	holdAfter = time.Second
	// suspendLimit is how long a machine may run on after it has announced sleep. Then
	// the notice of its waking was lost, and a later crash must not pass for sleep.
	suspendLimit = 2 * time.Minute
	// reason is what the system shows for a hold.
	reason = "A remote session or a job is running"
)

// Status is how this machine stands. With neither of the first two it is awake.
type Status struct {
	// Suspending means that it stops as soon as Config.Changed has returned.
	Suspending bool
	// Standby means that it may stop without further notice.
	Standby bool
	// Server means that it is not known to be a desk or laptop.
	Server bool
}

// Config is what a Monitor needs.
type Config struct {
	// Bus is the D-Bus address at which Linux finds logind; empty is none.
	Bus string
	// Changed is called by one goroutine. Sleep waits for it, for two seconds at least.
	Changed func(Status)
	Log     *slog.Logger
}

// system is the operating system's side.
type system interface {
	// watch reports until ctx ends, and holds sleep back while report runs.
	watch(ctx context.Context, report func(Status)) error
	// keepAwake lasts until it is closed.
	keepAwake(ctx context.Context) (io.Closer, error)
}

// Monitor is this machine's power state. Its methods may be called from any goroutine.
type Monitor struct {
	cfg    Config
	system system
	// holdsChanged and woke are for the goroutine that keeps the machine awake.
	holdsChanged, woke chan struct{}

	mu    sync.Mutex
	holds map[any]bool
}

// New starts nothing.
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
	signal(m.holdsChanged)
}

// Release ends a hold, if there is one. It does not block.
func (m *Monitor) Release(key any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.holds, key)
	signal(m.holdsChanged)
}

func (m *Monitor) held() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.holds) > 0
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run works until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	reports := make(chan Status)
	told := make(chan struct{}, 1)
	var g errgroup.Group
	g.Go(func() error {
		m.stayAwake(ctx)
		return nil
	})
	g.Go(func() error {
		err := m.system.watch(ctx, func(s Status) {
			select {
			case reports <- s:
				<-told
			case <-ctx.Done():
			}
		})
		if err != nil {
			m.cfg.Log.Warn("could not register for notices of sleep", "err", err)
		}
		return nil
	})
	var status Status
	var overdue <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return g.Wait()
		case next := <-reports:
			if !status.Suspending {
				overdue = time.After(suspendLimit)
			}
			status = m.change(status, next)
			told <- struct{}{}
		case <-overdue:
			status = m.change(status, Status{Standby: status.Standby, Server: status.Server})
		}
	}
}

func (m *Monitor) change(was, next Status) Status {
	if was.Suspending == next.Suspending && was.Standby == next.Standby {
		return next
	}
	m.cfg.Changed(next)
	m.cfg.Log.Info("the power state changed", "suspending", next.Suspending, "standby", next.Standby)
	if !next.Suspending && !next.Standby {
		signal(m.woke)
	}
	return next
}

// stayAwake has one request with the system while anything is held. It renews that
// after sleep, since Windows ends all requests when a user puts it to sleep.
func (m *Monitor) stayAwake(ctx context.Context) {
	var request io.Closer
	drop := func() {
		if request != nil {
			_ = request.Close()
		}
		request = nil
	}
	defer drop()
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.woke:
			drop()
		case <-m.holdsChanged:
		case <-due:
			var err error
			if request, err = m.system.keepAwake(ctx); err != nil {
				m.cfg.Log.Debug("could not keep the machine awake", "err", err)
			}
			due = nil
			continue
		}
		if !m.held() {
			drop()
			due = nil
		} else if request == nil && due == nil {
			due = time.After(holdAfter)
		}
	}
}
