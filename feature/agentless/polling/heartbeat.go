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
	// maxHeartbeat is in bytes, and holds the leases or the names of all sources that there can be.
	maxHeartbeat = 2 << 20
	// beatGap is the least time between two heartbeats to one poller.
	beatGap = 50 * time.Millisecond
	// secretsAtOnce bounds one request for secrets.
	secretsAtOnce = 500
)

// peerPort dials the peer port of another member.
func (p *Poller) peerPort(id identity.NodeID) client.PeerDial {
	return func(ctx context.Context) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, silence)
		defer cancel()
		return p.dial(ctx, trust.Device{ID: id})
	}
}

// beat keeps in touch with another poller until ctx ends.
func (p *Poller) beat(ctx context.Context, with identity.NodeID) {
	other, hangUp := client.PeerService(p.peerPort(with), agentlessv1connect.NewLeaseServiceClient)
	defer hangUp()
	backoff := retry.Backoff{First: 2 * beatGap, Max: beatEvery}
	for ctx.Err() == nil {
		published := p.leases.published.Watch()
		if due := p.leases.nextBeat(with); time.Now().Before(due) {
			p.askSecrets(ctx, with, other)
			retry.PauseOrWake(ctx, time.Until(due), published)
		} else if err := p.exchange(ctx, with, other); err != nil {
			hangUp() // it may have restarted
			backoff.Wait(ctx)
		} else {
			backoff.Reset()
			retry.Pause(ctx, beatGap)
		}
	}
}

func (p *Poller) exchange(ctx context.Context, with identity.NodeID, other agentlessv1connect.LeaseServiceClient) error {
	ctx, cancel := context.WithTimeout(ctx, silence)
	defer cancel()
	own := p.leases.heartbeat(with)
	if own == nil {
		return errNoCommonSource()
	}
	theirs, err := other.Exchange(ctx, own)
	if err == nil && p.leases.hear(with, theirs, time.Now()) {
		p.wakeLoop()
	}
	return err
}

// askSecrets fetches the secrets that this machine lacks and the other poller has.
func (p *Poller) askSecrets(ctx context.Context, from identity.NodeID, other agentlessv1connect.LeaseServiceClient) {
	req := &agentlessv1.SecretsRequest{}
	for _, name := range p.current.Load().lackSecrets {
		if len(req.Sources) < secretsAtOnce && p.leases.offers(from, name) {
			req.Sources = append(req.Sources, name)
		}
	}
	if len(req.GetSources()) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*beatEvery)
	defer cancel()
	res, _ := other.Secrets(ctx, req) // it is asked again after the next heartbeat
	for name, sealed := range res.GetSealed() {
		p.store.pass(name, sealed)
	}
	p.wakeLoop()
}

func errNoCommonSource() error {
	return fault.New(fault.Denied, "the two machines poll no source together")
}

// leaseService answers the other pollers.
type leaseService struct{ *Poller }

// Exchange implements LeaseService.
func (s leaseService) Exchange(ctx context.Context, theirs *agentlessv1.Heartbeat) (*agentlessv1.Heartbeat, error) {
	from, _ := peertls.PeerFrom(ctx)
	if s.leases.hear(from.ID, theirs, time.Now()) {
		s.wakeLoop()
	}
	if own := s.leases.heartbeat(from.ID); own != nil {
		return own, nil
	}
	return nil, errNoCommonSource()
}

// Secrets implements LeaseService.
func (s leaseService) Secrets(ctx context.Context, req *agentlessv1.SecretsRequest) (*agentlessv1.SecretsResponse, error) {
	from, _ := peertls.PeerFrom(ctx)
	if len(req.GetSources()) > secretsAtOnce {
		return nil, fault.New(fault.Invalid, "at most %d secrets are passed at once", secretsAtOnce)
	}
	out := &agentlessv1.SecretsResponse{Sealed: map[string][]byte{}}
	sources, log := s.current.Load().byName, s.machine.Trust()
	caller, _ := log.Device(from.ID)
	for _, name := range req.GetSources() {
		e := sources[name]
		if e == nil || e.secret == nil || !admits(e.Source.Source, from.ID, log) {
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
