package forwards

import (
	"context"
	"io"
	"net/netip"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
	"warren/session/forward"
)

const (
	// These bound the pause before a refused forward tries again; see clampPause. The pause after a
	// device's refusal may grow as long as maxPause, because each such refusal is an entry in the
	// audit log.
	minPause      = 250 * time.Millisecond
	maxLocalPause = 5 * time.Second
	maxPause      = 10 * time.Minute

	// minDeniedPause is the shortest pause after a refusal by the policy.
	minDeniedPause = 10 * time.Second
	// pageIdleTimeout is how long a forward made by OpenPage lasts without a connection.
	pageIdleTimeout = 30 * time.Minute
)

// entry is one forward of a Table. It outlives its sessions: it is active while it has a session,
// and waiting otherwise. It ends when it is stopped, when a person ends its session, or when it is
// refused and is not a kept forward.
//
//	waiting <--> active
//	   '-----------'--> ended
type entry struct {
	cfg          Config
	spec         *warrenv1.Forward // the forward as requested; read-only
	watcher      *watcher
	stop         context.CancelCauseFunc
	firstAttempt chan error // receives the outcome of the first attempt
	// retryNow cuts short the pause before the next attempt.
	retryNow chan struct{}
	// done is closed when the forward has ended.
	done chan struct{}

	mu        sync.Mutex
	port      uint16        // the listening port; fixed once it is chosen
	tunnel    *Tunnel       // nil while the forward is waiting
	connected chan struct{} // closed while there is a tunnel
	// err is the latest error, or nil.
	err error
	// since is when the forward last gained or lost its session.
	since       time.Time
	connections int
	idleTimer   *time.Timer // nil unless the lifetime is lifetimePage
}

func newEntry(cfg Config, spec *warrenv1.Forward, w *watcher, stop context.CancelCauseFunc) *entry {
	e := &entry{
		cfg: cfg, spec: spec, watcher: w, stop: stop, port: bindOf(spec).Port, since: time.Now(),
		firstAttempt: make(chan error, 1), retryNow: make(chan struct{}, 1), done: make(chan struct{}), connected: make(chan struct{}),
	}
	if spec.GetLifetime() == lifetimePage {
		e.idleTimer = time.AfterFunc(pageIdleTimeout, func() { stop(errEnded) })
	}
	return e
}

// run serves the forward, and retries after refusals. It returns the reason why the forward has
// ended.
func (e *entry) run(ctx context.Context) error {
	if e.idleTimer != nil {
		defer e.idleTimer.Stop()
	}

	for pause := minPause; ; pause = min(2*pause, maxPause) {
		began := time.Now()
		err := e.serveUntilRefused(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		// A kept forward retries after any refusal, and other forwards only after a conflict such
		// as a port in use.
		if isEndedByPerson(err) || e.spec.GetLifetime() != lifetimeKept && fault.KindOf(err) != fault.Conflict {
			return err
		}

		e.reportWaiting(err)
		// A forward that has lasted for a while starts again with the shortest pause.
		if time.Since(began) > time.Minute {
			pause = minPause
		}
		pause = clampPause(pause, e.spec.GetKind(), err)

		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-e.retryNow:
			pause = minPause
		case <-time.After(pause):
		}
	}
}

// clampPause returns pause within the bounds that apply after err, for a forward of the given kind.
func clampPause(pause time.Duration, kind string, err error) time.Duration {
	switch {
	case fault.Of(err).Reason == client.Locked: // the technician's key is locked, so no device was asked
		return min(pause, maxLocalPause)
	case fault.KindOf(err) == fault.Denied:
		return max(pause, minDeniedPause)
	// A forward that is not remote listens on this machine, so the refusal is typically a local
	// port in use.
	case kind != Remote:
		return min(pause, maxLocalPause)
	}
	return pause
}

// isEndedByPerson reports whether err says that an admin, or a person on either machine, ended the
// session.
func isEndedByPerson(err error) bool {
	code := fault.Of(err).Said.Code
	return code == fault.EndedHere || code == fault.EndedThere || code == fault.EndedByAdmin
}

// serveUntilRefused listens on the local port, if the forward has one, and opens one session after
// another until a session is refused. It always returns an error.
func (e *entry) serveUntilRefused(ctx context.Context) error {
	var listener sync.WaitGroup
	defer listener.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	if e.spec.GetKind() != Remote {
		at := bindOf(e.snapshot())
		l, err := e.cfg.Network.Listen(e.spec.GetUdp(), at)
		if err != nil {
			return listenFault(thisMachine, at, err)
		}
		e.withLock(func() { e.port = l.Port() })
		listener.Go(func() {
			l.Serve(ctx, func(c io.ReadWriteCloser, _ netip.AddrPort) { e.serveOutbound(ctx, c) }, func() { e.recordOutcome(ctx, errTooManyConnections) })
		})
	}

	return client.Reconnect(ctx, 0, func(ctx context.Context) error {
		err := e.runSession(ctx)
		// Any narrowing of the policy ends the session. Reconnect, because only the next attempt
		// shows whether this forward is affected.
		if fault.Of(err).Said.Code == fault.SessionRevoked {
			return fault.New(fault.Unavailable, "the policy has changed")
		}
		if ctx.Err() == nil && client.Interrupted(err) {
			e.reportWaiting(err)
		}
		return err
	})
}

// runSession opens one session and serves it until it ends. It always returns an error.
func (e *entry) runSession(ctx context.Context) error {
	f := e.snapshot()
	r := forward.Request{UDP: f.GetUdp(), Address: targetOf(f)}
	if f.GetKind() == Remote {
		r.Listen = true
		r.Address = bindOf(f)
		r.Token = f.GetId()
	}

	t, err := openTunnel(ctx, e.cfg.Opener, f.GetDevice(), client.SessionRequest{Device: f.GetDeviceId(), Reason: f.GetReason(), Detail: Describe(f)}, r)
	if err != nil {
		return err
	}
	defer t.Close()

	e.withLock(func() {
		if r.Listen {
			e.port = t.Port()
		}
		e.tunnel = t
		e.err = nil
		e.since = time.Now()
		close(e.connected)
	})
	trySend(e.firstAttempt, nil)
	trySend(e.watcher.changed, struct{}{})

	if r.Listen {
		err = t.Serve(ctx, e.serveInbound)
	} else {
		err = t.Wait(ctx)
	}

	err = sessionFault(f.GetDevice(), err)
	e.withLock(func() {
		e.tunnel = nil
		e.err = err
		e.since = time.Now()
		e.connected = make(chan struct{})
	})
	return err
}

// reportWaiting records and announces the reason why the forward has no session.
func (e *entry) reportWaiting(reason error) {
	e.withLock(func() { e.err = reason })
	trySend(e.firstAttempt, reason)
	trySend(e.watcher.changed, struct{}{})
}

func (e *entry) withLock(do func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	do()
}

// snapshot returns a copy of the forward with its current state.
func (e *entry) snapshot() *warrenv1.Forward {
	f := proto.CloneOf(e.spec)
	e.mu.Lock()
	defer e.mu.Unlock()

	f.Port = uint32(e.port)
	f.State = Waiting
	f.Since = e.since.UnixMilli()
	f.Connections = uint32(e.connections)
	if e.tunnel != nil {
		f.State, f.Session = Active, e.tunnel.session.ID().String()
	}
	if e.err != nil {
		f.Fault = &warrenv1.Fault{}
		_ = proto.Unmarshal(fault.Marshal(e.err), f.Fault) // cannot fail
		f.Error = f.GetFault().GetMessage()
	}
	return f
}
