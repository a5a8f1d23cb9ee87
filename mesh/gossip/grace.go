package gossip

import "time"

// gracePeriod is how long a stranded member (one that reaches no controller) still shows a peer as
// online after memberlist has declared it dead. If a round trip takes 300 ms, no indirect probe
// returns in time. Each lost packet then raises a suspicion, and some refutations come too late or
// never. The peer's next sign of life corrects that.
const gracePeriod = 2 * StrandedEvery

func (t *peerTable) setGraceEnabled(enabled bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.graceEnabled = enabled
}

// toggleOnline records that a peer has come online or gone offline. A peer that returns within the
// grace period is shown as if it had never left. The caller holds t.mu.
func (t *peerTable) toggleOnline(p *peer, now time.Time) {
	since := p.Since
	p.Online = !p.Online
	p.Since = now

	switch {
	case p.Online && now.Before(p.graceEnds):
		p.Since = p.upSince
		p.graceEnds = time.Time{}
	case !p.Online && t.graceEnabled:
		p.upSince = since
		p.graceEnds = now.Add(gracePeriod)
		time.AfterFunc(gracePeriod, func() {
			t.mu.Lock()
			defer t.mu.Unlock()
			t.notifyWatchers()
		})
	}

	t.notifyWatchers()
}
