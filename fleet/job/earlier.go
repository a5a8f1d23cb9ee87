package job

import (
	"cmp"
	"maps"
	"slices"

	jobv1 "warren/api/warren/job/v1"
	"warren/mesh/identity"
)

// A job that is run again where it has failed gets a version for only those targets, so that its
// signature allows nothing elsewhere. That version carries the earlier ones that have the other
// targets. They are signed too, so a controller can add only machines for which the author has signed
// the same work before. Which versions are attached is not signed, so people are shown the kept targets.

// Listed is a listed target of one version of a job.
type Listed struct {
	ID identity.NodeID
	// Polled is set for a device without an agent.
	Polled *jobv1.Polled
	// Customer is as in Draft.Customers.
	Customer string
	// Version and Created are those of the manifest that lists it.
	Version uint32
	Created int64
}

// Node is the target as Result.Node names it for people. Unlike ID, it does not depend on a poller.
func (l Listed) Node() string { return cmp.Or(l.Polled.GetDevice(), l.ID.String()) }

// Listed returns the targets of this version, in the order of the roll-out.
func (j *Job) Listed() []Listed {
	all := make([]Listed, len(j.Targets))
	for i, id := range j.Targets {
		all[i] = Listed{ID: id, Polled: j.Polled[id], Customer: j.Customers[id], Version: j.GetVersion(), Created: j.GetCreated()}
	}
	return all
}

// Kept returns the targets that only earlier versions have, each from the newest of those.
func (j *Job) Kept() []Listed {
	kept, _ := j.findKept(j.Signed.GetEarlier())
	return kept
}

// findKept also returns the versions that have a kept target. It skips whatever is not an earlier
// version of this job with the same work and user.
func (j *Job) findKept(earlier []*jobv1.SignedJob) (kept []Listed, needed []*jobv1.SignedJob) {
	if len(earlier) == 0 {
		return nil, nil
	}
	seen := map[string]bool{}
	for _, target := range j.Listed() {
		seen[target.Node()] = true
	}

	for _, s := range earlier {
		old, err := Open(&jobv1.SignedJob{Manifest: s.GetManifest(), Work: j.Signed.GetWork(), Targets: s.GetTargets(), Packed: s.GetPacked()})
		if err != nil || old.ID != j.ID || old.GetVersion() >= j.GetVersion() || old.GetUser() != j.GetUser() {
			continue
		}

		others := slices.DeleteFunc(old.Listed(), func(target Listed) bool { return seen[target.Node()] })
		for _, target := range others {
			seen[target.Node()] = true
		}
		if len(others) > 0 {
			kept = append(kept, others...)
			needed = append(needed, &jobv1.SignedJob{Manifest: s.GetManifest(), Targets: s.GetTargets(), Packed: s.GetPacked()})
		}
	}
	return kept, needed
}

// The most past runs in a response, and the most names in one of them.
const maxPastRuns, maxNotDone = 100, 5

// PastRuns sums up the runs that have a replaced result, newest first. Each counts all its results,
// also those that are still a machine's latest.
func PastRuns(latest, replaced []*jobv1.Result) []*jobv1.PastRun {
	type key struct {
		version uint32
		run     uint64
	}
	runs := map[key]*jobv1.PastRun{}
	for _, r := range replaced {
		if k := (key{r.GetVersion(), r.GetRun()}); runs[k] == nil {
			runs[k] = &jobv1.PastRun{Version: k.version, Run: k.run, Counts: map[string]uint32{}}
		}
	}

	for _, r := range slices.Concat(latest, replaced) {
		run := runs[key{r.GetVersion(), r.GetRun()}]
		if run == nil {
			continue
		}
		run.Counts[Word(r.GetState())]++
		run.Ended = max(run.GetEnded(), r.GetEnded())
		if r.GetState() != jobv1.State_STATE_DONE {
			run.NotDone = append(run.NotDone, r.GetDevice())
		}
	}

	all := slices.SortedFunc(maps.Values(runs), func(a, b *jobv1.PastRun) int {
		return cmp.Or(cmp.Compare(b.GetVersion(), a.GetVersion()), cmp.Compare(b.GetRun(), a.GetRun()))
	})
	for _, run := range all {
		slices.Sort(run.GetNotDone())
		run.NotDone = run.GetNotDone()[:min(len(run.GetNotDone()), maxNotDone)]
	}
	return all[:min(len(all), maxPastRuns)]
}
