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

// This file validates the parts of a signed job: its manifest (the signed header), the terms in it
// (when and how it runs), and its work (what runs). A check is a job that repeats at an interval to
// monitor something, and a remediation is a job that an alert triggers. An undo script reverts work
// that has cut its machine off the network.

// Limits of a job. Sizes are in bytes.
const (
	MaxWork    = 256 << 10
	MaxSecrets = 8 << 10
	MaxTargets = 20_000
	// MaxListed is the largest number of jobs in one response of a controller.
	MaxListed  = 20_000
	MaxRetries = 10
	MaxTimeout = 7 * 24 * time.Hour
	// MinCheckEvery is the shortest interval between the runs of a check.
	MinCheckEvery = 10 * time.Second

	// MinUndoAfter and MaxUndoAfter bound how long a machine may be unreachable before it undoes a
	// job. The node that hands a job out waits 15 minutes for a machine.
	MinUndoAfter, MaxUndoAfter = 10 * time.Second, 10 * time.Minute

	maxName   = 64
	maxReason = 256
	maxRings  = 16
)

// Timeout returns the time limit of one attempt.
func (h Header) Timeout() time.Duration {
	return cmp.Or(time.Duration(h.GetTerms().GetTimeoutSeconds())*time.Second, time.Hour)
}

// Longest returns how long an attempt can take in all. For work with an undo script, it adds to
// Timeout the wait for connectivity (undoAfter, see UndoAfter) and the script's own timeout.
func (h Header) Longest(undoAfter time.Duration) time.Duration {
	if undoAfter == 0 {
		return h.Timeout()
	}
	return 2*h.Timeout() + undoAfter
}

// Expired reports whether it is too late for any run to start.
func (h Header) Expired(now time.Time) bool {
	return h.GetExpires() != 0 && now.UnixMilli() > h.GetExpires()
}

// Lasting reports whether a job never finishes by itself: it is a standing job (it has a scope), a
// recurring job, a check or a remediation.
func Lasting(m *jobv1.Manifest) bool {
	t := m.GetTerms()
	repeats := t.GetSchedule().GetEvery() != "" || t.GetCheck() != nil || t.GetTrigger() != nil
	return m.GetScope() != nil || repeats
}

// Staged reports whether the roll-out makes machines wait for each other. Each run of a staged job
// is handed out separately; machines start the runs of other jobs by their own clocks.
func (h Header) Staged() bool {
	r := h.GetTerms().GetRollout()
	hasStages := r.GetCanary() != nil || len(r.GetRings()) > 0 || r.GetInfrastructureLast()
	hasLimits := r.GetParallel() > 0 || r.GetStopAt() != nil
	return hasStages || hasLimits
}

// SelfTimed reports whether machines are handed the job once, and start its runs by
// their own clocks.
func (h Header) SelfTimed() bool {
	return h.GetTerms().GetCheck() != nil || h.Schedule.Recurs() && !h.Staged()
}

func checkManifest(m *jobv1.Manifest) error {
	isListed := m.GetTargetCount() > 0
	hasMeshAndNonce := len(m.GetMesh()) == len(identity.MeshID{}) && len(m.GetNonce()) == NonceSize
	lacksRoot := isListed && len(m.GetTargetsRoot()) != sha256.Size

	switch {
	case !hasMeshAndNonce || m.GetVersion() == 0 || m.GetExpires() < 0:
		return invalidf("the manifest is incomplete")
	case !bytes.Equal(m.GetId(), deriveID(m)):
		return invalidf("the job's id is not one of its author's")
	// A job must have exactly one of the two, and a list needs the root of its tree.
	case isListed == (m.GetScope() != nil) || lacksRoot:
		return invalidf("a job needs either listed targets or a scope")
	case m.GetTargetCount() > MaxTargets:
		return invalidf("a job may list at most %d machines", MaxTargets)
	case m.GetUser() == "" || !identity.ValidText(m.GetUser(), maxName):
		return invalidf("%.80q is not the name of a user", m.GetUser())
	case m.GetExpires() == 0 && !Lasting(m):
		return invalidf("a job that runs once has to expire")
	case m.GetDirect() && (Lasting(m) || m.GetTerms().GetSchedule() != nil): // its author's node hands it out, not a controller
		return invalidf("a job that runs now cannot have a schedule")
	}

	return checkTerms(m.GetTerms())
}

func checkTerms(t *jobv1.Terms) error {
	trigger := t.GetTrigger()
	check := t.GetCheck()
	isTriggerComplete := trigger.GetAlert() != "" && trigger.GetLimit() != 0 && trigger.GetPeriodSeconds() != 0
	isCheckOrRemediation := check != nil || trigger != nil

	switch {
	case !identity.ValidText(t.GetName(), maxName):
		return invalidf("a job's name is one line of at most %d bytes", maxName)
	case !identity.ValidText(t.GetReason(), maxReason):
		return invalidf("a reason is one line of at most %d bytes", maxReason)
	case time.Duration(t.GetTimeoutSeconds())*time.Second > MaxTimeout:
		return invalidf("the timeout may be at most 7 days")
	case t.GetRetries() > MaxRetries:
		return invalidf("a job may be retried at most %d times", MaxRetries)
	case trigger != nil && !isTriggerComplete:
		return invalidf("a remediation needs an alert and a limit")
	case check != nil && !identity.ValidName(t.GetName()):
		return invalidf("a check needs a name of lower-case letters, digits and hyphens")
	case check != nil && time.Duration(check.GetEverySeconds())*time.Second < MinCheckEvery:
		return invalidf("a check can run at most every %s", MinCheckEvery)
	case check != nil && trigger != nil, isCheckOrRemediation && t.GetSchedule().GetEvery() != "":
		return invalidf("a job is either recurring, a check or a remediation")
	case isCheckOrRemediation && t.GetRollout() != nil:
		return invalidf("checks and remediations have no roll-out")
	}

	return checkRollout(t.GetRollout())
}

// checkRollout validates the sizes of the stages (canary and rings), and the limit of failures.
func checkRollout(r *jobv1.Rollout) error {
	if len(r.GetRings()) > maxRings {
		return invalidf("a job may have at most %d rings", maxRings)
	}

	for _, a := range append([]*jobv1.Amount{r.GetCanary(), r.GetStopAt()}, r.GetRings()...) {
		hasOneUnit := (a.GetCount() == 0) != (a.GetPercent() == 0)
		if a != nil && (!hasOneUnit || a.GetPercent() > 100) {
			return invalidf("an amount of machines is a number from 1 on, or 1 to 100 percent")
		}
	}
	return nil
}

func checkWork(m *jobv1.Manifest, w *jobv1.Work) error {
	words := slices.Concat(w.GetCommand().GetArgv(), w.GetScript().GetArgs(), w.GetAction().GetArgs(), slices.Collect(maps.Values(w.GetParameters())))
	switch {
	case len(w.GetCommand().GetArgv()) == 0 && len(w.GetScript().GetText()) == 0 && w.GetAction().GetName() == "":
		return invalidf("the job has nothing to run")
	case slices.ContainsFunc(words, func(word string) bool { return strings.ContainsRune(word, 0) }):
		return invalidf("arguments and parameters cannot contain NUL bytes")
	case len(w.GetSecrets()) > 0 && m.GetScope() != nil:
		return invalidf("secrets cannot be sealed to machines that match later")
	}

	for _, name := range slices.AppendSeq(slices.Clone(w.GetSecrets()), maps.Keys(w.GetParameters())) {
		if !ValidVariable(name) {
			return invalidf("%.80q is not the name of a variable: use letters, digits and underscores", name)
		}
	}
	return checkUndo(m.GetTerms(), w)
}

// UndoAfter returns how long a machine may be unreachable before it runs the work's undo script,
// or 0 if the work has none.
func UndoAfter(w *jobv1.Work) time.Duration {
	return time.Duration(w.GetUndo().GetAfterSeconds()) * time.Second
}

func checkUndo(t *jobv1.Terms, w *jobv1.Work) error {
	switch script := w.GetUndo().GetScript(); {
	case w.GetUndo() == nil:
		return nil
	case len(script.GetText()) == 0 || len(script.GetArgs()) > 0:
		return invalidf("an undo script needs a text, and takes no arguments")
	case UndoAfter(w) < MinUndoAfter || UndoAfter(w) > MaxUndoAfter:
		return invalidf("a job can be undone after 10 seconds to 10 minutes")
	case t.GetRollout().GetStopAt().GetCount() != 1:
		return invalidf("a job with an undo script has to stop at its first failure")
	}
	return nil
}

// ValidVariable reports whether name is valid for a parameter or a secret.
func ValidVariable(name string) bool {
	if name == "" || len(name) > maxName {
		return false
	}

	isForbidden := func(r rune) bool {
		isDigit := '0' <= r && r <= '9'
		isLower := 'a' <= r && r <= 'z'
		isUpper := 'A' <= r && r <= 'Z'
		isAlphanumeric := isDigit || isLower || isUpper
		return r != '_' && !isAlphanumeric
	}
	return name[0] > '9' && !strings.ContainsFunc(name, isForbidden) // it must not begin with a digit
}
