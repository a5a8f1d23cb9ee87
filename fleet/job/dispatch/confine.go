package dispatch

import (
	"context"
	"slices"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/mesh/identity"
)

// One mesh can serve several customers, and a confined reader is a technician who may see only some
// of them. This file keeps the other customers out of the jobs that such a reader is shown. When a
// machine moves to another customer, its history stays with the earlier customer. A job's scope
// selects its targets by tag, site or customer, and a lasting job is one that never finishes by
// itself, such as a recurring job.

// isHidden reports whether a job on machine m, or its result e (which may be nil), belongs to a
// customer that the reader may not see.
func (q *query) isHidden(v *jobView, m *machine, e *results.Entry) bool {
	if !q.reader.Confined() {
		return false
	}

	// If moving a machine to another customer has ended a job there, the new customer must not see
	// that job, not even the withdrawal or the refusal that follows the move.
	hadHiddenCustomer := q.reader.HidesPastSince(q.mesh.roster.Machine(m.textID), v.GetCreated())
	if hadHiddenCustomer && job.Lasting(v.Manifest) && !q.stillAppliesTo(v, m) {
		return true
	}
	return !q.reader.HasCustomer(q.customerOf(v, m, e))
}

// stillAppliesTo reports whether a lasting job still covers a machine, and its author may run it
// there.
func (q *query) stillAppliesTo(v *jobView, m *machine) bool {
	authorName := q.mesh.members.Known[[32]byte(v.GetAuthor())]
	return (v.GetScope() == nil || m.In(v.GetScope())) && q.mesh.members.MayRun(authorName, m.ID, v.GetUser())
}

// redactForReader removes from a job the rows (one for each machine) of customers that the reader
// may not see, and recounts the rest. concerned are all of the job's machines. If another
// technician's job involves such a customer, its manifest is withheld too.
func (q *query) redactForReader(v *jobView, concerned []*machine) {
	if !q.reader.Confined() {
		return
	}

	status := v.GetProgress()
	hiddenRow := func(one row) bool { return q.isHidden(v, one.machine, one.entry) }
	// A job that was signed for a machine's earlier customer may reveal them, even if it still
	// applies.
	isForeign := func(m *machine) bool {
		return q.isHidden(v, m, nil) || (v.GetScope() == nil && q.reader.HidesPast(q.mesh.roster.Machine(m.textID), v.signedFor(m)))
	}

	// Of a direct job, which they do not store, controllers know only the machines that have
	// reported. The others could belong to any customer.
	hasUnknownTargets := v.GetDirect() && !v.isOwner && len(concerned) < int(status.GetTargets())
	if slices.ContainsFunc(concerned, isForeign) || slices.ContainsFunc(v.rows, hiddenRow) || hasUnknownTargets {
		v.rows = slices.DeleteFunc(v.rows, hiddenRow)
		targets := map[identity.NodeID]bool{}
		for _, m := range concerned {
			if !q.isHidden(v, m, nil) {
				targets[m.ID] = true
			}
		}

		status.Counts = map[string]uint32{}
		status.Targets = uint32(len(targets))
		status.Kept = 0
		status.Ring = 0 // the stages of the roll-out count hidden machines too
		status.Rings = 0
		for _, one := range v.rows {
			status.Counts[job.Word(one.state)]++
			if _, isKept := v.kept[one.ID]; isKept {
				status.Kept++
			}
		}

		v.hasHiddenCustomer = !v.isOwner
		isDoneForReader := !hasUnknownTargets && status.GetCounts()[job.Word(jobv1.State_STATE_DONE)] == status.GetTargets()
		if !job.Lasting(v.Manifest) && isDoneForReader {
			status.State = jobv1.JobState_JOB_STATE_DONE
		}
	}

	// Even without such a machine, the job's scope may name or cover a hidden customer.
	if v.isOwner || (!v.hasHiddenCustomer && !q.mesh.roster.CoversHiddenCustomer(q.reader, reachOf(v.Manifest))) {
		return
	}
	q.withholdManifest(v)
	if hasUnknownTargets {
		status.Reason = notAllReported + ", and they may not all be yours, so its name, reason and work are not shown"
	}
}

// withholdManifest removes a job's signed manifest, whose name, reason and scope may reveal a
// customer. It copies the harmless fields to the unsigned status.
func (q *query) withholdManifest(v *jobView) {
	status := v.GetProgress()
	terms := v.GetTerms()
	v.hasHiddenCustomer = true
	v.Signed = nil
	status.Id = v.ID.String()
	status.Version = v.GetVersion()
	status.Author = q.mesh.members.Known[[32]byte(v.GetAuthor())]
	status.Created = v.GetCreated()
	status.Expires = v.GetExpires()
	status.User = v.GetUser()
	status.Direct = v.GetDirect()
	status.Terms = &jobv1.Terms{Schedule: terms.GetSchedule(), TimeoutSeconds: terms.GetTimeoutSeconds(), Trigger: terms.GetTrigger(), Check: terms.GetCheck()}
	if terms.GetCheck() != nil { // the machine's metrics and alerts show a monitoring check's name anyway
		status.Terms.Name = terms.GetName()
	}

	// The patch log finds its jobs by the first two words of the summary, so these are kept.
	words := strings.Fields(status.GetSummary())
	status.Summary = ""
	status.Reason = sharedJobReason
	if len(words) > 1 && (words[0] == "patch" || words[0] == "software") {
		status.Summary = words[0] + " " + words[1]
	}
}

const (
	sharedJobReason = "it is not only for your customers, so its name, reason and work are not shown"
	notAllReported  = "not all of its machines have reported"
)

// hiddenNamesakeOn returns the IDs of the reader's devices on which a job with a name is in force, if
// the reader is not shown that name. Nothing else of such a job may be told.
func (q *query) hiddenNamesakeOn(ctx context.Context, name string) (ids []string) {
	for _, j := range q.jobSet.newestFirst {
		if j.decodeErr != nil || j.GetTerms().GetName() != name {
			continue
		}
		v := q.viewJob(ctx, jobRef{stored: j})
		if v == nil || !v.hasHiddenCustomer || Ended(v.GetProgress().GetState()) {
			continue
		}

		for _, t := range q.computeProgress(ctx, j, q.mesh, q.now, nil).targets {
			if t.wanted && q.reader.Has(t.textID) && !q.isHidden(v, t.machine, nil) {
				ids = append(ids, t.textID)
			}
		}
	}
	return ids
}

// reachOf returns the devices and groups that a job's scope can reach. It assumes that a filter may
// name any customer.
func reachOf(m *jobv1.Manifest) fleet.Targets {
	s := m.GetScope()
	reach := fleet.Targets{IDs: slices.Clone(s.GetDevices()), Groups: fleet.GroupsOf(s), All: s.GetAll(), Author: fleet.Scope{All: true}, Signed: m.GetCreated()}
	for i, id := range reach.IDs {
		if len(id) == fleet.SourceIDLength { // a source, such as a broker, is looked up by its own device ID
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
