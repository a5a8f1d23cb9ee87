package forward

import (
	"context"
	"crypto/rand"
	"io"
	"net/netip"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
	"warren/session"
)

// listenerKey identifies a remote forward (like ssh -R), for which the device listens. A forward
// that reconnects repeats its token, and so gets its port back from its lost session.
type listenerKey struct {
	node  identity.NodeID
	token string
}

// serveListener opens the device's port, and announces each incoming connection to the technician
// under a random label. Their side then opens a side connection, an extra TCP connection of the
// session, with that label to carry it.
func (f *deviceForward) serveListener(ctx context.Context) error {
	key := listenerKey{f.sessionRequest.TechnicianNode, f.Token}
	l, err := f.bindPort(key)
	if err != nil {
		return f.sendRefusal(ctx, err)
	}
	defer f.kind.releaseListener(key, l)

	f.audit.noteListening(Address{f.Address.Host, l.Port()})
	if err := f.sendMessage(ctx, &warrenv1.ForwardReply{Port: uint32(l.Port())}); err != nil {
		return err
	}

	waiting := &pendingConns{byLabel: map[string]chan session.Conn{}}
	var listener sync.WaitGroup
	defer listener.Wait()
	listener.Go(func() {
		l.Serve(ctx, func(c io.ReadWriteCloser, from netip.AddrPort) {
			side, err := waiting.awaitSideConn(ctx, func(label string) error {
				return f.sendMessage(ctx, &warrenv1.ForwardIncoming{Label: []byte(label), From: from.String()})
			})
			f.audit.countConnection(err)
			if err != nil {
				session.Reset(c)
				return
			}

			defer context.AfterFunc(ctx, func() { session.Reset(side) })()
			_ = session.Join(c, side)
		}, func() { f.audit.countConnection(TooMany) })
	})

	return f.acceptSideConns(ctx, waiting.deliverSideConn)
}

// bindPort opens the port, and first closes the listener of the forward's earlier session, if any.
// Port 0, which means any port, is allowed only by a grant of every port.
func (f *deviceForward) bindPort(key listenerKey) (*Listener, error) {
	switch {
	case !f.sessionRequest.Rights.Ports.Contains(f.UDP, f.Address.Port):
		return nil, NotGranted
	case f.Address.Privileged():
		return nil, Privileged
	}

	k := f.kind
	k.mu.Lock()
	defer k.mu.Unlock()
	if earlier := k.listeners[key]; earlier != nil {
		earlier.Close()
	}

	l, err := k.network.Listen(f.UDP, f.Address)
	if err == nil && key.token != "" {
		k.listeners[key] = l
	}
	return l, err
}

func (k *Kind) releaseListener(key listenerKey, l *Listener) {
	l.Close()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.listeners[key] == l {
		delete(k.listeners, key)
	}
}

// pendingConns holds the announced connections that are waiting for their side connection.
type pendingConns struct {
	mu      sync.Mutex
	byLabel map[string]chan session.Conn
}

// awaitSideConn announces a new label and waits for the side connection that carries it.
func (p *pendingConns) awaitSideConn(ctx context.Context, announce func(label string) error) (session.Conn, error) {
	label := rand.Text()
	arrived := make(chan session.Conn, 1)
	p.mu.Lock()
	p.byLabel[label] = arrived
	p.mu.Unlock()

	if announce(label) == nil {
		select {
		case side := <-arrived:
			return side, nil
		case <-ctx.Done():
		case <-time.After(responseTimeout):
		}
	}

	if p.removeLabel(label) == nil {
		return <-arrived, nil // deliverSideConn won the race
	}
	return nil, TimedOut
}

func (p *pendingConns) deliverSideConn(side session.Conn, label string) {
	if arrived := p.removeLabel(label); arrived != nil {
		arrived <- side
		return
	}
	session.Reset(side)
}

func (p *pendingConns) removeLabel(label string) chan session.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer delete(p.byLabel, label)
	return p.byLabel[label]
}
