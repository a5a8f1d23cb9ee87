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

// Dial connects to address, proves key, and accepts only the node want at the
// other end, speaking protocol.
func Dial(ctx context.Context, key identity.NodeKey, want identity.NodeID, protocol, address string) (*Conn, error) {
	return way{address: address}.dial(ctx, key, want, protocol)
}

// way leads to an address: through a web proxy, or directly where that is nil.
type way struct {
	address string
	proxy   *webproxy.Proxy
}

func (w way) connect(ctx context.Context) (net.Conn, error) {
	if w.proxy != nil {
		return w.proxy.Dial(ctx, w.address)
	}
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", w.address)
	if err != nil {
		return nil, &dialError{w.address, err}
	}
	return raw, nil
}

func (w way) dial(ctx context.Context, key identity.NodeKey, want identity.NodeID, protocol string) (*Conn, error) {
	address := w.address
	ctx, cancel := context.WithTimeout(ctx, DialTimeout)
	defer cancel()
	conf, err := identity.ClientConfig(key, []string{protocol}, want)
	if err != nil {
		return nil, err
	}
	raw, err := w.connect(ctx)
	if err != nil {
		return nil, err
	}
	t := tls.Client(raw, conf)
	if err := t.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		if w.proxy != nil && ctx.Err() == nil {
			return nil, w.proxy.Inspected(address, err)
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

// Busy tells that a dial got a connection, but the other end closed it during the handshake or did
// not finish that in time, as happens to a Listener with too many under way.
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

// dialError says in plain words why nobody was reached at an address.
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
	var late net.Error
	if errors.Is(cause, context.DeadlineExceeded) || errors.As(cause, &late) && late.Timeout() {
		return fmt.Sprintf("no answer from %s within %s", e.address, DialTimeout)
	}
	return fmt.Sprintf("%s: %v", e.address, cause)
}

// DialAny tries the addresses in order, the next one starting when the one
// before has failed or has been quiet for a short while; the first that
// answers wins.
func DialAny(ctx context.Context, key identity.NodeKey, want identity.NodeID, protocol string, addresses []string) (*Conn, error) {
	return DialVia(ctx, nil, key, want, protocol, addresses)
}

// DialVia is DialAny with a web proxy, which may be nil. Where an address can be reached in both
// ways, the proxy is tried first. If all fail, the error is the proxy's, as far as it has one.
func DialVia(ctx context.Context, via *webproxy.Proxy, key identity.NodeKey, want identity.NodeID, protocol string, addresses []string) (*Conn, error) {
	const headStart = 250 * time.Millisecond
	var ways []way
	for _, address := range addresses {
		proxied, direct := via.Ways(address)
		if proxied {
			ways = append(ways, way{address, via})
		}
		if direct {
			ways = append(ways, way{address, nil})
		}
	}
	if len(ways) == 0 {
		return nil, fmt.Errorf("no address of %s is known", want.Short())
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn *Conn
		err  error
	}
	results := make(chan result, len(ways))
	next := 0
	open := 0
	start := func() {
		w := ways[next]
		next++
		open++
		go func() { // ends with ctx; the buffer takes its result
			c, err := w.dial(ctx, key, want, protocol)
			results <- result{c, err}
		}()
	}
	start()
	var last error
	for open > 0 {
		var timer <-chan time.Time
		if next < len(ways) {
			timer = time.After(headStart)
		}
		select {
		case r := <-results:
			open--
			if r.err == nil {
				go drain(results, open, func(r result) {
					if r.conn != nil {
						_ = r.conn.Close()
					}
				})
				return r.conn, nil
			}
			if weight(r.err) >= weight(last) {
				last = r.err
			}
			if next < len(ways) {
				start()
			}
		case <-timer:
			start()
		}
	}
	return nil, last
}

// weight is how much an error tells about why no way led anywhere.
func weight(err error) int {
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

func drain[T any](results <-chan T, n int, drop func(T)) {
	for range n {
		drop(<-results)
	}
}
