package dispatch

import (
	"google.golang.org/protobuf/proto"

	crisisv1 "warren/api/warren/crisis/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
)

type crisis struct {
	*crisisv1.Declaration
	doc *fleetv1.Document
}

func crisesIn(roster *fleet.Roster) (out []crisis) {
	for _, doc := range roster.OfKind(fleet.CrisisDocument) {
		c := crisis{&crisisv1.Declaration{}, doc}
		_ = proto.Unmarshal(doc.GetBody(), c.Declaration) // one that cannot be read has no essential jobs
		out = append(out, c)
	}
	return out
}

// holdBack marks the targets that are in a crisis, unless one of their crises calls the job
// essential. Checks and remediations roll nothing out. Where the policy forbids the job, its
// author learns nothing of a crisis.
func (p *progress) holdBack() {
	if len(p.world.crises) == 0 || !p.inForce() || p.remediates() || p.GetTerms().GetCheck() != nil {
		return
	}
	id := p.ID.String()
	for i, t := range p.targets {
		customer := p.world.roster.Machine(t.hex).GetCustomer()
		until := int64(0)
		essential := false
		for _, c := range p.world.crises {
			if fleet.CrisisCovers(c.doc, customer) {
				_, listed := c.GetEssential()[id]
				until = max(until, c.GetUntil(), 1)
				essential = essential || listed
			}
		}
		if until != 0 && !essential && t.wanted && p.mayRun(t.ID) {
			p.targets[i].heldUntil = until
		}
	}
}

// awaitsCrisis tells whether the machine is held back, and does not have the run.
func (t target) awaitsCrisis() bool {
	return t.heldUntil != 0 && (t.entry == nil || t.entry.Finding == jobv1.Finding_FINDING_WITHDRAWN)
}

// explainCrisis says in a job's status that it is held back.
func (p *progress) explainCrisis(status *jobv1.Job, running bool) {
	var until int64
	for _, t := range p.targets {
		if t.awaitsCrisis() {
			until = max(until, t.heldUntil)
		}
	}
	if until == 0 || Ended(status.GetState()) || p.unsigned != nil {
		return
	}
	status.Reason = job.HeldBack + ", because it is not essential"
	if p.GetExpires() != 0 && p.GetExpires() < until {
		status.Reason += "; it expires before the crisis ends"
	}
	if !running {
		status.State = jobv1.JobState_JOB_STATE_WAITING
	}
}
