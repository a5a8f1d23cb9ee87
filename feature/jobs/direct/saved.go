package direct

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/document"
	"warren/fleet/job"
	"warren/internal/disk"
)

// Controllers know a direct job only from the results that machines have reported. The job's work,
// and the machines that never received it, are recorded only in one file on the author's node.

func (t *Table) pathOf(j *Job) string { return filepath.Join(t.dir, j.ID.String()) }

// saveJob writes the job's file. It does not wait for the disk, and only logs a failure.
func (t *Table) saveJob(j *Job, finished bool) {
	// An unsigned job runs nowhere. It must not be saved, because only signing encrypts the
	// passwords in its work.
	if j.req.Signed == nil {
		return
	}

	data, err := proto.Marshal(&jobv1.SavedJob{
		Manifest: j.Manifest, Work: j.Work, Author: j.author, Results: j.Results(false), Replaced: j.Replaced(false),
		Stopped: j.Summary().GetReason(), Finished: finished,
	})
	if err = cmp.Or(err, os.MkdirAll(t.dir, 0o700)); err == nil {
		err = disk.Replace(t.pathOf(j), data, 0o600, disk.NoSync)
	}
	if err != nil {
		t.log.Warn("a job was not saved", "job", j.ID.Short(), "err", err)
	}
}

// loadJobs reads the saved jobs, and deletes the files that are damaged or too old.
func (t *Table) loadJobs() {
	files, _ := os.ReadDir(t.dir) // most machines have no such directory
	var jobs []*Job
	for _, f := range files {
		path := filepath.Join(t.dir, f.Name())
		data, err := os.ReadFile(path)
		if err != nil {
			t.log.Warn("a saved job was not read", "err", err)
			continue
		}

		saved := &jobv1.SavedJob{}
		isIntact := proto.Unmarshal(data, saved) == nil && len(saved.GetManifest().GetId()) == len(job.ID{}) && len(saved.GetResults()) > 0
		isRecent := time.Since(time.UnixMilli(saved.GetManifest().GetCreated())) < document.JobRetention
		if !isIntact || !isRecent || f.Name() != job.ID(saved.GetManifest().GetId()).String() {
			_ = os.Remove(path)
			continue
		}

		for _, r := range saved.GetResults() {
			if !job.Over(r.GetState()) {
				r.State = jobv1.State_STATE_FAILED
				r.Reason = "the node that ran the job was stopped before it had a result from there"
			}
		}
		jobs = append(jobs, restoreJob(saved))
	}
	slices.SortFunc(jobs, func(a, b *Job) int { return cmp.Compare(a.Manifest.GetCreated(), b.Manifest.GetCreated()) })

	t.mu.Lock()
	defer t.mu.Unlock()
	t.jobs = jobs
}

func restoreJob(saved *jobv1.SavedJob) *Job {
	j := newJob(Request{Manifest: saved.GetManifest(), Work: saved.GetWork(), Author: saved.GetAuthor()})
	j.Restored = true
	j.Interrupted = !saved.GetFinished()
	j.fixedResults = saved.GetResults()
	j.replaced = saved.GetReplaced()
	j.decision.Stopped = saved.GetStopped()
	j.markOver()
	return j
}

// WithReports returns a copy of an interrupted job, updated with the results that its machines have
// reported to a controller. Those reports tell how the runs went on after this node had stopped.
func (j *Job) WithReports(reports []*jobv1.Result) *Job {
	byNode := map[string]*jobv1.Result{}
	for _, r := range reports {
		byNode[r.GetNode()] = r
	}

	latest := slices.Clone(j.fixedResults)
	for i, r := range latest {
		hasEnded := r.GetEnded() != 0
		if report := byNode[r.GetNode()]; report.GetVersion() == r.GetVersion() && !hasEnded {
			report.Customer = r.GetCustomer()
			report.Polled = r.GetPolled()
			latest[i] = report
		}
	}
	return restoreJob(&jobv1.SavedJob{Manifest: j.Manifest, Work: j.Work, Author: j.author, Results: latest, Replaced: j.replaced, Stopped: j.decision.Stopped})
}
