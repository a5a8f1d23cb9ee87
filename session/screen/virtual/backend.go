package virtual

import (
	"context"
	"errors"
	"image"
	"log/slog"
	"sync"

	"warren/session"
	"warren/session/account"
	"warren/session/screen"
	"warren/session/screen/words"
)

// Config says where displays come from.
type Config struct {
	// Inner opens the displays that there are.
	Inner screen.Backend
	// User is as whom the display runs, where the node is root; empty is nobody.
	User string
	// HostFiles is for a node that a service manager lets see a part of the files
	// only: programs on the display see, and may change, what others may.
	HostFiles bool
	// Log is for the device's own log; nil is silence.
	Log *slog.Logger
}

// Backend is the inner one, and a display of its own where that has none.
//
//	none --lease--> starting --> running, of so many leases --last one ends--> stopping --> none
//
// Whoever starts or stops it has turn; others wait for that, or for their end.
type Backend struct {
	cfg  Config
	turn chan struct{}

	mu      sync.Mutex
	running *server
	leases  int
}

// New makes the backend.
func New(cfg Config) *Backend {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Backend{cfg: cfg, turn: make(chan struct{}, 1)}
}

// Open implements screen.Backend.
func (b *Backend) Open(ctx context.Context, want screen.Want) (screen.Display, error) {
	d, err := b.open(ctx, want)
	if _, virtual := d.(*display); !virtual {
		return d, err
	}

	// The account may have been closed since another session started the display.
	if err := b.cfg.checkAccount(); err != nil {
		_ = d.Close()
		return nil, err
	}
	return d, nil
}

// checkAccount refuses a desktop user who may not log in now.
func (cfg Config) checkAccount() error {
	if err := account.CheckOpen(session.Request{OSUser: cfg.User}); err != nil {
		return &screen.Unavailable{Said: words.VirtualFailed.Say(err.Error())}
	}
	return nil
}

func (b *Backend) open(ctx context.Context, want screen.Want) (screen.Display, error) {
	// Held while the inner one looks, which may find the display of this backend:
	// it is not to end just then.
	own, end, err := b.hold(ctx)
	if err != nil {
		return nil, err
	}
	if want.Virtual && want.Display == virtualName {
		defer end()
		return b.openOwn(ctx, want)
	}
	d, err := b.cfg.Inner.Open(ctx, want)
	if err == nil && own == d.Name() {
		return &display{Display: d, end: end}, nil
	}
	defer end()
	var none *screen.Unavailable
	switch {
	case err == nil:
		return b.leased(d), nil
	case !want.Virtual || !errors.As(err, &none):
		return nil, err
	case none.Exists && b.cfg.User != "" && own == "":
		none.Displays = append(none.Displays, screen.Named{Name: virtualName})
		return nil, err
	case none.Exists || want.Display != "":
		return nil, err
	}
	return b.openOwn(ctx, want)
}

// virtualName is the name by which a viewer asks for the virtual display although the machine has a desktop.
const virtualName = "virtual"

// openOwn opens the display of this backend, and starts it if it does not run.
func (b *Backend) openOwn(ctx context.Context, want screen.Want) (screen.Display, error) {
	name, fresh, end, err := b.lease(ctx, want.Size)
	if err != nil {
		return nil, err
	}
	want.Display = name
	d, err := b.cfg.Inner.Open(ctx, want)
	if err != nil {
		end()
		return nil, err
	}
	if desktop, ok := d.(backdropped); ok && fresh {
		if err := desktop.Backdrop("A virtual desktop", "Right-click for programs. It ends when nobody looks any more."); err != nil {
			b.cfg.Log.Warn("backdrop of the virtual display was not painted", "err", err)
		}
	}
	return &display{Display: d, end: end}, nil
}

// backdropped is a Display whose empty desktop can say what it is.
type backdropped interface {
	Backdrop(title, text string) error
}

// hold keeps the display that runs, if one does, from ending before end.
func (b *Backend) hold(ctx context.Context) (name string, end func(), err error) {
	if err := b.await(ctx); err != nil {
		return "", nil, err
	}
	defer b.yield()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running == nil || b.running.ended() {
		return "", func() {}, nil
	}
	return b.running.name, b.take(b.running), nil
}

// leased keeps a display that has become this backend's since hold from ending
// under a session.
func (b *Backend) leased(d screen.Display) screen.Display {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running == nil || b.running.ended() || b.running.name != d.Name() {
		return d
	}
	return &display{Display: d, end: b.take(b.running)}
}

// lease gives the display of this backend, started where it does not run: then
// it is fresh. end is called once, when the session does.
func (b *Backend) lease(ctx context.Context, size image.Point) (name string, fresh bool, end func(), err error) {
	if err := b.await(ctx); err != nil {
		return "", false, nil, err
	}
	defer b.yield()
	b.mu.Lock()
	s := b.running
	b.mu.Unlock()
	if s == nil || s.ended() {
		if s, err = start(ctx, b.cfg, size); err != nil {
			return "", false, nil, err
		}
		fresh = true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if fresh {
		b.running = s
		b.leases = 0
	}
	return s.name, fresh, b.take(s), nil
}

// await waits for the turn, which yield gives up.
func (b *Backend) await(ctx context.Context) error {
	select {
	case b.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (b *Backend) yield() { <-b.turn }

// take counts a session on s, b.mu held.
func (b *Backend) take(s *server) (end func()) {
	b.leases++
	return sync.OnceFunc(func() {
		if !b.leave(s) {
			return
		}
		b.turn <- struct{}{}
		defer b.yield()
		b.mu.Lock()
		last := b.running == s && b.leases == 0 // still
		if last {
			b.running = nil
		}
		b.mu.Unlock()
		if last {
			s.stop()
		}
	})
}

// leave counts a session less on s, and tells whether it was the last.
func (b *Backend) leave(s *server) (last bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running != s {
		return false
	}
	b.leases--
	return b.leases == 0
}

// display is one that nobody sits at: it is no screen.Person.
type display struct {
	screen.Display
	end func()
}

// Close implements screen.Display.
func (d *display) Close() error {
	err := d.Display.Close()
	d.end()
	return err
}
