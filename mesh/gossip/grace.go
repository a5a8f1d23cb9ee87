package gossip

import "time"

// grace is how long a stranded member still shows a peer as online that the library has declared
// dead. Where a round trip takes 300 ms, no indirect probe is in time, so each lost packet is a
// suspicion, and some refutations come too late or never. The peer's next sign of life mends that.
const grace = 2 * StrandedEvery

func (t *peerTable) setPatient(patient bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.patient = patient
}

// turn notes that a peer has come or gone. The caller holds t.mu.
func (t *peerTable) turn(p *peer, now time.Time) {
	since := p.Since
	p.Online = !p.Online
	p.Since = now
	switch {
	case p.Online && now.Before(p.graceEnds):
		p.Since = p.upSince
		p.graceEnds = time.Time{}
	case !p.Online && t.patient:
		p.upSince, p.graceEnds = since, now.Add(grace)
		time.AfterFunc(grace, func() {
			t.mu.Lock()
			defer t.mu.Unlock()
			t.wake()
		})
	}
	t.wake()
}
