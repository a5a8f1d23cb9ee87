package win32

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"

	"warren/session/screen"
	"warren/session/screen/notice"
	"warren/session/screen/words"
)

// Config says how a backend starts its helpers.
type Config struct {
	// Helper is the command that starts this binary so that it calls RunHelper: the path, the
	// process name, and further arguments. If it is empty, the running executable is used.
	Helper []string
	// Log is the device's own log. If it is nil, nothing is logged.
	Log *slog.Logger
}

// Backend opens this machine's screens for remote desktop viewers. A display is one Windows logon
// session. A service cannot reach a session's screen directly, so for each viewer the backend
// starts a helper process in that session.
type Backend struct {
	cfg          Config
	listSessions func(only uint32) ([]winSession, error)
	bannerRows   notice.Rows  // keeps the banners that announce concurrent viewers from overlapping
	seatCount    atomic.Int32 // how many technicians can send input
}

// New returns a backend.
func New(cfg Config) *Backend {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Backend{cfg: cfg, listSessions: listSessions}
}

// Open starts a helper in the Windows session that want names, or in the default one. It implements
// screen.Backend.
func (b *Backend) Open(ctx context.Context, want screen.Want) (screen.Display, error) {
	all, err := b.listSessions(allSessions)
	if err != nil {
		return nil, unavailableError(err)
	}
	s, err := chooseSession(all, want.Display)
	if err != nil {
		return nil, err
	}

	d := &display{backend: b, session: s, displays: toDisplays(all), woken: make(chan struct{}, 1)}
	if d.helper, err = b.startHelper(s, d.handleReport); err != nil {
		return nil, unavailableError(err)
	}

	// watchSession cancels d.ctx when ctx ends, so that the cause is always screen.ErrGone.
	d.ctx, d.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	d.goroutines.Go(func() { d.watchSession(ctx) })

	// Check that the helper runs.
	if _, err := d.helper.sendWithTimeout(d.ctx, request{Op: opGreet}); err != nil {
		_ = d.Close()
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		return nil, unavailableError(err)
	}
	return d, nil
}

func (b *Backend) startHelper(s winSession, onReport func(report)) (*helperProcess, error) {
	program := b.cfg.Helper
	if len(program) < 2 {
		path, err := os.Executable()
		if err != nil {
			return nil, fmt.Errorf("find this program: %w", err)
		}
		program = []string{path, path}
	}
	return startProcess(program, s.id, onReport)
}

// unavailableError wraps err in a message that tells the technician why there is no picture.
func unavailableError(err error) error {
	var r refusal // a helper's error that already has such a message
	if errors.As(err, &r) {
		return &screen.Unavailable{Said: r.message}
	}
	return &screen.Unavailable{Said: words.NoCapture.Say(err.Error())}
}

// Look returns the names of the displays that this process can open, or an error if there is none.
func (b *Backend) Look(context.Context) (names []string, err error) {
	all, err := b.listSessions(allSessions)
	if err != nil {
		return nil, unavailableError(err)
	}

	for _, s := range all {
		names = append(names, s.displayName())
	}
	const defaultDisplay = ""
	_, err = chooseSession(all, defaultDisplay)
	return names, err
}
