package dispatch

import (
	"google.golang.org/protobuf/proto"

	crisisv1 "warren/api/warren/crisis/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
)

// crisis is an emergency that has been declared in a signed document, for one customer or for all.
// While it lasts, only the jobs that it lists as essential are rolled out to the machines that it
// covers. The other jobs are held back: they wait for those machines as if they were offline.
//
// holdBackForCrises marks the targets on which a job has to wait, and explainCrisis tells users why
// it waits.
type crisis struct {
	*crisisv1.Declaration
	// doc says which customer the crisis is for.
	doc *fleetv1.Document
}

// crisesIn decodes the declared crises from the documents in the roster, the controller's view of
// the fleet.
func crisesIn(roster *fleet.Roster) (crises []crisis) {
	for _, doc := range roster.DocumentsOfKind(fleet.CrisisDocument) {
		c := crisis{&crisisv1.Declaration{}, doc}
		_ = proto.Unmarshal(doc.GetBody(), c.Declaration) // an unreadable declaration has no essential jobs
		crises = append(crises, c)
	}
	return crises
}

// holdBackForCrises sets crisisUntil on each target (machine or device) where the job has to wait
// for a crisis to end. That is so if a crisis covers the target's customer, and none of the crises
// that do lists the job as essential.
func (p *progress) holdBackForCrises() {
	// Monitoring checks and remediations (jobs that alerts trigger) are exempt, since they roll
	// nothing out. A job that is no longer in force, as after a cancellation, has nothing left to
	// hold back.
	isExempt := p.isRemediation() || p.GetTerms().GetCheck() != nil
	if len(p.mesh.crises) == 0 || !p.inForce() || isExempt {
		return
	}

	jobID := p.ID.String()
	for i, t := range p.targets {
		// Several crises can cover one customer. Find the latest of their ends, in Unix
		// milliseconds, and whether any of them lists the job.
		customer := p.mesh.roster.Machine(t.textID).GetCustomer()
		latestEnd := int64(0)
		isEssential := false
		for _, c := range p.mesh.crises {
			if fleet.CrisisCovers(c.doc, customer) {
				_, listsJob := c.GetEssential()[jobID]
				// An unreadable declaration has the end 0, which would mean no crisis, so it counts
				// as 1.
				latestEnd = max(latestEnd, c.GetUntil(), 1)
				isEssential = isEssential || listsJob
			}
		}

		isBlocked := latestEnd != 0 && !isEssential
		// Mark only a target that the job still applies to (wanted). A target on which the policy
		// forbids the job is not marked, so that the author does not learn of its crisis.
		if isBlocked && t.wanted && p.mayRun(t.ID) {
			p.targets[i].crisisUntil = latestEnd
		}
	}
}

// isHeldByCrisis reports whether the target is waiting for a crisis to end before it gets the
// current run. Either it has no result for that run, so it was not handed the run, or the leading
// controller has taken the run back. A crisis does not stop a run that has started.
func (t target) isHeldByCrisis() bool {
	return t.crisisUntil != 0 && (t.current == nil || t.current.Finding == jobv1.Finding_FINDING_WITHDRAWN)
}

// explainCrisis puts the crisis into a job's status as its reason, if any target is held back.
// Unless the job is running on some other target, it is also shown as waiting.
func (p *progress) explainCrisis(status *jobv1.Job, isRunningSomewhere bool) {
	var latestEnd int64
	for _, t := range p.targets {
		if t.isHeldByCrisis() {
			latestEnd = max(latestEnd, t.crisisUntil)
		}
	}

	// The status stays as it is if no target is held back, if the job has ended, or if machines
	// would refuse its signatures anyway, as when it awaits approval.
	if latestEnd == 0 || Ended(status.GetState()) || p.signatureErr != nil {
		return
	}

	status.Reason = job.HeldBack + ", because it is not essential"
	if p.GetExpires() != 0 && p.GetExpires() < latestEnd {
		status.Reason += "; it expires before the crisis ends"
	}
	if !isRunningSomewhere {
		status.State = jobv1.JobState_JOB_STATE_WAITING
	}
}
