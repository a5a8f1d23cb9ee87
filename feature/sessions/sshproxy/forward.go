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

// tcpipChannel is the payload that opens a direct-tcpip or forwarded-tcpip channel (RFC 4254,
// section 7.2).
type tcpipChannel struct {
	Host       string
	Port       uint32
	OriginHost string
	OriginPort uint32
}

func onlyTCPError() error {
	return fault.New(fault.Invalid, "only TCP ports can be forwarded, not Unix sockets or tunnel devices").Try("the device's own sshd, through warren proxy DEVICE 22")
}

// serveDirectTCPIP serves one connection of a local forward, such as ssh -L.
func (s *server) serveDirectTCPIP(ctx context.Context, newChannel ssh.NewChannel) {
	conn, err := s.dialThroughDevice(ctx, newChannel.ExtraData())
	if err != nil {
		reason := ssh.ConnectionFailed
		if fault.KindOf(err) == fault.Denied {
			reason = ssh.Prohibited
		}
		_ = newChannel.Reject(reason, s.formatError(err))
		return
	}
	defer conn.Close()

	if ch, requests, err := newChannel.Accept(); err == nil {
		s.joinChannel(ch, requests, conn)
	}
}

// dialThroughDevice connects to the destination that the payload of a direct-tcpip channel names.
// All such channels share one tunnel.
func (s *server) dialThroughDevice(ctx context.Context, payload []byte) (session.Conn, error) {
	var to tcpipChannel
	if ssh.Unmarshal(payload, &to) != nil || to.Port > math.MaxUint16 {
		return nil, errMalformed
	}

	tunnel, err := s.dialer.get(func() (*forwards.Tunnel, error) {
		tunnel, err := forwards.OpenDialer(ctx, s.Opener, s.Device, "ssh")
		if err == nil {
			s.running.Go(func() {
				defer tunnel.Close()
				// Losing the tunnel ends the SSH connection, so that ssh -N exits and can be
				// restarted.
				s.end(tunnel.Wait(ctx))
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

// startListening starts a remote forward. It replies to r only on success.
func (s *server) startListening(ctx context.Context, r *ssh.Request) error {
	requested, ok := parseBind(r.Payload)
	if !ok {
		return errMalformed
	}

	at := forward.Address{Host: cmp.Or(requested.Host, forward.AllAddresses), Port: requested.Port}
	ctx, stop := context.WithCancel(ctx)
	tunnel, err := forwards.OpenListener(ctx, s.Opener, s.Device, "ssh -R "+at.String(), at)
	if err != nil {
		stop()
		return err
	}

	// If the client has left the choice of port to the device, the reply names the chosen port.
	var reply []byte
	if requested.Port == 0 {
		requested.Port = tunnel.Port()
		reply = ssh.Marshal(struct{ Port uint32 }{uint32(requested.Port)})
	}
	s.listeners[requested] = func() {
		stop()
		_ = tunnel.Close()
	}
	_ = r.Reply(true, reply) // reply before the first channel that names the port

	s.running.Go(func() {
		defer tunnel.Close()
		err := tunnel.Serve(ctx, func(_ context.Context, conn session.Conn, from netip.AddrPort) {
			s.connectToClient(conn, "forwarded-tcpip", ssh.Marshal(tcpipChannel{requested.Host, uint32(requested.Port), from.Addr().String(), uint32(from.Port())}))
		})
		if ctx.Err() == nil {
			s.end(err)
		}
	})
	return nil
}

// stopListening cancels a remote forward, and reports whether it existed.
func (s *server) stopListening(payload []byte) bool {
	requested, ok := parseBind(payload)
	if !ok || s.listeners[requested] == nil {
		return false
	}

	s.listeners[requested]()
	delete(s.listeners, requested)
	return true
}

// connectToClient opens a channel to the SSH client, and joins conn to it. It closes conn.
func (s *server) connectToClient(conn session.Conn, channelType string, payload []byte) {
	defer conn.Close()
	if ch, requests, err := s.conn.OpenChannel(channelType, payload); err == nil {
		s.joinChannel(ch, requests, conn)
	}
}

// joinChannel copies between ch and conn in both directions. A read cannot tell a closed channel
// from one that has only sent EOF, and conn's peer may never close its side. So joinChannel closes
// conn once ch is closed and has been read to its end.
func (s *server) joinChannel(ch ssh.Channel, requests <-chan *ssh.Request, conn session.Conn) {
	reading, markDrained := context.WithCancel(context.Background())
	defer markDrained()
	s.running.Go(func() {
		// DiscardRequests returns when ch is closed.
		ssh.DiscardRequests(requests)
		<-reading.Done()
		_ = conn.Close()
	})
	_ = session.Join(watchedChannel{ch, markDrained}, conn) // both ends notice a failure by themselves
}

// watchedChannel calls onDrained when it has been read to its end.
type watchedChannel struct {
	ssh.Channel
	onDrained func()
}

func (c watchedChannel) Read(p []byte) (int, error) {
	n, err := c.Channel.Read(p)
	if err != nil {
		c.onDrained()
	}
	return n, err
}
