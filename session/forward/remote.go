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

// listenerKey names a remote forward across its sessions.
type listenerKey struct {
	node  identity.NodeID
	token string
}

// listen opens the device's port, and announces each connection to the technician.
func (s *served) listen(ctx context.Context) error {
	key := listenerKey{s.granted.TechnicianNode, s.Token}
	l, err := s.bind(key)
	if err != nil {
		return s.refuse(ctx, err)
	}
	defer s.kind.release(key, l)
	s.audit.listening(Address{s.Address.Host, l.Port()})
	if err := s.send(ctx, &warrenv1.ForwardReply{Port: uint32(l.Port())}); err != nil {
		return err
	}
	waiting := &announced{byLabel: map[string]chan session.Conn{}}
	var listener sync.WaitGroup
	defer listener.Wait()
	listener.Go(func() {
		l.Serve(ctx, func(c io.ReadWriteCloser, from netip.AddrPort) {
			side, err := waiting.await(ctx, func(label string) error {
				return s.send(ctx, &warrenv1.ForwardIncoming{Label: []byte(label), From: from.String()})
			})
			s.audit.count(err)
			if err != nil {
				session.Reset(c)
				return
			}
			defer context.AfterFunc(ctx, func() { session.Reset(side) })()
			_ = session.Join(c, side)
		}, func() { s.audit.count(TooMany) })
	})
	return s.accept(ctx, waiting.deliver)
}

// bind takes the port, from the forward's earlier session if need be. Only grants
// of every port contain port 0.
func (s *served) bind(key listenerKey) (*Listener, error) {
	switch {
	case !s.granted.Rights.Ports.Contains(s.UDP, s.Address.Port):
		return nil, NotGranted
	case s.Address.Privileged():
		return nil, Privileged
	}
	k := s.kind
	k.mu.Lock()
	defer k.mu.Unlock()
	if earlier := k.listeners[key]; earlier != nil {
		earlier.Close()
	}
	l, err := k.network.Listen(s.UDP, s.Address)
	if err == nil && key.token != "" {
		k.listeners[key] = l
	}
	return l, err
}

func (k *Kind) release(key listenerKey, l *Listener) {
	l.Close()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.listeners[key] == l {
		delete(k.listeners, key)
	}
}

// announced are the connections that wait for their side connection.
type announced struct {
	mu      sync.Mutex
	byLabel map[string]chan session.Conn
}

// await announces a new label and waits for the side connection that carries it.
func (a *announced) await(ctx context.Context, announce func(label string) error) (session.Conn, error) {
	label := rand.Text()
	arrived := make(chan session.Conn, 1)
	a.mu.Lock()
	a.byLabel[label] = arrived
	a.mu.Unlock()
	if announce(label) == nil {
		select {
		case side := <-arrived:
			return side, nil
		case <-ctx.Done():
		case <-time.After(answerTimeout):
		}
	}
	if a.take(label) == nil {
		return <-arrived, nil // deliver came first
	}
	return nil, TimedOut
}

func (a *announced) deliver(side session.Conn, label string) {
	if arrived := a.take(label); arrived != nil {
		arrived <- side
		return
	}
	session.Reset(side)
}

func (a *announced) take(label string) chan session.Conn {
	a.mu.Lock()
	defer a.mu.Unlock()
	defer delete(a.byLabel, label)
	return a.byLabel[label]
}
