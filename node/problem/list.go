package problem

import (
	"slices"
	"sync"
	"time"
)

// List holds the current problems of one node, as warren status shows them. A component either
// calls Report and Resolve, or is polled for its problems, which are then passed to Now. A List is
// safe for concurrent use. The zero value is ready, and a nil List stores nothing.
type List struct {
	mu       sync.Mutex
	reported map[key]Problem
	began    map[key]time.Time // when each problem that Now last returned began
}

type key struct {
	code   Code
	target string
	id     string
}

func (p Problem) key() key { return key{p.Code, p.Target, p.ID} }

// Report records p until Resolve is called for its code and target. Reporting it again updates its
// text, but not the time at which it began.
func (l *List) Report(p Problem) {
	if l == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if p.Since.IsZero() {
		p.Since = time.Now()
		if before, known := l.reported[p.key()]; known {
			p.Since = before.Since
		}
	}

	if l.reported == nil {
		l.reported = map[key]Problem{}
	}
	l.reported[p.key()] = p
}

// Resolve removes a reported problem, if it is there.
func (l *List) Resolve(code Code, target string) {
	if l == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.reported, key{code: code, target: target})
}

// Now returns all current problems, the worst first. It merges the reported problems with the
// polled ones, which keep their start time from call to call. Of two duplicates, the first counts.
// Unless selfName is empty, it replaces Here, the placeholder for this machine as a target.
func (l *List) Now(selfName string, polled ...Problem) []Problem {
	if l == nil {
		l = &List{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()
	all := make(map[key]Problem, len(l.reported)+len(polled))
	for k, p := range l.reported {
		all[k] = p
	}
	for _, p := range polled {
		if _, known := all[p.key()]; known {
			continue
		}
		if p.Since.IsZero() {
			p.Since = now
			if at, known := l.began[p.key()]; known {
				p.Since = at
			}
		}
		all[p.key()] = p
	}

	l.began = make(map[key]time.Time, len(all))
	out := make([]Problem, 0, len(all))
	for k, p := range all {
		l.began[k] = p.Since
		if p.Target == Here && selfName != "" {
			p.Target = selfName
		}
		out = append(out, p)
	}

	slices.SortFunc(out, bySeverityAndAge)
	return out
}
