package virtual

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"warren/session"
	"warren/session/account"
	"warren/session/pam"
	"warren/session/screen"
	"warren/session/screen/words"
)

// defaultLinger is long enough to restart a laptop, and short enough that open programs are seldom
// left to the next technician. The backdrop names it.
const defaultLinger = 15 * time.Minute

// Config configures a Backend.
type Config struct {
	// Inner opens the machine's displays, including the virtual one once it runs.
	Inner screen.Backend
	// User is the account that runs the virtual display. It must be the node's own unless the node
	// is root. If it is empty, no display is started.
	User string
	// HostFiles is for a node whose service manager hides part of the file system. Programs on the
	// display then have the same access to files as the machine's other programs.
	HostFiles bool
	// Linger is how long the display goes on without a session. Zero is 15 minutes.
	Linger time.Duration
	// Log is the device's own log. If it is nil, nothing is logged.
	Log *slog.Logger
}

// Backend opens displays for remote desktop sessions. It wraps another backend, and starts a
// virtual display (Xvfb) if the machine has none. Each session holds a lease on the virtual
// display, which stops once it has had no lease for Config.Linger:
//
//	none --first lease--> starting --> running <--> idle --Linger has passed--> stopping --> none
//
// lifecycle is a lock that is held while the display starts or stops. It is a channel, so that a
// waiting caller can be cancelled.
type Backend struct {
	cfg       Config
	lifecycle chan struct{}

	mu      sync.Mutex
	running *server
	leases  int
	// idle stops the running display. It is nil while that has a lease.
	idle *time.Timer
}

// New returns a backend.
func New(cfg Config) *Backend {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	cfg.Linger = cmp.Or(cfg.Linger, defaultLinger)
	return &Backend{cfg: cfg, lifecycle: make(chan struct{}, 1)}
}

// Close stops the virtual display, if it runs. No session may be using it.
func (b *Backend) Close() error {
	b.stopIf(func() bool { return true })
	return nil
}

// Open connects a session to the display that want names, or to the machine's default. It may start
// the virtual display only if want.Virtual is set. Open implements screen.Backend.
func (b *Backend) Open(ctx context.Context, want screen.Want) (screen.Display, error) {
	d, err := b.openDisplay(ctx, want)
	if _, isVirtual := d.(*leasedDisplay); !isVirtual {
		return d, err
	}

	// The user may have lost the right to log in since another session started the display.
	if err := b.cfg.checkAccount(ctx, want); err != nil {
		_ = d.Close()
		return nil, err
	}
	return d, nil
}

// checkAccount refuses a desktop user who may not log in now.
func (cfg Config) checkAccount(ctx context.Context, want screen.Want) error {
	r := session.Request{OSUser: cfg.User, From: want.From}
	err := account.CheckOpen(r)
	if err == nil {
		err = pam.Check(ctx, r, cfg.HostFiles)
	}

	if refusal, ok := errors.AsType[*session.EndError](err); ok {
		reason, _, _ := strings.Cut(refusal.Reason, "; ") // its advice is for terminals
		return &screen.Unavailable{Said: words.VirtualFailed.Say(reason)}
	}
	if err != nil {
		return &screen.Unavailable{Said: words.VirtualFailed.Say(err.Error())}
	}
	return nil
}

// openDisplay chooses between the machine's own displays and the virtual one.
func (b *Backend) openDisplay(ctx context.Context, want screen.Want) (screen.Display, error) {
	// The inner backend may find the virtual display, so keep that running during the search.
	runningName, release, err := b.leaseIfRunning(ctx)
	if err != nil {
		return nil, err
	}

	if want.Virtual && want.Display == virtualName {
		defer release()
		return b.openVirtual(ctx, want)
	}

	d, err := b.cfg.Inner.Open(ctx, want)
	if err == nil && runningName == d.Name() {
		return &leasedDisplay{Display: d, release: release}, nil
	}
	defer release()

	var unavailable *screen.Unavailable
	switch {
	case err == nil:
		return b.leaseIfVirtual(d), nil
	case !want.Virtual || !errors.As(err, &unavailable):
		// A virtual display is not allowed, or would not help with this error.
		return nil, err
	case unavailable.Exists && b.cfg.User != "" && runningName == "":
		// A real desktop exists but cannot be shown. Add the virtual display to the alternatives
		// that err lists, so that the technician can choose it.
		unavailable.Displays = append(unavailable.Displays, screen.Named{Name: virtualName})
		return nil, err
	case unavailable.Exists || want.Display != "":
		// Never silently replace a real desktop, or a display that was requested by name.
		return nil, err
	}
	return b.openVirtual(ctx, want)
}

// virtualName is the name by which a viewer asks for the virtual display although the machine has
// a desktop.
const virtualName = "virtual"

// openVirtual opens the virtual display, and starts it first if necessary.
func (b *Backend) openVirtual(ctx context.Context, want screen.Want) (screen.Display, error) {
	name, started, release, err := b.leaseOrStart(ctx, want)
	if err != nil {
		return nil, err
	}

	want.Display = name
	d, err := b.cfg.Inner.Open(ctx, want)
	if err != nil {
		release()
		return nil, err
	}

	if desktop, ok := d.(backdropPainter); ok && started {
		if err := desktop.Backdrop("A virtual desktop", "Right-click for programs. It ends 15 minutes after the last viewer has left."); err != nil {
			b.cfg.Log.Warn("backdrop of the virtual display was not painted", "err", err)
		}
	}
	return &leasedDisplay{Display: d, release: release}, nil
}

// backdropPainter is a Display that can write an explanation on its empty desktop.
type backdropPainter interface {
	Backdrop(title, text string) error
}

// leaseIfRunning keeps the virtual display running until release is called. name is empty if the
// display is not running.
func (b *Backend) leaseIfRunning(ctx context.Context) (name string, release func(), err error) {
	if err := b.lockLifecycle(ctx); err != nil {
		return "", nil, err
	}
	defer b.unlockLifecycle()

	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running == nil || b.running.hasEnded() {
		return "", func() {}, nil
	}
	return b.running.name, b.addLease(b.running), nil
}

// leaseIfVirtual takes a lease for d if it is the virtual display, which another session may have
// started since leaseIfRunning.
func (b *Backend) leaseIfVirtual(d screen.Display) screen.Display {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running == nil || b.running.hasEnded() || b.running.name != d.Name() {
		return d
	}
	return &leasedDisplay{Display: d, release: b.addLease(b.running)}
}

// leaseOrStart takes a lease on the virtual display, and reports whether it had to start it. The
// caller calls release when its session ends.
func (b *Backend) leaseOrStart(ctx context.Context, want screen.Want) (name string, started bool, release func(), err error) {
	if err := b.lockLifecycle(ctx); err != nil {
		return "", false, nil, err
	}
	defer b.unlockLifecycle()

	b.mu.Lock()
	s := b.running
	b.mu.Unlock()
	if s == nil || s.hasEnded() {
		if s, err = startServer(ctx, b.cfg, want); err != nil {
			return "", false, nil, err
		}
		started = true
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if started {
		b.running = s
		b.leases = 0
	}
	return s.name, started, b.addLease(s), nil
}

// lockLifecycle acquires the lifecycle lock, unless ctx ends first.
func (b *Backend) lockLifecycle(ctx context.Context) error {
	select {
	case b.lifecycle <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (b *Backend) unlockLifecycle() { <-b.lifecycle }

// addLease counts a lease on s. The caller holds b.mu.
func (b *Backend) addLease(s *server) (release func()) {
	b.leases++
	if b.idle != nil {
		b.idle.Stop()
		b.idle = nil
	}
	return sync.OnceFunc(func() { b.dropLease(s) })
}

// dropLease removes a lease on s, and starts the time of lingering if it was the last.
func (b *Backend) dropLease(s *server) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running != s { // s has exited and been replaced, so its leases no longer count
		return
	}

	b.leases--
	if b.leases > 0 {
		return
	}
	var idle *time.Timer
	idle = time.AfterFunc(b.cfg.Linger, func() {
		b.stopIf(func() bool { return b.idle == idle }) // a new session may have arrived meanwhile
	})
	b.idle = idle
}

// stopIf stops the running display if isDue, which is called with b.mu held, says so.
func (b *Backend) stopIf(isDue func() bool) {
	b.lifecycle <- struct{}{}
	defer b.unlockLifecycle()

	b.mu.Lock()
	s := b.running
	stops := s != nil && isDue()
	if stops {
		b.running = nil
	}
	b.mu.Unlock()

	if stops {
		s.stop()
	}
}

// leasedDisplay is a connection to the virtual display. It has no local user to ask for consent or
// to notify, so it does not implement screen.Person.
type leasedDisplay struct {
	screen.Display
	release func()
}

// Close implements screen.Display.
func (d *leasedDisplay) Layout() (screen.Layout, error) {
	layout, err := d.Display.Layout()
	layout.Virtual = true
	return layout, err
}

func (d *leasedDisplay) Close() error {
	err := d.Display.Close()
	d.release()
	return err
}
