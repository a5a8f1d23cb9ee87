package store

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"warren/internal/disk"
)

// problems is what went wrong in the background, until it next goes right.
type problems struct {
	mu        sync.Mutex
	sentences map[string]string
}

// set reports what, or withdraws it if err is nil or the node reports it.
func (p *problems) set(what string, err error, advice string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil || disk.Unwritable(err) {
		delete(p.sentences, what)
		return
	}
	if p.sentences == nil {
		p.sentences = map[string]string{}
	}
	p.sentences[what] = fmt.Sprintf("%s: %v. %s", what, err, advice)
}

func (p *problems) list() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Values(p.sentences))
}

// complaint is the last time that a machine ran into a limit.
type complaint struct {
	at   int64
	what string
}

// complaints names the first few machines that ran into a limit lately.
func (s *Store) complaints() []string {
	const named = 3
	v := s.view.Load()
	since := s.now() - 10*minute
	s.sourcesMu.Lock()
	defer s.sourcesMu.Unlock()
	var out []string
	for _, src := range s.sources {
		if c := src.complaint.Load(); c != nil && c.at > since {
			out = append(out, fmt.Sprintf("%s %s. Check that machine, or revoke it.", v.Machine(src.machine).GetName(), c.what))
		}
	}
	slices.Sort(out)
	if len(out) > named+1 {
		return append(out[:named], fmt.Sprintf("%d more machines send samples that are not stored.", len(out)-named))
	}
	return out
}
