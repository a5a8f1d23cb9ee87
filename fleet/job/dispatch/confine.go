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

// hides tells that a job on a machine, or its run e, belongs to a customer that the reader may not
// be shown.
func (r *reading) hides(v *seen, m *machine, e *results.Entry) bool {
	if !r.scope.Confined() {
		return false
	}
	// A job that a move has ended on a machine is not its new customer's business, not even the
	// withdrawal or the refusal that comes after the move.
	if r.scope.HidesPastSince(r.world.roster.Machine(m.hex), v.GetCreated()) && job.Lasting(v.Manifest) && !r.goesOn(v, m) {
		return true
	}
	return !r.scope.HasCustomer(r.customerOf(v, m, e))
}

// goesOn tells whether a job that lasts still covers a machine, and its author may run it there.
func (r *reading) goesOn(v *seen, m *machine) bool {
	author := r.world.members.Known[[32]byte(v.GetAuthor())]
	return (v.GetScope() == nil || m.In(v.GetScope())) && r.world.members.MayRun(author, m.ID, v.GetUser())
}

// confine takes the customers that the reader may not be shown out of a job. It counts only the
// other machines. Of somebody else's job for such a customer it also withholds the manifest,
// whose name, reason and scope may tell of them, and says the rest unsigned.
func (r *reading) confine(v *seen, concerned []*machine) {
	if !r.scope.Confined() {
		return
	}
	p := v.GetProgress()
	hiddenRow := func(one row) bool { return r.hides(v, one.machine, one.entry) }
	// A job that was signed for a machine's earlier customer may tell of them, although it goes on.
	foreign := func(m *machine) bool {
		return r.hides(v, m, nil) || v.GetScope() == nil && r.scope.HidesPast(r.world.roster.Machine(m.hex), v.GetCreated())
	}
	if slices.ContainsFunc(concerned, foreign) || slices.ContainsFunc(v.rows, hiddenRow) || v.GetDirect() && !v.own && len(concerned) < int(p.GetTargets()) {
		v.rows = slices.DeleteFunc(v.rows, hiddenRow)
		targets := map[identity.NodeID]bool{}
		for _, m := range concerned {
			if !r.hides(v, m, nil) {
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
	if v.own || !v.shared && !r.world.roster.Hidden(r.scope, reachOf(v.Manifest)) {
		return
	}
	terms := v.GetTerms()
	v.shared = true
	v.Signed = nil
	p.Id = v.ID.String()
	p.Version = v.GetVersion()
	p.Author = r.world.members.Known[[32]byte(v.GetAuthor())]
	p.Created = v.GetCreated()
	p.Expires = v.GetExpires()
	p.User = v.GetUser()
	p.Direct = v.GetDirect()
	p.Terms = &jobv1.Terms{Schedule: terms.GetSchedule(), TimeoutSeconds: terms.GetTimeoutSeconds(), Trigger: terms.GetTrigger(), Check: terms.GetCheck()}
	if terms.GetCheck() != nil { // the machine's own series and alerts bear it
		p.Terms.Name = terms.GetName()
	}
	// The log of patches finds its jobs by these two words.
	words := strings.Fields(p.GetSummary())
	p.Summary = ""
	p.Reason = sharedJob
	if len(words) > 1 && (words[0] == "patch" || words[0] == "software") {
		p.Summary = words[0] + " " + words[1]
	}
}

const sharedJob = "it is not only for your customers, so its name, reason and work are not shown"

// reachOf takes a filter for one that may name any customer.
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
