package dispatch

import (
	"google.golang.org/protobuf/proto"

	crisisv1 "warren/api/warren/crisis/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
)

// crisis is an emergency that has been declared in a signed document. While it lasts, only the jobs
// that it lists as essential are rolled out to the machines that it covers.
type crisis struct {
	*crisisv1.Declaration
	doc *fleetv1.Document
}

func crisesIn(roster *fleet.Roster) (out []crisis) {
	for _, doc := range roster.DocumentsOfKind(fleet.CrisisDocument) {
		c := crisis{&crisisv1.Declaration{}, doc}
		_ = proto.Unmarshal(doc.GetBody(), c.Declaration) // an unreadable declaration has no essential jobs
		out = append(out, c)
	}
	return out
}

// holdBackForCrises marks the targets that are in a crisis, unless one of their crises lists the
// job as essential. Monitoring checks and remediations (jobs that alerts trigger) are exempt, since
// they roll nothing out. A target on which the policy forbids the job is not marked, so that the
// author does not learn of its crisis.
func (p *progress) holdBackForCrises() {
	isExempt := p.isRemediation() || p.GetTerms().GetCheck() != nil
	if len(p.mesh.crises) == 0 || !p.inForce() || isExempt {
		return
	}

	id := p.ID.String()
	for i, t := range p.targets {
		customer := p.mesh.roster.Machine(t.textID).GetCustomer()
		until := int64(0)
		essential := false
		for _, c := range p.mesh.crises {
			if fleet.CrisisCovers(c.doc, customer) {
				_, listed := c.GetEssential()[id]
				until = max(until, c.GetUntil(), 1) // at least 1, since 0 means no crisis
				essential = essential || listed
			}
		}

		isBlocked := until != 0 && !essential
		if isBlocked && t.wanted && p.mayRun(t.ID) {
			p.targets[i].crisisUntil = until
		}
	}
}

// isHeldByCrisis reports whether a crisis holds the target back, and the target does not have the
// run.
func (t target) isHeldByCrisis() bool {
	return t.crisisUntil != 0 && (t.current == nil || t.current.Finding == jobv1.Finding_FINDING_WITHDRAWN)
}

// explainCrisis sets the reason in a job's status if a crisis holds the job back.
func (p *progress) explainCrisis(status *jobv1.Job, running bool) {
	var until int64
	for _, t := range p.targets {
		if t.isHeldByCrisis() {
			until = max(until, t.crisisUntil)
		}
	}
	if until == 0 || Ended(status.GetState()) || p.signatureErr != nil {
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
