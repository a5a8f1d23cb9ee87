package failover

import (
	"context"
	"sync"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/mesh/identity"
)

const (
	askEvery = time.Second
	// askOnlyGatewayEvery is enough for a status where there is nothing to choose.
	askOnlyGatewayEvery = 10 * time.Second
	// silence is how long after its last answer a gateway is given up.
	silence = 3 * time.Second
)

// poller asks one gateway again and again.
type poller struct {
	id    identity.NodeID
	every time.Duration
	stop  context.CancelFunc

	mu       sync.Mutex // guards the following
	heard    time.Time  // its last answer
	due      time.Time  // when it is silent without another
	returned time.Time  // its first answer after a silence
	networks map[string]stated
}

// stated is what a gateway has said of a network, without a break, since then.
type stated struct {
	reach gatewayv1.Reach
	since time.Time
}

func (p *poller) run(ctx context.Context, connect func(identity.NodeID) (Ask, func())) {
	ask, hangUp := connect(p.id)
	defer func() { hangUp() }()
	for ctx.Err() == nil {
		again := time.After(p.every)
		call, cancel := context.WithTimeout(ctx, silence)
		networks, err := ask(call)
		cancel()
		if err == nil {
			p.note(networks, time.Now())
		} else { // TCP would back off for minutes
			hangUp()
			ask, hangUp = connect(p.id)
		}
		select {
		case <-ctx.Done():
		case <-again:
		}
	}
}

func (p *poller) note(networks map[string]gatewayv1.Reach, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.networks
	if !now.Before(p.due) {
		before = nil
		p.returned = now
	}
	p.heard, p.due = now, now.Add(p.every-askEvery+silence)
	p.networks = make(map[string]stated, len(networks))
	for id, reach := range networks {
		p.networks[id] = stated{reach, now}
		if was, ok := before[id]; ok && was.reach == reach {
			p.networks[id] = was
		}
	}
}

func (p *poller) candidate(network string, now time.Time) candidate {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !now.Before(p.due) || p.heard.IsZero() {
		return candidate{id: p.id, stated: stated{reach: silent}, pending: now.Before(p.due)}
	}
	return candidate{
		id: p.id, stated: p.networks[network],
		online: now.Sub(p.heard) < askEvery*3/2 && now.Sub(p.returned) >= silence,
	}
}
