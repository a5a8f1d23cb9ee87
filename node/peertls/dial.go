package peertls

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"warren/internal/webproxy"
	"warren/mesh/identity"
)

// DialTimeout bounds one attempt to reach one address.
const DialTimeout = 5 * time.Second

// Dial opens a TLS connection to address and authenticates with key. It fails unless the other end
// is the node want and speaks protocol.
func Dial(ctx context.Context, key identity.NodeKey, want identity.NodeID, protocol, address string) (*Conn, error) {
	return dialRoute{address: address}.dialTLS(ctx, key, want, protocol)
}

// dialRoute is an address, and the web proxy to reach it through. A nil proxy means a direct
// connection.
type dialRoute struct {
	address string
	proxy   *webproxy.Proxy
}

func (r dialRoute) dialTCP(ctx context.Context) (net.Conn, error) {
	if r.proxy != nil {
		return r.proxy.Dial(ctx, r.address)
	}

	raw, err := new(net.Dialer).DialContext(ctx, "tcp", r.address)
	if err != nil {
		return nil, &dialError{r.address, err}
	}
	return raw, nil
}

func (r dialRoute) dialTLS(ctx context.Context, key identity.NodeKey, want identity.NodeID, protocol string) (*Conn, error) {
	address := r.address
	ctx, cancel := context.WithTimeout(ctx, DialTimeout)
	defer cancel()

	conf, err := identity.ClientConfig(key, []string{protocol}, want)
	if err != nil {
		return nil, err
	}
	raw, err := r.dialTCP(ctx)
	if err != nil {
		return nil, err
	}

	t := tls.Client(raw, conf)
	if err := t.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		if r.proxy != nil && ctx.Err() == nil {
			return nil, r.proxy.InspectionError(address, err) // explains the failure in terms of the proxy
		}
		return nil, &dialError{address, err}
	}

	c, err := newConn(t)
	if err != nil {
		_ = t.Close()
		return nil, err
	}
	if c.protocol != protocol {
		_ = t.Close()
		return nil, fmt.Errorf("%s at %s does not speak %s", want.Short(), address, protocol)
	}
	return c, nil
}

// Busy reports whether a dial connected, but the other end closed the connection during the
// handshake or did not finish it in time. A Listener does this when it has too many handshakes
// under way.
func Busy(err error) bool {
	var dial *dialError
	if !errors.As(err, &dial) {
		return false
	}

	var op *net.OpError
	if errors.As(dial.err, &op) {
		return op.Op == "read" || op.Op == "write"
	}
	return errors.Is(dial.err, io.EOF) || errors.Is(dial.err, context.DeadlineExceeded)
}

// dialError explains in plain words why an address could not be reached.
type dialError struct {
	address string
	err     error
}

func (e *dialError) Unwrap() error { return e.err }

func (e *dialError) Error() string {
	cause := e.err
	var op *net.OpError
	if errors.As(cause, &op) {
		cause = op.Err
	}
	var call *os.SyscallError
	if errors.As(cause, &call) {
		cause = call.Err
	}

	var netErr net.Error
	isTimeout := errors.As(cause, &netErr) && netErr.Timeout()
	if isTimeout || errors.Is(cause, context.DeadlineExceeded) {
		return fmt.Sprintf("no answer from %s within %s", e.address, DialTimeout)
	}
	return fmt.Sprintf("%s: %v", e.address, cause)
}

// DialAny dials the addresses in order, and returns the first connection that succeeds. Each dial
// starts when the previous dial has failed or has had a short head start.
func DialAny(ctx context.Context, key identity.NodeKey, want identity.NodeID, protocol string, addresses []string) (*Conn, error) {
	return DialVia(ctx, nil, key, want, protocol, addresses)
}

// DialVia races staggered dials to the addresses, and returns the first connection that succeeds.
// via is a web proxy, or nil. If an address can be reached both through the proxy and directly, the
// proxy is tried first. If all dials fail, it returns the most informative error, preferring the
// proxy's error to an ordinary failure.
func DialVia(ctx context.Context, via *webproxy.Proxy, key identity.NodeKey, want identity.NodeID, protocol string, addresses []string) (*Conn, error) {
	const headStart = 250 * time.Millisecond
	var routes []dialRoute
	for _, address := range addresses {
		proxied, direct := via.RoutesTo(address)
		if proxied {
			routes = append(routes, dialRoute{address, via})
		}
		if direct {
			routes = append(routes, dialRoute{address, nil})
		}
	}
	if len(routes) == 0 {
		return nil, fmt.Errorf("no address of %s is known", want.Short())
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn *Conn
		err  error
	}
	results := make(chan result, len(routes))
	next := 0
	pending := 0
	start := func() {
		route := routes[next]
		next++
		pending++
		go func() { // ends with ctx; the buffered channel never blocks it
			c, err := route.dialTLS(ctx, key, want, protocol)
			results <- result{c, err}
		}()
	}

	start()
	var bestErr error
	for pending > 0 {
		var timer <-chan time.Time
		if next < len(routes) {
			timer = time.After(headStart)
		}
		select {
		case r := <-results:
			pending--
			if r.err == nil {
				// Close the connections of any dials that succeed later.
				go drainResults(results, pending, func(r result) {
					if r.conn != nil {
						_ = r.conn.Close()
					}
				})
				return r.conn, nil
			}

			if errorRank(r.err) >= errorRank(bestErr) {
				bestErr = r.err
			}
			if next < len(routes) {
				start()
			}
		case <-timer:
			start()
		}
	}
	return nil, bestErr
}

// errorRank ranks a dial error by how much it says about the cause. Higher is more informative.
func errorRank(err error) int {
	var proxy *webproxy.Error
	var wrongNode *identity.WrongNodeError
	switch {
	case errors.As(err, &wrongNode):
		return 3
	case !errors.As(err, &proxy):
		return 0
	case !proxy.Refused:
		return 1
	}
	return 2
}

func drainResults[T any](results <-chan T, n int, drop func(T)) {
	for range n {
		drop(<-results)
	}
}
