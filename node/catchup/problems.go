package catchup

import (
	"fmt"
	"maps"
	"slices"

	"warren/mesh"
	"warren/node/fault"
	"warren/node/problem"
)

// shownRefusals bounds the members that are named, since after a fork every member's log is
// refused.
const shownRefusals = 3

// Problems returns what warren status should show about this controller's catch-up. After a restore
// or a rollback, a controller fetches the lost end of the trust log back from its members.
func (c *Collector) Problems() []problem.Problem {
	awaited := AwaitedProblems(c.Awaited(), c.cfg.View.Shown(c.cfg.Self))
	c.mu.Lock()
	defer c.mu.Unlock()
	out := slices.Concat(c.refusalProblems(), c.fenceProblems())

	switch {
	case c.blocked != nil:
		out = append(out, problem.Problem{
			Code: problem.CatchUpBlocked, Severity: problem.Critical, Target: problem.Here, Args: []string{c.blocked.Error(), c.blocked.Hint},
			Summary: "nothing can be changed or renewed, because " + c.blocked.Error(), Hint: c.blocked.Hint,
		})
	case len(awaited) > 0:
		out = append(out, awaited...)
	case c.rescue.Pending: // an admin has restored it, and the members are not all asked yet
		out = append(out, problem.Problem{
			Code: problem.CatchingUp, Severity: problem.Warning, Target: problem.Here,
			Summary: "this controller is asking its members for the changes that it has lost, so its lists may be outdated",
			Hint:    "again in a minute",
		})
	case !c.rollbackRevealedBy.IsZero(): // that member's longer log has revealed a rollback
		name := c.nameOf(c.rollbackRevealedBy)
		out = append(out, problem.Problem{
			Code: problem.RolledBack, Severity: problem.Warning, Target: problem.Here, Args: []string{name},
			Summary: "this controller was rolled back; it has taken members, revocations and the policy back from " + name + ", but other changes since then are lost",
			Hint:    "warren down, warren controllers recover and warren up here, so that members accept its older state",
		})
	}
	return out
}

// refusalProblems returns warnings about members whose logs were refused. c.mu must be held.
func (c *Collector) refusalProblems() (out []problem.Problem) {
	log := c.cfg.View.Now().Log
	for _, id := range slices.SortedFunc(maps.Keys(c.refused), mesh.ByID) {
		// Skip members that were revoked or removed since.
		if d, _ := log.Device(id); !d.Gone() && len(out) < shownRefusals {
			reason := c.refused[id].Error()
			out = append(out, problem.Problem{
				Code: problem.HistoryRefused, Severity: problem.Warning, Target: d.Name, Args: []string{d.Name, reason},
				Summary: fmt.Sprintf("%s has offered this controller a longer log, which was refused: %s", d.Name, reason),
				Hint:    problem.AfterRollback + "warren status on " + d.Name + ", and revoke it if you do not trust it",
			})
		}
	}
	return out
}

// fenceProblems returns a warning about fenced controllers. They were added after the backup, so
// the restore did not revoke them: they are kept out of the Raft cluster, but members still trust
// them. c.mu must be held.
func (c *Collector) fenceProblems() []problem.Problem {
	var names []string
	for _, id := range c.cfg.View.Now().Log.Controllers() {
		if slices.Contains(c.rescue.Fenced, id.String()) {
			names = append(names, c.nameOf(id))
		}
	}
	if len(names) == 0 {
		return nil
	}

	listed := fault.FirstNames(names)
	return []problem.Problem{{
		Code: problem.ControllersFenced, Severity: problem.Warning, Target: problem.Here, Args: []string{listed, names[0]},
		Summary: "the restore could not remove all lost controllers, so members still trust " + listed,
		Hint:    "warren controllers remove " + names[0],
	}}
}
