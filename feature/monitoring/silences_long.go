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
	// longWindow is how long alerts may be muted before admins are told.
	longWindow = 7 * 24 * time.Hour
	// nearlyAlways is the share of the time from which a recurring window counts as one long one.
	nearlyAlways = 0.9
	// windowsWait is how long a status waits for the windows, and windowsKept how long it does
	// without asking again while the mesh's revision stays the same.
	windowsWait, windowsKept = time.Second, 30 * time.Second
)

// longWindows has the problems that the last answer of a controller gave.
type longWindows struct {
	mu       sync.Mutex
	revision uint64
	asked    time.Time
	problems []problem.Problem
}

// longWindowProblems tells admins of the windows and silences that mute alerts for long. Without
// a controller it repeats what it knew.
func (m *monitor) longWindowProblems() []problem.Problem {
	v := m.machine.View.Now()
	if t, ok := v.Log.TechnicianOfNode(m.machine.ID); !ok || !t.Admin || t.Revoked {
		return nil
	}
	kept := &m.longWindows
	kept.mu.Lock()
	problems := kept.problems
	fresh := kept.revision == v.Revision && time.Since(kept.asked) < windowsKept
	kept.mu.Unlock()
	if fresh || m.controller == nil && !m.controllers.Reachable() {
		return problems
	}
	ctx, cancel := context.WithTimeout(context.Background(), windowsWait)
	defer cancel()
	if stored, err := m.documents.ReadAsMachine(ctx, fleet.SilenceDocument, nil); err == nil {
		problems = m.longAmong(stored.Versions, stored.Now)
	}
	kept.mu.Lock()
	defer kept.mu.Unlock()
	kept.revision = v.Revision
	kept.asked = time.Now()
	kept.problems = problems
	return problems
}

func (m *monitor) longAmong(silences []*fleetv1.DocumentVersion, now time.Time) (problems []problem.Problem) {
	for _, v := range silences {
		one := keptSilence{&fleetv1.Silence{}, v}
		author, _ := m.machine.Trust().TechnicianByName(v.GetAuthor())
		if author.Revoked || proto.Unmarshal(v.GetBody(), one.Silence) != nil || !one.isLong(now) {
			continue
		}
		e := one.entry(m, fleet.NewRoster(nil), nil, now)
		problems = append(problems, longWindowProblem(e, len(one.GetMachines())+len(one.GetTags())+len(one.GetSites())+len(one.GetCustomers())))
	}
	return problems
}

// isLong tells that a window or silence mutes alerts for over seven days, or recurs so that it is
// hardly ever closed. An acknowledgement mutes nothing.
func (k keptSilence) isLong(now time.Time) bool {
	if k.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT {
		return false
	}
	signed := k.document.GetTime()
	if k.GetEvery() == "" {
		// The end was worked out a moment before the signature, and exactly seven days are not long.
		return k.GetEnd()-max(k.GetStart(), signed) > longWindow.Milliseconds()+time.Minute.Milliseconds()
	}
	window, err := recurring.Read(k.Silence, time.UnixMilli(signed))
	return err == nil && (k.GetDurationMs() > longWindow.Milliseconds() || window.OpenShare(now) > nearlyAlways)
}

// longWindowProblem describes an entry that has that many targets, of which it may name fewer.
func longWindowProblem(e *fleetv1.SilenceEntry, targets int) problem.Problem {
	const mostNamed = 3
	named := e.GetTargets()[:min(len(e.GetTargets()), mostNamed)]
	what := cmp.Or(strings.Join(named, ", "), "devices")
	if more := targets - len(named); more > 0 && len(named) > 0 {
		what += fmt.Sprintf(" (+%d)", more)
	}
	day := ""
	when := "for long periods, again and again"
	if e.GetEvery() == "" {
		day = time.UnixMilli(e.GetEnd()).Format(time.DateOnly)
		when = "until " + day
	}
	return problem.Problem{
		Code: problem.LongWindow, ID: e.GetId(), Severity: problem.Warning, Since: time.UnixMilli(min(e.GetStart(), time.Now().UnixMilli())),
		Args:    []string{what, e.GetAuthor(), day, e.GetId()},
		Summary: fmt.Sprintf("%s has muted alerts of %s %s", e.GetAuthor(), what, when),
		Hint:    "warren alerts silences end " + e.GetId() + ", unless it is meant to last",
	}
}
