package polling

import (
	"context"
	"net"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/consensus/trust"
	"warren/fleet/source"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/peertls"
)

const (
	// maxHeartbeatSize limits a message between pollers, in bytes. It has room for the leases or
	// the names of the maximum number of sources.
	maxHeartbeatSize = 2 << 20
	// minHeartbeatGap is the least time between two heartbeats to one poller.
	minHeartbeatGap      = 50 * time.Millisecond
	maxSecretsPerRequest = 500
)

// peerDialer returns a dialer for another member's node-to-node API (its peer port).
func (p *Poller) peerDialer(id identity.NodeID) client.PeerDial {
	return func(ctx context.Context) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, peerTimeout)
		defer cancel()
		return p.dial(ctx, trust.Device{ID: id})
	}
}

// sendHeartbeats exchanges heartbeats with another poller until ctx ends. Between heartbeats it
// fetches missing secrets from that poller.
func (p *Poller) sendHeartbeats(ctx context.Context, peerID identity.NodeID) {
	peerClient, hangUp := client.PeerService(p.peerDialer(peerID), agentlessv1connect.NewLeaseServiceClient)
	defer hangUp()

	backoff := retry.Backoff{First: 2 * minHeartbeatGap, Max: heartbeatInterval}
	for ctx.Err() == nil {
		published := p.leases.published.Watch()
		if due := p.leases.nextHeartbeatAt(peerID); time.Now().Before(due) {
			p.fetchSecrets(ctx, peerID, peerClient)
			retry.PauseOrWake(ctx, time.Until(due), published)
		} else if err := p.exchangeHeartbeat(ctx, peerID, peerClient); err != nil {
			hangUp() // the peer may have restarted
			backoff.Wait(ctx)
		} else {
			backoff.Reset()
			retry.Pause(ctx, minHeartbeatGap)
		}
	}
}

// exchangeHeartbeat sends one heartbeat to another poller, and records the heartbeat that comes
// back.
func (p *Poller) exchangeHeartbeat(ctx context.Context, peerID identity.NodeID, peerClient agentlessv1connect.LeaseServiceClient) error {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	own := p.leases.heartbeatFor(peerID)
	if own == nil {
		return errNoCommonSource()
	}
	theirs, err := peerClient.Exchange(ctx, own)
	if err != nil {
		return err
	}

	changed := p.leases.recordHeartbeat(peerID, theirs, time.Now())
	if changed {
		p.wakeLoop()
	}
	return nil
}

// fetchSecrets fetches the secrets that this machine lacks and the other poller has.
func (p *Poller) fetchSecrets(ctx context.Context, from identity.NodeID, peerClient agentlessv1connect.LeaseServiceClient) {
	req := &agentlessv1.SecretsRequest{}
	for _, name := range p.duties.Load().missingSecrets {
		if len(req.Sources) < maxSecretsPerRequest && p.leases.peerCanPoll(from, name) {
			req.Sources = append(req.Sources, name)
		}
	}
	if len(req.GetSources()) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, 2*heartbeatInterval)
	defer cancel()
	res, _ := peerClient.Secrets(ctx, req) // a failed request is repeated after the next heartbeat
	for name, sealed := range res.GetSealed() {
		p.store.acceptSecret(name, sealed)
	}
	p.wakeLoop()
}

func errNoCommonSource() error {
	return fault.New(fault.Denied, "the two machines poll no source together")
}

// leaseService serves the other pollers of this machine's sources.
type leaseService struct{ *Poller }

// Exchange implements LeaseService. Pollers that share a source swap heartbeats through it, and so
// agree which of them polls that source.
func (s leaseService) Exchange(ctx context.Context, theirs *agentlessv1.Heartbeat) (*agentlessv1.Heartbeat, error) {
	from, _ := peertls.PeerFrom(ctx)
	changed := s.leases.recordHeartbeat(from.ID, theirs, time.Now())
	if changed {
		s.wakeLoop()
	}

	if own := s.leases.heartbeatFor(from.ID); own != nil {
		return own, nil
	}
	return nil, errNoCommonSource()
}

// Secrets implements LeaseService. It returns the secrets of the requested sources, sealed to the
// caller's key. It leaves out the sources that the caller may not poll.
func (s leaseService) Secrets(ctx context.Context, req *agentlessv1.SecretsRequest) (*agentlessv1.SecretsResponse, error) {
	from, _ := peertls.PeerFrom(ctx)
	if len(req.GetSources()) > maxSecretsPerRequest {
		return nil, fault.New(fault.Invalid, "at most %d secrets are passed at once", maxSecretsPerRequest)
	}

	out := &agentlessv1.SecretsResponse{Sealed: map[string][]byte{}}
	sources := s.duties.Load().byName
	log := s.machine.Trust()
	caller, _ := log.Device(from.ID)

	for _, name := range req.GetSources() {
		e := sources[name]
		if e == nil || e.secret == nil || !isPollerOf(e.Source.Source, from.ID, log) {
			continue
		}
		sealed, err := source.Seal(e.Source.Source, caller.Key, e.secret)
		if err != nil {
			return nil, err
		}
		out.Sealed[name] = sealed
	}
	return out, nil
}
