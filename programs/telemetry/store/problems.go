package store

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"warren/internal/disk"
)

// problemSet holds the failures of background tasks, each until its task next succeeds.
type problemSet struct {
	mu sync.Mutex
	// messages maps a problem's headline to its full text.
	messages map[string]string
}

// set records a problem under its headline. It clears the problem if err is nil, or if err means
// that the disk is unwritable, which the node reports itself.
func (p *problemSet) set(headline string, err error, advice string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil || disk.Unwritable(err) {
		delete(p.messages, headline)
		return
	}

	if p.messages == nil {
		p.messages = map[string]string{}
	}
	p.messages[headline] = fmt.Sprintf("%s: %v. %s", headline, err, advice)
}

func (p *problemSet) list() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Values(p.messages))
}

// complaint describes the last time that a machine exceeded a limit or sent something invalid.
type complaint struct {
	at int64
	// text continues a sentence that begins with the machine's name.
	text string
}

// recentComplaints returns the complaints of the last ten minutes, as sentences. If there are many,
// it names only the first few machines.
func (s *Store) recentComplaints() []string {
	const maxNamed = 3
	v := s.view.Load()
	since := s.now() - 10*minute

	s.lanesMu.Lock()
	defer s.lanesMu.Unlock()
	var out []string
	for _, lane := range s.lanes {
		if c := lane.complaint.Load(); c != nil && c.at > since {
			out = append(out, fmt.Sprintf("%s %s. Check that machine, or revoke it.", v.Machine(lane.machine).GetName(), c.text))
		}
	}

	slices.Sort(out)
	if len(out) > maxNamed+1 {
		return append(out[:maxNamed], fmt.Sprintf("%d more machines send samples that are not stored.", len(out)-maxNamed))
	}
	return out
}
