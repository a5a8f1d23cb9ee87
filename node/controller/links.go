package controller

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
)

const (
	// maxRequest bounds what is passed on to a controller, in bytes.
	maxRequest = 16 << 20
	// A controller that cannot answer just now says so by this header, and by this
	// reason: the next one is asked.
	notReadyHeader, NotReady = "Warren-Not-Ready", "not-ready"
)

// Links are this machine's connections to the controllers, one to each.
type Links struct {
	// Controllers lists them, the most promising first; this machine too if it is one.
	Controllers func() []identity.NodeID
	// Connect prepares the way to one.
	Connect func(identity.NodeID) *http.Transport
	// Reachable tells whether any of them is heard from just now.
	Reachable func() bool

	mu       sync.Mutex
	open     map[identity.NodeID]*http.Transport
	answered identity.NodeID // the last one that did
	conns    []net.Conn      // the newest that were made
}

// To is the way to one controller.
func (l *Links) To(id identity.NodeID) Link {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil {
		l.open = map[identity.NodeID]*http.Transport{}
	}
	if l.open[id] == nil {
		l.open[id] = l.Connect(id)
		l.remember(l.open[id])
		dialOnce(l.open[id])
	}
	return Link{l.open[id]}
}

// Link is the connection to one controller.
type Link struct{ *http.Transport }

// largestFrame bounds the HTTP/2 frames and TLS records of a request's body. A controller keeps
// buffers for the largest of each that a connection has carried, up to 48 KiB for each machine.
const largestFrame = 1 << 10

// bulkBody is the size from which a body goes in large frames all the same. Few machines send such
// bodies, and small frames took a quarter of the processor time of a device with a busy recording.
const bulkBody = 256 << 10

// RoundTrip implements http.RoundTripper.
func (l Link) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil || r.Body == http.NoBody || r.ContentLength >= bulkBody {
		return l.Transport.RoundTrip(r)
	}
	framed := *r
	framed.Body = smallReads{r.Body}
	return l.Transport.RoundTrip(&framed)
}

// smallReads is a body whose reads are short. The transport sends each as a frame.
type smallReads struct{ io.ReadCloser }

func (b smallReads) Read(p []byte) (int, error) {
	return b.ReadCloser.Read(p[:min(len(p), largestFrame)])
}

// remember notes the connections that t makes, so that Reconnect can close them.
func (l *Links) remember(t *http.Transport) {
	const most = 32
	dial := t.DialContext
	if dial == nil {
		return
	}
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err == nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.conns = append(l.conns[max(0, len(l.conns)-most):], c)
		}
		return c, err
	}
}

// dialOnce has requests that begin together share one dial, and its failure. A machine that
// starts has half a dozen of them, and each would cost the controller a handshake.
func dialOnce(t *http.Transport) {
	const together = 50 * time.Millisecond
	dial := t.DialContext
	if dial == nil {
		return
	}
	type failure struct {
		err error
		at  time.Time
	}
	var last atomic.Pointer[failure]
	t.MaxConnsPerHost = 1
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if f := last.Load(); f != nil && time.Since(f.at) < together {
			return nil, f.err
		}
		began := time.Now()
		c, err := dial(ctx, network, address)
		if err != nil && ctx.Err() == nil && time.Since(began) > together { // a quick one keeps nobody waiting
			last.Store(&failure{err, time.Now()})
		}
		return c, err
	}
}

// Reconnect ends the connections, which lead nowhere once this machine has moved or slept.
func (l *Links) Reconnect() {
	l.mu.Lock()
	conns := l.conns
	l.conns = nil
	l.mu.Unlock()
	for _, c := range conns {
		_ = c.Close()
	}
}

// Member is the service of one controller for members, on the connection that all share.
func (l *Links) Member(id identity.NodeID) warrenv1connect.ControllerServiceClient {
	return warrenv1connect.NewControllerServiceClient(rpc.Client(&http.Client{Transport: l.To(id)}, URL, client.Uncompressed()...))
}

// RoundTrip sends a request to the controller whose NodeID is its host.
func (l *Links) RoundTrip(r *http.Request) (*http.Response, error) {
	id, err := identity.ParseNodeID(r.URL.Host)
	if err != nil || !slices.Contains(l.Controllers(), id) {
		return nil, fault.New(fault.NotFound, "%.40q is not a controller", r.URL.Host)
	}
	return l.To(id).RoundTrip(r)
}

// Do sends a request to the first controller that answers it. It stays with that
// one, so that a person reads what they have just written. A request that must not
// take effect twice goes no further than the first that may have got it.
func (l *Links) Do(r *http.Request) (*http.Response, error) {
	body, err := bodyOf(r)
	if err != nil {
		return nil, err
	}
	var silent, refusal error
	for _, id := range l.order() {
		again := r.Clone(r.Context())
		again.Body = io.NopCloser(bytes.NewReader(body))
		again.ContentLength = int64(len(body))
		again.GetBody = nil
		res, err := Attempt(l.To(id), again)
		if errors.Is(err, ErrInDoubt) {
			return nil, err
		}
		if err != nil {
			silent = err
			continue
		}
		if err := unable(res); err != nil {
			refusal = err
			_ = res.Body.Close()
			continue
		}
		l.mu.Lock()
		l.answered = id
		l.mu.Unlock()
		return res, nil
	}
	l.mu.Lock()
	l.answered = identity.NodeID{}
	l.mu.Unlock()
	if refusal != nil {
		return nil, refusal
	}
	return nil, client.Unanswered(silent)
}

// ErrInDoubt is the failure of a request that may have taken effect.
var ErrInDoubt = errors.New("the connection to the controller broke, so the test notification may or may not have been sent")

// Attempt sends r. It fails with ErrInDoubt where r may have arrived and must not be
// repeated. That holds for a test notification alone: all else reads, or counts once.
func Attempt(way http.RoundTripper, r *http.Request) (*http.Response, error) {
	if r.URL.Path != fleetv1connect.NotifyServiceTestProcedure {
		return way.RoundTrip(r)
	}
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	res, err := way.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	if err != nil && connected.Load() {
		return nil, fault.New(fault.Unavailable, "%w", ErrInDoubt).Try("again if it does not arrive")
	}
	return res, err
}

func (l *Links) order() []identity.NodeID {
	all := l.Controllers()
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.Index(all, l.answered); i > 0 {
		return slices.Concat(all[i:i+1], all[:i], all[i+1:])
	}
	return all
}

func bodyOf(r *http.Request) ([]byte, error) {
	if r.Body == nil {
		return nil, nil
	}
	defer r.Body.Close()
	body, err := io.ReadAll(io.LimitReader(r.Body, maxRequest+1))
	if len(body) > maxRequest {
		return nil, fault.New(fault.Invalid, "the request is larger than %d MiB", maxRequest>>20).Try("several smaller ones")
	}
	return body, err
}

// unable is why a controller did not deal with a request, where another one might.
func unable(res *http.Response) error {
	switch {
	case res.Header.Get(notReadyHeader) != "":
		said, _, _ := strings.Cut(fault.Of(refusalIn(res)).Message, "; try: ")
		return fault.New(fault.Unavailable, "%s", said).Try("again in a moment, then warren status on a controller")
	case res.Header.Get(ServedHeader) != "":
		return nil
	case res.StatusCode == http.StatusNotFound:
		return fault.New(fault.Unavailable, "the controllers run a version of warren without monitoring, or too old for this").Try("again once one of them is upgraded")
	default:
		return fault.New(fault.Unavailable, "no controller is ready to answer").Try("warren status")
	}
}
