package dispatch

import (
	"slices"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/mesh/identity"
)

// isHidden reports whether a job on machine m, or its run e, belongs to a customer that the reader
// may not see. Only a confined reader, who is limited to some customers, has anything hidden.
func (q *query) isHidden(v *jobView, m *machine, e *results.Entry) bool {
	if !q.scope.Confined() {
		return false
	}

	// If moving a machine to another customer has ended a job there, the new customer must not see
	// that job, not even the withdrawal or the refusal that follows the move.
	if q.scope.HidesPastSince(q.mesh.roster.Machine(m.textID), v.GetCreated()) && job.Lasting(v.Manifest) && !q.stillAppliesTo(v, m) {
		return true
	}
	return !q.scope.HasCustomer(q.customerOf(v, m, e))
}

// stillAppliesTo reports whether a lasting job still covers a machine, and its author may run it
// there.
func (q *query) stillAppliesTo(v *jobView, m *machine) bool {
	author := q.mesh.members.Known[[32]byte(v.GetAuthor())]
	return (v.GetScope() == nil || m.In(v.GetScope())) && q.mesh.members.MayRun(author, m.ID, v.GetUser())
}

// redactForReader removes from a job the customers that the reader may not see, and recounts the
// remaining machines. If another technician's job involves such a customer, it also withholds the
// signed manifest, whose name, reason and scope may reveal the customer, and copies the harmless
// fields to the unsigned progress.
func (q *query) redactForReader(v *jobView, concerned []*machine) {
	if !q.scope.Confined() {
		return
	}

	p := v.GetProgress()
	hiddenRow := func(one row) bool { return q.isHidden(v, one.machine, one.entry) }
	// A job that was signed for a machine's earlier customer may reveal them, even if it still
	// applies.
	isForeign := func(m *machine) bool {
		return q.isHidden(v, m, nil) || (v.GetScope() == nil && q.scope.HidesPast(q.mesh.roster.Machine(m.textID), v.GetCreated()))
	}

	hasUnknownTargets := v.GetDirect() && !v.own && len(concerned) < int(p.GetTargets())
	if slices.ContainsFunc(concerned, isForeign) || slices.ContainsFunc(v.rows, hiddenRow) || hasUnknownTargets {
		v.rows = slices.DeleteFunc(v.rows, hiddenRow)
		targets := map[identity.NodeID]bool{}
		for _, m := range concerned {
			if !q.isHidden(v, m, nil) {
				targets[m.ID] = true
			}
		}

		p.Counts = map[string]uint32{}
		p.Targets = uint32(len(targets))
		p.Ring = 0
		p.Rings = 0
		for _, one := range v.rows {
			p.Counts[job.Word(one.state)]++
		}

		v.shared = !v.own
		if !job.Lasting(v.Manifest) && p.GetCounts()[job.Word(jobv1.State_STATE_DONE)] == p.GetTargets() {
			p.State = jobv1.JobState_JOB_STATE_DONE
		}
	}

	if v.own || (!v.shared && !q.mesh.roster.Hidden(q.scope, reachOf(v.Manifest))) {
		return
	}

	terms := v.GetTerms()
	v.shared = true
	v.Signed = nil
	p.Id = v.ID.String()
	p.Version = v.GetVersion()
	p.Author = q.mesh.members.Known[[32]byte(v.GetAuthor())]
	p.Created = v.GetCreated()
	p.Expires = v.GetExpires()
	p.User = v.GetUser()
	p.Direct = v.GetDirect()
	p.Terms = &jobv1.Terms{Schedule: terms.GetSchedule(), TimeoutSeconds: terms.GetTimeoutSeconds(), Trigger: terms.GetTrigger(), Check: terms.GetCheck()}
	if terms.GetCheck() != nil { // the machine's own series and alerts show this name anyway
		p.Terms.Name = terms.GetName()
	}

	// The patch log finds its jobs by the first two words of the summary, so these are kept.
	words := strings.Fields(p.GetSummary())
	p.Summary = ""
	p.Reason = sharedJobReason
	if len(words) > 1 && (words[0] == "patch" || words[0] == "software") {
		p.Summary = words[0] + " " + words[1]
	}
}

const sharedJobReason = "it is not only for your customers, so its name, reason and work are not shown"

// reachOf returns the devices and groups that a job's scope can reach. It assumes that a filter may
// name any customer.
func reachOf(m *jobv1.Manifest) fleet.Reach {
	s := m.GetScope()
	reach := fleet.Reach{IDs: slices.Clone(s.GetDevices()), Groups: fleet.GroupsOf(s), All: s.GetAll(), Author: fleet.Scope{All: true}, Signed: m.GetCreated()}
	for i, id := range reach.IDs {
		if len(id) == fleet.SourceIDLength {
			reach.IDs[i] = fleet.DeviceID(id, "")
		}
	}

	for _, node := range s.GetNodes() {
		var id identity.NodeID
		copy(id[:], node)
		reach.IDs = append(reach.IDs, id.String())
	}
	return reach
}
