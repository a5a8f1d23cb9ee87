package failover

import (
	"context"
	"sync"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/mesh/identity"
)

const (
	pollInterval = time.Second
	// soleGatewayPollInterval applies to a network's only gateway: there is nothing to choose, and
	// the answers only feed the status.
	soleGatewayPollInterval = 10 * time.Second
	// silenceTimeout is how long after its last answer a gateway counts as down.
	silenceTimeout = 3 * time.Second
)

// poller asks one gateway at regular intervals how well it reaches its networks.
type poller struct {
	id       identity.NodeID
	interval time.Duration
	stop     context.CancelFunc

	mu             sync.Mutex // guards the following
	lastAnswer     time.Time
	silentAt       time.Time // when the gateway counts as down unless it answers again
	answeringSince time.Time // the time of its first answer after a silence
	networks       map[string]reportedReach
}

// reportedReach is a gateway's latest answer about a network, and the time since which it has given
// that answer without a break.
type reportedReach struct {
	reach gatewayv1.Reach
	since time.Time
}

func (p *poller) run(ctx context.Context, connect func(identity.NodeID) (Ask, func())) {
	ask, hangUp := connect(p.id)
	defer func() { hangUp() }()

	for ctx.Err() == nil {
		nextPoll := time.After(p.interval)
		callCtx, cancel := context.WithTimeout(ctx, silenceTimeout)
		networks, err := ask(callCtx)
		cancel()
		if err == nil {
			p.recordAnswer(networks, time.Now())
		} else { // Use a new connection, because TCP would back off for minutes on the old one.
			hangUp()
			ask, hangUp = connect(p.id)
		}

		select {
		case <-ctx.Done():
		case <-nextPoll:
		}
	}
}

func (p *poller) recordAnswer(networks map[string]gatewayv1.Reach, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()

	previous := p.networks
	// After a silence the earlier answers no longer count, so every reach starts anew.
	if !now.Before(p.silentAt) {
		previous = nil
		p.answeringSince = now
	}
	// A gateway that is polled less often gets that much more time for its next answer.
	p.lastAnswer, p.silentAt = now, now.Add(p.interval-pollInterval+silenceTimeout)

	p.networks = make(map[string]reportedReach, len(networks))
	for id, reach := range networks {
		p.networks[id] = reportedReach{reach, now}
		if last, ok := previous[id]; ok && last.reach == reach {
			p.networks[id] = last
		}
	}
}

func (p *poller) candidateFor(network string, now time.Time) candidate {
	p.mu.Lock()
	defer p.mu.Unlock()
	// The gateway has fallen silent, or has never answered. In the latter case it is pending until
	// silentAt.
	if !now.Before(p.silentAt) || p.lastAnswer.IsZero() {
		return candidate{id: p.id, reportedReach: reportedReach{reach: reachSilent}, pending: now.Before(p.silentAt)}
	}
	return candidate{
		id: p.id, reportedReach: p.networks[network],
		// The gateway is online if it has missed no poll and has been answering for at least
		// silenceTimeout.
		online: now.Sub(p.lastAnswer) < pollInterval*3/2 && now.Sub(p.answeringSince) >= silenceTimeout,
	}
}
