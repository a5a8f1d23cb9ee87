package broker

import (
	"context"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/safetext"
	"warren/session"
)

// carrier is the device's half of a session's transport, which is WebRTC or TCP.
type carrier interface {
	// connect waits for the technician's side.
	connect(ctx context.Context) (channel, error)
	// close frees the carrier's resources. It is called once.
	close()
}

// channel is a session's stream as the broker sees it.
type channel interface {
	session.Stream
	// End sends the other side a final message, which parseEndMessage reads. It waits until the
	// message has been delivered or ctx ends.
	End(ctx context.Context, message []byte)
	// Lost is closed when the other side has vanished.
	Lost() <-chan struct{}
	// Drop closes the channel without a final message, so the other side sees it as lost.
	Drop()
}

// endWith ends s, and sends the other side the reason, which may be empty.
func endWith(ctx context.Context, s channel, reason string) {
	s.End(ctx, []byte(endMark+safetext.Cut(reason, session.MaxReason)))
}

// endWithin is endWith with a time limit.
func endWithin(timeout time.Duration, s channel, reason string) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	endWith(ctx, s, reason)
}

// carrierFor prepares the transport that the technician's side has chosen in t. It also returns the
// device's own transport parameters, for the answer.
func (b *Broker) carrierFor(o offer, t *warrenv1.Transport, cert certificate) (carrier, *warrenv1.Transport, error) {
	hub := b.cfg.Hub
	if t.GetTcp() {
		return newTCPCarrier(cert, o.fingerprint, hub.cfg.Silence), &warrenv1.Transport{Tcp: true}, nil
	}

	remote, err := decodeTransport(t, hub.cfg.AllowCandidate)
	if err != nil {
		return nil, nil, err
	}

	l, local, err := hub.prepareLink(cert)
	if err != nil {
		return nil, nil, err
	}
	return webrtcCarrier{l, peer{remote, o.fingerprint}}, local.encode(), nil
}

// prepareLink prepares a WebRTC connection on a new path of the hub.
func (h *Hub) prepareLink(cert certificate) (*link, credentials, error) {
	p, err := h.openPath()
	if err != nil {
		return nil, credentials{}, err
	}

	local := newCredentials(p)
	l, err := newLink(p, local, cert)
	if err != nil {
		_ = p.Close()
	}
	return l, local, err
}

type webrtcCarrier struct {
	link *link
	peer peer
}

func (c webrtcCarrier) connect(ctx context.Context) (channel, error) {
	if err := c.link.establish(ctx, roleDevice, c.peer); err != nil {
		return nil, err
	}
	return newStream(c.link), nil
}

func (c webrtcCarrier) close() { c.link.close() }
