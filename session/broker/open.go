package broker

import (
	"context"
	"errors"
	"fmt"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/safetext"
	"warren/mesh/identity"
	"warren/session"
)

// This file is the device's side of opening a session. An offer is a technician's signed request
// for one, and names a verb such as "shell", which a session.Kind serves. The plan is this device's
// part of the access policy. An offer with a host asks for a machine in this gateway's LAN.

// Open verifies a session offer from a node, and returns the signed answer. The checks run in this
// order: sizes; mesh, device, node and nonce; technician; signature; policy; the session's kind.
// Until the signature is verified, the peer learns no more than session.ErrRefused. A known
// technician gets a *session.Refusal that says what is missing.
func (b *Broker) Open(ctx context.Context, from identity.NodeID, r *warrenv1.OpenRequest) (*warrenv1.OpenResponse, error) {
	now := b.cfg.Now()
	if b.failures.isBlocked(from, now) {
		return nil, session.ErrBusy
	}

	o, err := b.verifyOffer(from, r.GetOffer())
	if err != nil {
		b.failures.add(from, now)
		b.auditEvent(Event{Kind: OfferRefused, From: from, Err: err}.withOffer(o))
		return nil, session.ErrRefused
	}

	answer, err := b.acceptOffer(ctx, from, o, r.GetTransport())
	if err != nil {
		b.mu.Lock()
		host := b.requestedHost(o)
		b.mu.Unlock()
		b.auditEvent(Event{Kind: OfferRefused, From: from, Err: err}.withOffer(o).withHost(host))
		return nil, redactError(err)
	}
	return answer, nil
}

// redactError returns the part of err that a known technician may see.
func redactError(err error) error {
	var refusal *session.Refusal
	switch {
	case errors.As(err, &refusal):
		return refusal
	case errors.Is(err, session.ErrBusy):
		return session.ErrBusy
	case errors.Is(err, session.ErrInvalid):
		return err
	default:
		return session.ErrRefused
	}
}

// verifyOffer decodes an offer, and checks that it is fresh, is meant for this device and is signed
// by the technician that it names.
func (b *Broker) verifyOffer(from identity.NodeID, s *warrenv1.Statement) (offer, error) {
	o, err := decodeOffer(s)
	if err != nil {
		return o, err
	}

	switch {
	case o.mesh != b.cfg.Mesh:
		return o, fmt.Errorf("for another mesh: %w", errOffer)
	case o.device != b.self:
		return o, fmt.Errorf("for another device: %w", errOffer)
	case o.node != from:
		return o, fmt.Errorf("names node %s but came from %s: %w", o.node.Short(), from.Short(), errOffer)
	}
	if err := b.nonces.consume(o.nonce, from, [32]byte(o.technician), b.cfg.Now()); err != nil {
		return o, err
	}

	b.mu.Lock()
	t, known := b.plan.Technician(o.technician)
	b.mu.Unlock()
	switch {
	case !known:
		return o, fmt.Errorf("no such technician: %w", errOffer)
	case t.Node != o.node:
		return o, fmt.Errorf("technician %s works from node %s: %w", t.Name, t.Node.Short(), errOffer)
	}
	return o, o.verifySignature()
}

// acceptOffer checks a verified offer against the policy and the session's kind, and starts the
// session.
func (b *Broker) acceptOffer(ctx context.Context, from identity.NodeID, o offer, remoteTransport *warrenv1.Transport) (*warrenv1.OpenResponse, error) {
	b.mu.Lock()
	rights, err := b.authoriseOffer(o)
	technician, _ := b.plan.Technician(o.technician)
	host := b.requestedHost(o)
	b.mu.Unlock()
	if err != nil {
		return nil, err
	}

	// Find the kind. A host has kinds of its own, and needs an address that this gateway serves.
	kind, found := b.kinds[o.verb]
	if host != nil {
		if b.cfg.Serves != nil && !b.cfg.Serves(host.Address) {
			return nil, &session.Refusal{Cause: session.CauseHostAddress, Host: o.host, Verb: o.verb, User: o.user}
		}
		kind, found = b.hostKinds[o.verb]
	}
	if !found {
		return nil, &session.Refusal{Cause: session.CauseNoVerb, Host: o.host, Verb: o.verb, User: o.user}
	}

	request := session.Request{
		ID: o.session, Verb: o.verb, OSUser: o.user, Technician: technician.Name, TechnicianKey: o.technician, TechnicianNode: o.node,
		From: technician.Address, Reason: safetext.Printable(o.reason, ' '), Payload: o.request, Rights: rights, Host: host,
	}
	if admitter, ok := kind.(session.Admitter); ok {
		if err := admitter.Admit(request); err != nil {
			return nil, err
		}
	}
	return b.startSession(ctx, from, o, kind, request, remoteTransport)
}

// startSession signs the answer, prepares the device's half of the transport, and registers the
// session.
func (b *Broker) startSession(ctx context.Context, from identity.NodeID, o offer, kind session.Kind, request session.Request, remoteTransport *warrenv1.Transport) (*warrenv1.OpenResponse, error) {
	cert, err := b.cfg.Hub.currentCertificate()
	if err != nil {
		return nil, err
	}
	answer, err := signAnswer(o, cert.fingerprint, b.cfg.Key, b.cfg.Now())
	if err != nil {
		return nil, err
	}

	c, localTransport, err := b.carrierFor(o, remoteTransport, cert)
	if err != nil {
		return nil, err
	}
	transport := session.WebRTC
	if tcp, ok := c.(*tcpCarrier); ok {
		transport = session.TCP
		request.Accept = tcp.acceptSideConn
	}

	live := &liveSession{
		offer: o, kind: kind, request: request, carrier: c, from: from,
		quit: make(chan struct{}), info: session.Info{
			ID: o.session, Verb: o.verb, OSUser: o.user, Technician: request.Technician,
			TechnicianNode: o.node, Reason: request.Reason, Transport: transport, Since: b.cfg.Now(),
		},
	}
	// The response tells the technician whether the session will be recorded.
	subject, _ := b.subjectOf(live) // startRecording handles a session that cannot be recorded
	if err := b.addSession(ctx, live); err != nil {
		c.close()
		return nil, err
	}
	return &warrenv1.OpenResponse{Answer: answer, Transport: localTransport, Recorded: subject.Kind != ""}, nil
}

// addSession registers a session and hands it to Run. It checks the plan again under the lock that
// Apply takes to replace the plan, so no session slips in between two plans.
func (b *Broker) addSession(ctx context.Context, live *liveSession) error {
	b.mu.Lock()
	rights, err := b.authoriseOffer(live.offer)
	switch _, taken := b.sessions[live.info.ID]; {
	case err != nil: // no longer granted; returned below
	case !live.request.Rights.Within(rights) || b.hostMoved(live.request) || rights.Record > live.request.Rights.Record:
		err = session.ErrBusy // the policy has just changed; the next offer gets the new rights
	case taken:
		err = fmt.Errorf("session %s is live already: %w", live.info.ID, errOffer)
	case len(b.sessions) >= b.cfg.MaxSessions:
		err = session.ErrBusy
	default:
		b.sessions[live.info.ID] = live
	}
	b.mu.Unlock()
	if err != nil {
		return err
	}

	select {
	case b.accepted <- live:
		return nil
	case <-b.stopped:
		err = session.ErrBusy
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	b.removeSession(live)
	return err
}

// removeSession removes s from the live sessions.
func (b *Broker) removeSession(s *liveSession) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.sessions, s.info.ID)
}
