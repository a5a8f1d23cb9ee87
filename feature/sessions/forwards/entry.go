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
	// Pauses before a forward that was refused tries again. Each refusal by a device
	// is an entry in the audit log, so those grow longer.
	firstPause     = 250 * time.Millisecond
	lastLocalPause = 5 * time.Second
	lastPause      = 10 * time.Minute

	// firstDeniedPause is the shortest pause after a refusal by the policy.
	firstDeniedPause = 10 * time.Second
	// pageIdle ends the forward of a page that has had no connection.
	pageIdle = 30 * time.Minute
)

// entry is one forward of a Table, over all its sessions.
//
//	waiting <--> active
//	   '-----------'--> ended: stopped, killed, or refused and not kept
type entry struct {
	cfg     Config
	spec    *warrenv1.Forward // as it was asked for; read only
	watcher *watcher
	stop    context.CancelCauseFunc
	first   chan error // the outcome of the first attempt
	retry   chan struct{}
	done    chan struct{}

	mu          sync.Mutex
	port        uint16        // once chosen, it stays
	tunnel      *Tunnel       // nil while it waits
	connected   chan struct{} // closed while there is a tunnel
	err         error
	since       time.Time
	connections int
	idle        *time.Timer // of a page
}

func newEntry(cfg Config, spec *warrenv1.Forward, w *watcher, stop context.CancelCauseFunc) *entry {
	e := &entry{
		cfg: cfg, spec: spec, watcher: w, stop: stop, port: bindOf(spec).Port, since: time.Now(),
		first: make(chan error, 1), retry: make(chan struct{}, 1), done: make(chan struct{}), connected: make(chan struct{}),
	}
	if spec.GetLifetime() == forPage {
		e.idle = time.AfterFunc(pageIdle, func() { stop(errEnded) })
	}
	return e
}

// run keeps the forward going, and tells why it has ended.
func (e *entry) run(ctx context.Context) error {
	if e.idle != nil {
		defer e.idle.Stop()
	}
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		began := time.Now()
		err := e.serve(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if killed(err) || e.spec.GetLifetime() != kept && fault.KindOf(err) != fault.Conflict {
			return err
		}
		e.waiting(err)
		if time.Since(began) > time.Minute {
			pause = firstPause
		}
		pause = boundPause(pause, e.spec.GetKind(), err)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-e.retry:
			pause = firstPause
		case <-time.After(pause):
		}
	}
}

// boundPause fits a pause to the error that a forward of that kind has met.
func boundPause(pause time.Duration, kind string, err error) time.Duration {
	switch {
	case fault.Of(err).Reason == client.Locked: // no device has been asked
		return min(pause, lastLocalPause)
	case fault.KindOf(err) == fault.Denied:
		return max(pause, firstDeniedPause)
	case kind != Remote:
		return min(pause, lastLocalPause)
	}
	return pause
}

// killed reports whether a person ended the session, on either machine or as an admin.
func killed(err error) bool {
	code := fault.Of(err).Said.Code
	return code == fault.EndedHere || code == fault.EndedThere || code == fault.EndedByAdmin
}

// serve holds the local port, and opens one session after another until it is
// refused. It never gives nil.
func (e *entry) serve(ctx context.Context) error {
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
		e.locked(func() { e.port = l.Port() })
		listener.Go(func() {
			l.Serve(ctx, func(c io.ReadWriteCloser, _ netip.AddrPort) { e.outbound(ctx, c) }, func() { e.outcome(ctx, errFull) })
		})
	}
	return client.Reconnect(ctx, 0, func(ctx context.Context) error {
		err := e.connect(ctx)
		// Any narrowing of the policy ends the session. The next one shows whether this
		// forward is affected.
		if fault.Of(err).Said.Code == fault.SessionRevoked {
			return fault.New(fault.Unavailable, "the policy has changed")
		}
		if ctx.Err() == nil && client.Interrupted(err) {
			e.waiting(err)
		}
		return err
	})
}

// connect runs one session to its end. It never gives nil.
func (e *entry) connect(ctx context.Context) error {
	f := e.snapshot()
	r := forward.Request{UDP: f.GetUdp(), Address: targetOf(f)}
	if f.GetKind() == Remote {
		r.Listen = true
		r.Address = bindOf(f)
		r.Token = f.GetId()
	}
	t, err := open(ctx, e.cfg.Opener, f.GetDevice(), client.SessionRequest{Device: f.GetDeviceId(), Reason: f.GetReason(), Detail: Describe(f)}, r)
	if err != nil {
		return err
	}
	defer t.Close()
	e.locked(func() {
		if r.Listen {
			e.port = t.Port()
		}
		e.tunnel = t
		e.err = nil
		e.since = time.Now()
		close(e.connected)
	})
	offer(e.first, nil)
	offer(e.watcher.changed, struct{}{})
	if r.Listen {
		err = t.Serve(ctx, e.inbound)
	} else {
		err = t.Wait(ctx)
	}
	err = sessionFault(f.GetDevice(), err)
	e.locked(func() {
		e.tunnel = nil
		e.err = err
		e.since = time.Now()
		e.connected = make(chan struct{})
	})
	return err
}

// waiting tells why the forward has no session.
func (e *entry) waiting(why error) {
	e.locked(func() { e.err = why })
	offer(e.first, why)
	offer(e.watcher.changed, struct{}{})
}

func (e *entry) locked(do func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	do()
}

// snapshot is the forward as it is now.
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
