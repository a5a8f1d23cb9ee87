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

// One mesh can serve several customers. The reader is the technician who lists or shows jobs, and a
// confined reader may see only some of the customers. The others are hidden customers, and this
// file keeps them out of the jobs that the reader is shown.
//
// A job can reveal a hidden customer in two ways. Its rows (its state on each machine) can be for
// that customer's machines; such rows are removed. Its manifest, the signed part with its name,
// reason and targets, can name that customer; it is then withheld, unless the reader owns the job
// as its author or an admin.
//
// When a machine moves to another customer, its history stays with the earlier customer. A job's
// scope selects its targets by tag, site or customer, and a lasting job is one that never finishes
// by itself, such as a recurring job.

// isHidden reports whether a job on machine m belongs to a customer that the reader may not see. If
// result is not nil, the question is about that one run of the job.
func (q *query) isHidden(view *jobView, m *machine, result *results.Entry) bool {
	if !q.reader.Confined() {
		return false
	}

	// The machine may have moved away from a hidden customer since the job was created. If that
	// move has ended a lasting job there, the new customer must not see the job, not even the
	// withdrawal or the refusal that follows the move.
	hadHiddenCustomer := q.reader.HidesPastSince(q.mesh.roster.Machine(m.textID), view.GetCreated())
	if hadHiddenCustomer && job.Lasting(view.Manifest) && !q.stillAppliesTo(view, m) {
		return true
	}

	return !q.reader.HasCustomer(q.customerOf(view, m, result))
}

// stillAppliesTo reports whether a lasting job still covers a machine, and its author may run it
// there.
func (q *query) stillAppliesTo(view *jobView, m *machine) bool {
	// Known maps the keys of technicians to their names. A job without a scope lists its machines,
	// so only the policy has to be asked.
	authorName := q.mesh.members.Known[[32]byte(view.GetAuthor())]
	return (view.GetScope() == nil || m.In(view.GetScope())) && q.mesh.members.MayRun(authorName, m.ID, view.GetUser())
}

// redactForReader removes the rows of hidden customers from a job, and recounts the rest. If the
// job involves a hidden customer and the reader does not own it, its manifest is withheld too.
// jobMachines are all of the job's machines, including those without a row.
func (q *query) redactForReader(view *jobView, jobMachines []*machine) {
	if !q.reader.Confined() {
		return
	}

	status := view.GetProgress()
	isHiddenRow := func(one row) bool { return q.isHidden(view, one.machine, one.entry) }
	// A machine reveals a hidden customer if the job is hidden there. It also does so if the job
	// lists it (has no scope) and was signed while the machine belonged to a hidden customer, even
	// if the job still applies.
	revealsHiddenCustomer := func(m *machine) bool {
		return q.isHidden(view, m, nil) || (view.GetScope() == nil && q.reader.HidesPast(q.mesh.roster.Machine(m.textID), view.signedFor(m)))
	}

	// A direct job is handed out by its author's node, so controllers know only those of its
	// machines that have reported. The others could belong to any customer.
	hasUnknownTargets := view.GetDirect() && !view.isOwner && len(jobMachines) < int(status.GetTargets())

	// If any machine is or may be a hidden customer's, rebuild the status from the visible ones,
	// since even the counts would tell of the others.
	if slices.ContainsFunc(jobMachines, revealsHiddenCustomer) || slices.ContainsFunc(view.rows, isHiddenRow) || hasUnknownTargets {
		view.rows = slices.DeleteFunc(view.rows, isHiddenRow)
		visibleTargets := map[identity.NodeID]bool{}
		for _, m := range jobMachines {
			if !q.isHidden(view, m, nil) {
				visibleTargets[m.ID] = true
			}
		}

		status.Counts = map[string]uint32{}
		status.Targets = uint32(len(visibleTargets))
		// Kept counts the targets that only an earlier version of the job lists.
		status.Kept = 0
		status.Ring = 0 // the stages of the roll-out count hidden machines too
		status.Rings = 0
		for _, one := range view.rows {
			status.Counts[job.Word(one.state)]++
			if _, isKept := view.kept[one.ID]; isKept {
				status.Kept++
			}
		}

		// An owner keeps the manifest. For every reader, a job that runs once is done as soon as it
		// is done on all the machines that this reader sees.
		view.hasHiddenCustomer = !view.isOwner
		isDoneForReader := !hasUnknownTargets && status.GetCounts()[job.Word(jobv1.State_STATE_DONE)] == status.GetTargets()
		if !job.Lasting(view.Manifest) && isDoneForReader {
			status.State = jobv1.JobState_JOB_STATE_DONE
		}
	}

	// An owner sees the manifest. Anyone else sees it only if no machine above has revealed a
	// hidden customer, and the job's scope neither names nor covers one.
	if view.isOwner || (!view.hasHiddenCustomer && !q.mesh.roster.CoversHiddenCustomer(q.reader, reachOf(view.Manifest))) {
		return
	}
	q.withholdManifest(view)
	if hasUnknownTargets {
		status.Reason = notAllReported + ", and they may not all be yours, so its name, reason and work are not shown"
	}
}

// withholdManifest removes a job's signed manifest, whose name, reason and scope may reveal a
// customer. It copies the harmless fields to the job's status, which is not signed, so that the job
// can still be listed.
func (q *query) withholdManifest(view *jobView) {
	status := view.GetProgress()
	terms := view.GetTerms()
	view.hasHiddenCustomer = true
	view.Signed = nil
	status.Id = view.ID.String()
	status.Version = view.GetVersion()
	status.Author = q.mesh.members.Known[[32]byte(view.GetAuthor())]
	status.Created = view.GetCreated()
	status.Expires = view.GetExpires()
	status.User = view.GetUser()
	status.Direct = view.GetDirect()
	status.Terms = &jobv1.Terms{Schedule: terms.GetSchedule(), TimeoutSeconds: terms.GetTimeoutSeconds(), Trigger: terms.GetTrigger(), Check: terms.GetCheck()}
	if terms.GetCheck() != nil { // the machine's metrics and alerts show a monitoring check's name anyway
		status.Terms.Name = terms.GetName()
	}

	// The summary describes the work, so it is removed too. Only the first two words of a patch or
	// software job stay, because the patch log finds its jobs by them.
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

// hiddenNamesakeOn looks for jobs that have the given name, but whose name is withheld from the
// reader. It returns the IDs of the reader's devices on which such a job is in force, so that a new
// job of the same name can be refused there. Nothing else of such a job may be told.
func (q *query) hiddenNamesakeOn(ctx context.Context, name string) (deviceIDs []string) {
	for _, j := range q.jobSet.newestFirst {
		if j.decodeErr != nil || j.GetTerms().GetName() != name {
			continue
		}
		view := q.viewJob(ctx, jobRef{stored: j})
		// Only a job that is shown without its manifest, and has not ended, is a hidden namesake.
		if view == nil || !view.hasHiddenCustomer || Ended(view.GetProgress().GetState()) {
			continue
		}

		for _, t := range q.computeProgress(ctx, j, q.mesh, q.now, nil).targets {
			// Take the targets that the job still applies to (wanted), and that the reader may read
			// (Has).
			if t.wanted && q.reader.Has(t.textID) && !q.isHidden(view, t.machine, nil) {
				deviceIDs = append(deviceIDs, t.textID)
			}
		}
	}
	return deviceIDs
}

// reachOf returns the devices and groups that a job's scope can reach. It errs on the wide side: it
// ignores the scope's filter, which may name any customer, and takes the author to have access to
// every device.
func reachOf(manifest *jobv1.Manifest) fleet.Targets {
	scope := manifest.GetScope()
	reach := fleet.Targets{IDs: slices.Clone(scope.GetDevices()), Groups: fleet.GroupsOf(scope), All: scope.GetAll(), Author: fleet.Scope{All: true}, Signed: manifest.GetCreated()}
	for i, id := range reach.IDs {
		// An ID of this length names a source of devices without an agent, such as a broker. The
		// roster lists a source under the device ID with an empty key.
		if len(id) == fleet.SourceIDLength {
			reach.IDs[i] = fleet.DeviceID(id, "")
		}
	}

	// The scope has its machines as binary IDs, and the roster needs them as text.
	for _, node := range scope.GetNodes() {
		var id identity.NodeID
		copy(id[:], node)
		reach.IDs = append(reach.IDs, id.String())
	}
	return reach
}
