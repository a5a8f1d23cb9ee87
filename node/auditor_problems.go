package node

import (
	"fmt"
	"time"

	"warren/consensus/audit"
	"warren/consensus/auditqueue"
	"warren/mesh/identity"
	"warren/node/api"
	"warren/node/problem"
)

// inconsistentLogHint says what to do about a controller that contradicts its own audit log.
const inconsistentLogHint = problem.AfterRollback + "warren audit verify, and revoke that controller"

// contradictionProblems returns one problem for each controller that has signed two different
// histories of the audit log. It uses only a controller's first contradiction, because each later
// change of that log causes another.
func contradictionProblems(list []audit.Contradiction, name func(identity.NodeID) string) (out []problem.Problem) {
	reported := map[identity.NodeID]bool{}
	for _, contradiction := range list {
		suspect := contradiction.Told.Node // signed the checkpoint that arrived second
		if reported[suspect] {
			continue
		}
		reported[suspect] = true

		controllerName := name(suspect)
		out = append(out, problem.Problem{
			Code: problem.AuditContradicted, Severity: problem.Critical, Target: controllerName, Args: []string{controllerName},
			Summary: "audit: " + api.Contradicts(contradiction, name), Hint: inconsistentLogHint,
		})
	}
	return out
}

// listProblems returns the audit log's problems for `warren status`. Controllers keep that log and
// sign checkpoints of it, and this machine verifies that each checkpoint extends the earlier ones.
func (a *auditor) listProblems() []problem.Problem {
	var out []problem.Problem
	name := func(id identity.NodeID) string {
		if d, ok := a.member.view.Now().Log.Device(id); ok {
			return d.Name
		}
		return "node " + id.Short()
	}

	out = append(out, contradictionProblems(a.witness.Contradictions(), name)...)
	for _, r := range a.witness.Resumed() {
		if time.Since(r.Time) < auditNoticeDuration {
			controllerName := name(r.Node)
			day := r.Time.UTC().Format(time.DateOnly)
			out = append(out, problem.Problem{
				Code: problem.AuditResumed, Severity: problem.Info, Target: controllerName, Since: r.Time, Args: []string{controllerName, day},
				Summary: "audit: " + controllerName + " was restored on " + day + ": what was recorded after its backup is lost",
				Hint:    "warren audit, to see what is there",
			})
		}
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	for id, reason := range a.distrusted {
		controllerName := name(id)
		out = append(out, problem.Problem{
			Code: problem.AuditRefuted, Severity: problem.Critical, Target: controllerName, Args: []string{controllerName},
			Summary: "audit: " + controllerName + ": " + reason, Hint: inconsistentLogHint,
		})
	}

	for id, since := range a.unverifiedSince {
		if time.Since(since) > unverifiedWarnAfter {
			controllerName := name(id)
			out = append(out, problem.Problem{
				Code: problem.AuditUnsettled, Severity: problem.Warning, Target: controllerName, Since: since, Args: []string{controllerName},
				Summary: "audit: the checkpoints of " + controllerName + " could not be checked since " + since.UTC().Format(time.RFC3339),
				Hint:    "warren audit verify",
			})
		}
	}

	if time.Since(a.gapFound) < auditNoticeDuration {
		day := a.gapFrom.UTC().Format(time.DateOnly)
		out = append(out, problem.Problem{
			Code: problem.AuditGap, Severity: problem.Info, Target: problem.Here, Args: []string{day},
			Summary: "audit: the log has grown too much since " + day + " for this machine to check that part of it, which is normal after a long absence",
			Hint:    "warren audit verify on an admin's machine, if this one was online all the time",
		})
	}

	// Warn before the queue of session records (notes) overflows, and after it has.
	unsent := problem.Limit{
		Word: "notes", Of: "the unsent session records", Whose: name(a.member.key.ID()), Then: "the oldest are dropped",
		Hint: "let that machine reach a controller; warren doctor there says why it does not",
	}
	out = append(out, unsent.Check(int64(a.queue.Len()), auditqueue.MaxWaiting)...)

	if n := a.queue.Dropped(); n > 0 {
		out = append(out, problem.Problem{
			Code: problem.AuditDropped, Severity: problem.Warning, Target: problem.Here, Args: []string{fmt.Sprint(n)},
			Summary: fmt.Sprintf("audit: %d session records of this machine were dropped, because no controller accepted them", n),
		})
	}
	return out
}
