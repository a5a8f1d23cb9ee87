package monitoring

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/recurring"
	"warren/node/problem"
)

const (
	// longWindowThreshold is how long alerts may be muted before admins get a warning.
	longWindowThreshold = 7 * 24 * time.Hour
	// maxOpenShare is the share of the time that a recurring window may be open before it counts as
	// long.
	maxOpenShare = 0.9
	// windowsTimeout is how long a status request waits for a controller's list of windows.
	// windowsCacheTime is how long the answer is reused, as long as the mesh's revision stays the
	// same.
	windowsTimeout, windowsCacheTime = time.Second, 30 * time.Second
)

// longWindowCache holds the problems that were found in a controller's last answer.
type longWindowCache struct {
	mu        sync.Mutex
	revision  uint64
	fetchedAt time.Time
	problems  []problem.Problem
}

// longWindowProblems warns an admin of the maintenance windows and silences that mute alerts for a
// long time. If no controller answers, it repeats the last known problems.
func (m *monitor) longWindowProblems() []problem.Problem {
	v := m.machine.View.Now()
	if t, ok := v.Log.TechnicianOfNode(m.machine.ID); !ok || !t.Admin || t.Revoked {
		return nil
	}

	cache := &m.longWindowCache
	cache.mu.Lock()
	problems := cache.problems
	isFresh := cache.revision == v.Revision && time.Since(cache.fetchedAt) < windowsCacheTime
	cache.mu.Unlock()
	if isFresh || m.controller == nil && !m.controllers.Reachable() {
		return problems
	}

	ctx, cancel := context.WithTimeout(context.Background(), windowsTimeout)
	defer cancel()
	if stored, err := m.documents.ReadAsMachine(ctx, fleet.SilenceDocument, nil); err == nil {
		problems = m.findLongWindows(stored.Versions, stored.Now)
	}

	cache.mu.Lock()
	defer cache.mu.Unlock()
	cache.revision = v.Revision
	cache.fetchedAt = time.Now()
	cache.problems = problems
	return problems
}

func (m *monitor) findLongWindows(silences []*fleetv1.DocumentVersion, now time.Time) (problems []problem.Problem) {
	for _, v := range silences {
		silence := storedSilence{&fleetv1.Silence{}, v}
		author, _ := m.machine.Trust().TechnicianByName(v.GetAuthor())
		if author.Revoked || proto.Unmarshal(v.GetBody(), silence.Silence) != nil || !silence.isLong(now) {
			continue
		}
		e := silence.toEntry(m, fleet.NewRoster(nil), nil, now)
		problems = append(problems, longWindowProblem(e, len(silence.GetMachines())+len(silence.GetTags())+len(silence.GetSites())+len(silence.GetCustomers())))
	}
	return problems
}

// isLong reports whether a window or silence mutes alerts for over seven days, or recurs so that it
// is nearly always open. An acknowledgement mutes nothing, and is never long.
func (s storedSilence) isLong(now time.Time) bool {
	if s.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT {
		return false
	}

	signed := s.document.GetTime()
	if s.GetEvery() == "" {
		// Allow an extra minute, because the end was computed a moment before the signature, and
		// exactly seven days must not count as long.
		return s.GetEnd()-max(s.GetStart(), signed) > longWindowThreshold.Milliseconds()+time.Minute.Milliseconds()
	}
	window, err := recurring.Parse(s.Silence, time.UnixMilli(signed))
	return err == nil && (s.GetDurationMs() > longWindowThreshold.Milliseconds() || window.OpenShare(now) > maxOpenShare)
}

// longWindowProblem returns the warning about one entry. targetCount may exceed the number of
// targets that the entry names.
func longWindowProblem(e *fleetv1.SilenceEntry, targetCount int) problem.Problem {
	const maxNamed = 3
	named := e.GetTargets()[:min(len(e.GetTargets()), maxNamed)]
	targets := cmp.Or(strings.Join(named, ", "), "devices")
	if more := targetCount - len(named); more > 0 && len(named) > 0 {
		targets += fmt.Sprintf(" (+%d)", more)
	}

	day := ""
	when := "for long periods, again and again"
	if e.GetEvery() == "" {
		day = time.UnixMilli(e.GetEnd()).Format(time.DateOnly)
		when = "until " + day
	}

	return problem.Problem{
		Code: problem.LongWindow, ID: e.GetId(), Severity: problem.Warning, Since: time.UnixMilli(min(e.GetStart(), time.Now().UnixMilli())),
		Args:    []string{targets, e.GetAuthor(), day, e.GetId()},
		Summary: fmt.Sprintf("%s has muted alerts of %s %s", e.GetAuthor(), targets, when),
		Hint:    "warren alerts silences end " + e.GetId() + ", unless it is meant to last",
	}
}
