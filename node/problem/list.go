package problem

import (
	"slices"
	"sync"
	"time"
)

// List is what is wrong on one node. Any part may report to it from any
// goroutine. The zero value is ready; a nil one keeps nothing.
type List struct {
	mu       sync.Mutex
	reported map[key]Problem
	began    map[key]time.Time // of all that the last Now gave
}

type key struct {
	code   Code
	target string
	id     string
}

func (p Problem) key() key { return key{p.Code, p.Target, p.ID} }

// Report says that p is so until Resolve is called for its code and target. Who
// reports it again changes its words, not when it began.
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

// Resolve says that a reported problem is over; it may not have been there.
func (l *List) Resolve(code Code, target string) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.reported, key{code: code, target: target})
}

// Now gives all there is, the worst first: what was reported, and found, which
// is everything that parts had to say when they were asked; of two that are the
// same the first counts. Where here is not empty it stands for Here.
func (l *List) Now(here string, found ...Problem) []Problem {
	if l == nil {
		l = &List{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	all := make(map[key]Problem, len(l.reported)+len(found))
	for k, p := range l.reported {
		all[k] = p
	}
	for _, p := range found {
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
		if p.Target == Here && here != "" {
			p.Target = here
		}
		out = append(out, p)
	}
	slices.SortFunc(out, order)
	return out
}
