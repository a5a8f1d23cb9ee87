package dispatch

import (
	"slices"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/mesh/identity"
)

// This file shows what a job did before its current run. A kept target is one that only an earlier
// version lists, because the job was run again on the others. A row is a job's state on one machine.

// addKept counts the kept targets into a job's status, and returns their rows.
func (p *progress) addKept(status *jobv1.Job) (rows []row) {
	for id, target := range p.kept {
		one := row{machine: p.mesh.targetByID(id, target.Polled), state: jobv1.State_STATE_SKIPPED, reason: "it was left out when the job was run again"}
		e := findEntry(p.resultsByNode[id], results.Key{Job: p.ID, Node: id, Version: target.Version})
		if e != nil && job.Over(e.State) {
			one = rowOf(one.machine, e)
		} else if e == nil && one.runsJobs && job.Belongs(one.Customer, target.Customer) {
			// Only a machine that is done or gone is left out. A restore or a full file loses its result.
			one.state = jobv1.State_STATE_DONE
			one.reason = "it was done before the job was run again, and its result is no longer kept"
		}

		rows = append(rows, one)
		countKept(status, one)
		// A job is not done if one of its kept targets is not.
		if one.state != jobv1.State_STATE_DONE && status.GetState() == jobv1.JobState_JOB_STATE_DONE {
			status.State = jobv1.JobState_JOB_STATE_FAILED
		}
	}
	return rows
}

func countKept(status *jobv1.Job, one row) {
	status.Kept++
	status.Targets++
	status.Counts[job.Word(one.state)]++
}

// addKeptOfDirect adds to a direct job the machines on which a version for more targets is done.
// Controllers do not have such a job's targets, so they go by the numbers in its manifests.
func (q *query) addKeptOfDirect(v *jobView, resultsByNode map[identity.NodeID][]*results.Entry) {
	// wasWider says for each version whether it had more targets than the current one. Each
	// version's manifest is read once, from one of its results.
	wasWider := map[uint32]bool{v.GetVersion(): false}
	for node, runs := range resultsByNode {
		e := runs[0]
		if _, known := wasWider[e.Version]; !known {
			result, _ := q.cfg.Results.Read(e) // without it, there is no manifest to open
			earlier, err := job.OpenManifest(result.GetManifest())
			wasWider[e.Version] = err == nil && earlier.GetTargetCount() > v.GetTargetCount()
		}
		if !wasWider[e.Version] || e.State != jobv1.State_STATE_DONE {
			continue
		}

		one := rowOf(q.mesh.targetByID(node, e.Polled), e)
		v.rows = append(v.rows, one)
		setInMap(&v.kept, node, job.Listed{ID: node, Version: e.Version, Created: e.Time})
		countKept(v.GetProgress(), one)
	}
}

// replacedRows returns a row for each finished run that is no longer its machine's latest.
func (q *query) replacedRows(v *jobView) (out []row) {
	for _, latest := range v.rows {
		for _, e := range v.runs(latest.machine) {
			handOver := e.Run == 0 && v.Schedule.Recurs() // only records what became of the schedule
			if e != latest.entry && job.Over(e.State) && !handOver && !q.isHidden(v, latest.machine, e) {
				out = append(out, rowOf(latest.machine, e))
			}
		}
	}
	return out
}

// rowsOfRun returns the rows of one of a job's past runs.
func (q *query) rowsOfRun(v *jobView, version uint32, run uint64) []row {
	return slices.DeleteFunc(slices.Concat(v.rows, q.replacedRows(v)), func(one row) bool {
		return one.entry == nil || one.entry.Version != version || one.entry.Run != run
	})
}

// pastRuns sums up a job's past runs. It needs only the index of the results, and reads none of
// them from disk.
func (q *query) pastRuns(v *jobView) []*jobv1.PastRun {
	outline := func(rows []row) (out []*jobv1.Result) {
		for _, one := range rows {
			if e := one.entry; e != nil {
				out = append(out, &jobv1.Result{Version: e.Version, Run: e.Run, Device: one.name, State: one.state, Ended: e.Time})
			}
		}
		return out
	}
	return job.PastRuns(outline(v.rows), outline(q.replacedRows(v)))
}
