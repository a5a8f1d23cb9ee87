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
	// maxRequest bounds the body of a request that is forwarded to a controller, in bytes.
	maxRequest = 16 << 20
	// notReadyHeader marks the response of a controller that cannot serve a request at the moment.
	// The client then tries the next controller.
	notReadyHeader = "Warren-Not-Ready"
	// NotReady is the error reason that sets notReadyHeader.
	NotReady = "not-ready"
)

// Links are this machine's connections to the controllers, one to each.
type Links struct {
	// Controllers lists the controllers, the most promising first. It includes this machine if it
	// is a controller.
	Controllers func() []identity.NodeID
	// Connect creates the transport to one controller.
	Connect func(identity.NodeID) *http.Transport
	// Reachable reports whether any controller is currently responding.
	Reachable func() bool

	mu         sync.Mutex
	transports map[identity.NodeID]*http.Transport
	lastUsed   identity.NodeID // the controller that served the last request
	conns      []net.Conn      // the most recently dialled connections
}

// To returns the link to one controller, and creates it on first use.
func (l *Links) To(id identity.NodeID) Link {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.transports == nil {
		l.transports = map[identity.NodeID]*http.Transport{}
	}
	if l.transports[id] == nil {
		l.transports[id] = l.Connect(id)
		// After IdleConnTimeout, net/http would dial again although streams are open, and discard the
		// new connection. The controller closes the connections that are really idle.
		l.transports[id].IdleConnTimeout = 0
		l.trackConns(l.transports[id])
		shareDials(l.transports[id])
	}
	return Link{l.transports[id]}
}

// Link is the connection to one controller.
type Link struct{ *http.Transport }

// largestFrame bounds the HTTP/2 frames and TLS records of a request's body. A controller keeps
// buffers for the largest of each that a connection has carried, up to 48 KiB for each machine.
const largestFrame = 1 << 10

// bulkBody is the size from which a body is sent in large frames anyway. Few machines send such
// bodies, and small frames took a quarter of the CPU time of a device with a busy recording.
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

// trackConns records the connections that t dials, so that Reconnect can close them.
func (l *Links) trackConns(t *http.Transport) {
	const limit = 32
	dial := t.DialContext
	if dial == nil {
		return
	}

	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err == nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.conns = append(l.conns[max(0, len(l.conns)-limit):], c)
		}
		return c, err
	}
}

// shareDials makes requests that begin together share one dial, and its failure. A starting machine
// sends half a dozen requests, and each dial would cost the controller a handshake.
func shareDials(t *http.Transport) {
	const shareWindow = 50 * time.Millisecond
	dial := t.DialContext
	if dial == nil {
		return
	}

	type failure struct { // of the last slow dial
		err error
		at  time.Time
	}
	var last atomic.Pointer[failure]
	t.MaxConnsPerHost = 1

	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if f := last.Load(); f != nil && time.Since(f.at) < shareWindow {
			return nil, f.err
		}

		began := time.Now()
		c, err := dial(ctx, network, address)
		if err != nil && ctx.Err() == nil && time.Since(began) > shareWindow { // a quick failure delays no other request
			last.Store(&failure{err, time.Now()})
		}
		return c, err
	}
}

// Reconnect closes the connections, which are dead after this machine has changed networks or
// slept.
func (l *Links) Reconnect() {
	l.mu.Lock()
	conns := l.conns
	l.conns = nil
	l.mu.Unlock()

	for _, c := range conns {
		_ = c.Close()
	}
}

// Member returns a client of one controller's service for members. It uses the shared connection.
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

// Do sends a request to each controller in turn until one serves it. Later requests try that
// controller first, so that users read their own writes. A request that must not take effect twice
// is not retried once a controller may have received it.
func (l *Links) Do(r *http.Request) (*http.Response, error) {
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}

	// A controller's own refusal is more informative than a connection error, so it is preferred.
	var transportErr, refusal error
	for _, id := range l.preferredOrder() {
		attempt := r.Clone(r.Context())
		attempt.Body = io.NopCloser(bytes.NewReader(body))
		attempt.ContentLength = int64(len(body))
		attempt.GetBody = nil

		res, err := Attempt(l.To(id), attempt)
		if errors.Is(err, ErrInDoubt) {
			return nil, err
		}
		if err != nil {
			// An attempt that may have arrived says more about the outcome than one that cannot have.
			if transportErr == nil || fault.Of(err).Reason != client.Unreached {
				transportErr = err
			}
			continue
		}
		if err := checkServed(res); err != nil {
			refusal = err
			_ = res.Body.Close()
			continue
		}

		l.mu.Lock()
		l.lastUsed = id
		l.mu.Unlock()
		return res, nil
	}

	l.mu.Lock()
	l.lastUsed = identity.NodeID{}
	l.mu.Unlock()
	switch {
	case refusal == nil:
		return nil, client.Unanswered(transportErr)
	case transportErr != nil && fault.Of(transportErr).Reason != client.Unreached:
		return nil, fault.Of(refusal).Says(fault.InDoubt) // another controller may have received it
	}
	return nil, refusal
}

// ErrInDoubt is the failure of a request that may have taken effect.
var ErrInDoubt = errors.New("the connection to the controller broke, so the test notification may or may not have been sent")

// Attempt sends r once. It fails with ErrInDoubt if r may have arrived and must not be repeated.
// This applies only to test notifications: every other request is a read or is idempotent.
func Attempt(transport http.RoundTripper, r *http.Request) (*http.Response, error) {
	if r.URL.Path != fleetv1connect.NotifyServiceTestProcedure {
		return transport.RoundTrip(r)
	}

	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	res, err := transport.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	if err != nil && connected.Load() {
		return nil, fault.New(fault.Unavailable, "%w", ErrInDoubt).Try("again if it does not arrive").Says(fault.InDoubt)
	}
	return res, err
}

// preferredOrder returns the controllers, beginning with the controller that served the last
// request.
func (l *Links) preferredOrder() []identity.NodeID {
	all := l.Controllers()
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.Index(all, l.lastUsed); i > 0 {
		return slices.Concat(all[i:i+1], all[:i], all[i+1:])
	}
	return all
}

func readBody(r *http.Request) ([]byte, error) {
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

// TooOld is the reason of an error if the controllers lack the route of a request.
const TooOld = "controllers-too-old"

// checkServed returns an error if the controller did not serve the request and another controller
// might.
func checkServed(res *http.Response) error {
	switch {
	case res.Header.Get(notReadyHeader) != "":
		message, _, _ := strings.Cut(fault.Of(decodeRefusal(res)).Message, "; try: ")
		return fault.New(fault.Unavailable, "%s", message).Try("again in a moment, then warren status on a controller").Says(fault.ControllerNotReady)
	case res.Header.Get(ServedHeader) != "": // a route has handled it, even if with an error
		return nil
	case res.StatusCode == http.StatusNotFound: // an older controller lacks the route
		return fault.New(fault.Unavailable, "the controllers run a version of warren that is too old for this").
			Because(TooOld).Try("again once one of them is upgraded").Says(fault.ControllersOutdated)
	default:
		return fault.New(fault.Unavailable, "no controller is ready to answer").Try("warren status").Says(fault.ControllerNotReady)
	}
}
