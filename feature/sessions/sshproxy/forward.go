package sshproxy

import (
	"cmp"
	"context"
	"math"
	"net/netip"

	"golang.org/x/crypto/ssh"

	"warren/feature/sessions/forwards"
	"warren/node/fault"
	"warren/session"
	"warren/session/forward"
)

// tcpipChannel opens direct-tcpip and forwarded-tcpip (RFC 4254, section 7.2).
type tcpipChannel struct {
	Host       string
	Port       uint32
	OriginHost string
	OriginPort uint32
}

func onlyTCP() error {
	return fault.New(fault.Invalid, "only TCP ports can be forwarded, not Unix sockets or tunnel devices").Try("the device's own sshd, through warren proxy DEVICE 22")
}

func (s *server) serveDirect(ctx context.Context, open ssh.NewChannel) {
	conn, err := s.dial(ctx, open.ExtraData())
	if err != nil {
		reason := ssh.ConnectionFailed
		if fault.KindOf(err) == fault.Denied {
			reason = ssh.Prohibited
		}
		_ = open.Reject(reason, s.sentence(err))
		return
	}
	defer conn.Close()
	if ch, requests, err := open.Accept(); err == nil {
		s.join(ch, requests, conn)
	}
}

func (s *server) dial(ctx context.Context, payload []byte) (session.Conn, error) {
	var to tcpipChannel
	if ssh.Unmarshal(payload, &to) != nil || to.Port > math.MaxUint16 {
		return nil, errMalformed
	}
	tunnel, err := s.dialer.get(func() (*forwards.Tunnel, error) {
		tunnel, err := forwards.OpenDialer(ctx, s.Opener, s.Device, "ssh")
		if err == nil {
			s.running.Go(func() {
				defer tunnel.Close()
				s.end(tunnel.Wait(ctx)) // so that ssh -N ends, and can be restarted
			})
		}
		return tunnel, err
	})
	if err != nil {
		return nil, err
	}
	return tunnel.Dial(ctx, forward.Address{Host: to.Host, Port: uint16(to.Port)})
}

// parseBind reads the address of a remote forward (RFC 4254, section 7.1).
func parseBind(payload []byte) (at forward.Address, ok bool) {
	var bind struct {
		Host string
		Port uint32
	}
	ok = ssh.Unmarshal(payload, &bind) == nil && bind.Port <= math.MaxUint16
	return forward.Address{Host: bind.Host, Port: uint16(bind.Port)}, ok
}

// listen starts a remote forward, and replies to r if that worked.
func (s *server) listen(ctx context.Context, r *ssh.Request) error {
	named, ok := parseBind(r.Payload)
	if !ok {
		return errMalformed
	}
	at := forward.Address{Host: cmp.Or(named.Host, forward.AllAddresses), Port: named.Port}
	ctx, stop := context.WithCancel(ctx)
	tunnel, err := forwards.OpenListener(ctx, s.Opener, s.Device, "ssh -R "+at.String(), at)
	if err != nil {
		stop()
		return err
	}
	var reply []byte
	if named.Port == 0 {
		named.Port = tunnel.Port()
		reply = ssh.Marshal(struct{ Port uint32 }{uint32(named.Port)})
	}
	s.listeners[named] = func() {
		stop()
		_ = tunnel.Close()
	}
	_ = r.Reply(true, reply) // before the first channel that names the port
	s.running.Go(func() {
		defer tunnel.Close()
		err := tunnel.Serve(ctx, func(_ context.Context, conn session.Conn, from netip.AddrPort) {
			s.connectBack(conn, "forwarded-tcpip", ssh.Marshal(tcpipChannel{named.Host, uint32(named.Port), from.Addr().String(), uint32(from.Port())}))
		})
		if ctx.Err() == nil {
			s.end(err)
		}
	})
	return nil
}

func (s *server) stopListening(payload []byte) bool {
	named, ok := parseBind(payload)
	if !ok || s.listeners[named] == nil {
		return false
	}
	s.listeners[named]()
	delete(s.listeners, named)
	return true
}

// connectBack joins conn to a new channel to the client, and closes it.
func (s *server) connectBack(conn session.Conn, channelType string, payload []byte) {
	defer conn.Close()
	if ch, requests, err := s.conn.OpenChannel(channelType, payload); err == nil {
		s.join(ch, requests, conn)
	}
}

// join copies both ways. Reading cannot tell a channel's close from its EOF, so
// conn is closed here once a closed channel is drained: its peer may stay silent.
func (s *server) join(ch ssh.Channel, requests <-chan *ssh.Request, conn session.Conn) {
	reading, drained := context.WithCancel(context.Background())
	defer drained()
	s.running.Go(func() {
		ssh.DiscardRequests(requests)
		<-reading.Done()
		_ = conn.Close()
	})
	_ = session.Join(watchedChannel{ch, drained}, conn) // both ends see a failure themselves
}

// watchedChannel tells when it has been read to its end.
type watchedChannel struct {
	ssh.Channel
	drained func()
}

func (c watchedChannel) Read(p []byte) (int, error) {
	n, err := c.Channel.Read(p)
	if err != nil {
		c.drained()
	}
	return n, err
}
