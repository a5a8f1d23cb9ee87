package job

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/mesh/identity"
)

// Limits of a job. Sizes are in bytes.
const (
	MaxWork    = 256 << 10
	MaxSecrets = 8 << 10
	MaxTargets = 20_000
	// MaxListed is the most jobs that controllers list in one answer.
	MaxListed  = 20_000
	MaxRetries = 10
	MaxTimeout = 7 * 24 * time.Hour
	// MinCheckEvery is as often as a check can run.
	MinCheckEvery = 10 * time.Second

	// MinUndoAfter and MaxUndoAfter bound how long a machine may be out of reach before it
	// undoes a job. Whoever hands a job out waits 15 minutes for a machine.
	MinUndoAfter, MaxUndoAfter = 10 * time.Second, 10 * time.Minute

	maxName   = 64
	maxReason = 256
	maxRings  = 16
)

// Timeout bounds one attempt.
func (h Header) Timeout() time.Duration {
	return cmp.Or(time.Duration(h.GetTerms().GetTimeoutSeconds())*time.Second, time.Hour)
}

// Longest is Timeout, with the probation and the undo script of work that has that UndoAfter.
func (h Header) Longest(undoAfter time.Duration) time.Duration {
	if undoAfter == 0 {
		return h.Timeout()
	}
	return 2*h.Timeout() + undoAfter
}

// Expired tells whether no run may start any more.
func (h Header) Expired(now time.Time) bool {
	return h.GetExpires() != 0 && now.UnixMilli() > h.GetExpires()
}

// Lasting tells whether a job has no end of its own: it is standing or recurring, a
// check or a remediation.
func Lasting(m *jobv1.Manifest) bool {
	t := m.GetTerms()
	return m.GetScope() != nil || t.GetSchedule().GetEvery() != "" || t.GetCheck() != nil || t.GetTrigger() != nil
}

// Staged tells whether machines have to wait for each other. Each run of such a job
// is handed out; a machine starts the runs of any other by its own clock.
func (h Header) Staged() bool {
	r := h.GetTerms().GetRollout()
	return r.GetCanary() != nil || len(r.GetRings()) > 0 || r.GetParallel() > 0 || r.GetStopAt() != nil || r.GetInfrastructureLast()
}

// SelfTimed tells whether machines are handed the job once, and start its runs by
// their own clocks.
func (h Header) SelfTimed() bool {
	return h.GetTerms().GetCheck() != nil || h.Schedule.Recurs() && !h.Staged()
}

func checkManifest(m *jobv1.Manifest) error {
	isListed := m.GetTargetCount() > 0
	switch {
	case len(m.GetMesh()) != len(identity.MeshID{}) || len(m.GetNonce()) != nonceSize || m.GetVersion() == 0 || m.GetExpires() < 0:
		return invalid("the manifest is incomplete")
	case !bytes.Equal(m.GetId(), idOf(m)):
		return invalid("the job's id is not one of its author's")
	case isListed == (m.GetScope() != nil) || isListed && len(m.GetTargetsRoot()) != sha256.Size:
		return invalid("a job needs either listed targets or a scope")
	case m.GetTargetCount() > MaxTargets:
		return invalid("a job may list at most %d machines", MaxTargets)
	case m.GetUser() == "" || !identity.ValidText(m.GetUser(), maxName):
		return invalid("%.80q is not the name of a user", m.GetUser())
	case m.GetExpires() == 0 && !Lasting(m):
		return invalid("a job that runs once has to expire")
	case m.GetDirect() && (Lasting(m) || m.GetTerms().GetSchedule() != nil):
		return invalid("a job that runs now cannot have a schedule")
	}
	return checkTerms(m.GetTerms())
}

func checkTerms(t *jobv1.Terms) error {
	trigger := t.GetTrigger()
	check := t.GetCheck()
	switch {
	case !identity.ValidText(t.GetName(), maxName):
		return invalid("a job's name is one line of at most %d bytes", maxName)
	case !identity.ValidText(t.GetReason(), maxReason):
		return invalid("a reason is one line of at most %d bytes", maxReason)
	case time.Duration(t.GetTimeoutSeconds())*time.Second > MaxTimeout:
		return invalid("the timeout may be at most 7 days")
	case t.GetRetries() > MaxRetries:
		return invalid("a job may be retried at most %d times", MaxRetries)
	case trigger != nil && (trigger.GetAlert() == "" || trigger.GetLimit() == 0 || trigger.GetPeriodSeconds() == 0):
		return invalid("a remediation needs an alert and a limit")
	case check != nil && !identity.ValidName(t.GetName()):
		return invalid("a check needs a name of lower-case letters, digits and hyphens")
	case check != nil && time.Duration(check.GetEverySeconds())*time.Second < MinCheckEvery:
		return invalid("a check can run at most every %s", MinCheckEvery)
	case check != nil && trigger != nil, (check != nil || trigger != nil) && t.GetSchedule().GetEvery() != "":
		return invalid("a job is either recurring, a check or a remediation")
	case (check != nil || trigger != nil) && t.GetRollout() != nil:
		return invalid("checks and remediations have no roll-out")
	}
	return checkRollout(t.GetRollout())
}

func checkRollout(r *jobv1.Rollout) error {
	if len(r.GetRings()) > maxRings {
		return invalid("a job may have at most %d rings", maxRings)
	}
	for _, a := range append([]*jobv1.Amount{r.GetCanary(), r.GetStopAt()}, r.GetRings()...) {
		if a != nil && ((a.GetCount() == 0) == (a.GetPercent() == 0) || a.GetPercent() > 100) {
			return invalid("an amount of machines is a number from 1 on, or 1 to 100 percent")
		}
	}
	return nil
}

func checkWork(m *jobv1.Manifest, w *jobv1.Work) error {
	words := slices.Concat(w.GetCommand().GetArgv(), w.GetScript().GetArgs(), w.GetAction().GetArgs(), slices.Collect(maps.Values(w.GetParameters())))
	switch {
	case len(w.GetCommand().GetArgv()) == 0 && len(w.GetScript().GetText()) == 0 && w.GetAction().GetName() == "":
		return invalid("the job has nothing to run")
	case slices.ContainsFunc(words, func(word string) bool { return strings.ContainsRune(word, 0) }):
		return invalid("arguments and parameters cannot contain NUL bytes")
	case len(w.GetSecrets()) > 0 && m.GetScope() != nil:
		return invalid("secrets cannot be sealed to machines that match later")
	}
	for _, name := range slices.AppendSeq(slices.Clone(w.GetSecrets()), maps.Keys(w.GetParameters())) {
		if !ValidVariable(name) {
			return invalid("%.80q is not the name of a variable: use letters, digits and underscores", name)
		}
	}
	return checkUndo(m.GetTerms(), w)
}

// UndoAfter is how long a machine may be out of reach; 0 for work without an undo script.
func UndoAfter(w *jobv1.Work) time.Duration {
	return time.Duration(w.GetUndo().GetAfterSeconds()) * time.Second
}

func checkUndo(t *jobv1.Terms, w *jobv1.Work) error {
	switch script := w.GetUndo().GetScript(); {
	case w.GetUndo() == nil:
	case len(script.GetText()) == 0 || len(script.GetArgs()) > 0:
		return invalid("an undo script needs a text, and takes no arguments")
	case UndoAfter(w) < MinUndoAfter || UndoAfter(w) > MaxUndoAfter:
		return invalid("a job can be undone after 10 seconds to 10 minutes")
	case t.GetRollout().GetStopAt().GetCount() != 1:
		return invalid("a job with an undo script has to stop at its first failure")
	}
	return nil
}

// ValidVariable tells whether a parameter or a secret can have that name.
func ValidVariable(name string) bool {
	other := func(r rune) bool {
		return r != '_' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	}
	return name != "" && len(name) <= maxName && name[0] > '9' && !strings.ContainsFunc(name, other)
}
