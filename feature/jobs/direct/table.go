package direct

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"

	"warren/node/fault"
)

const (
	// maxRunning bounds the jobs that are not over.
	maxRunning = 64
	// The table forgets the oldest finished jobs when it has more than maxKept of them, or when
	// they take more than maxKeptBytes.
	maxKept, maxKeptBytes = 200, 16 << 20
)

// Table holds the direct jobs of this node.
type Table struct {
	// Links is the pool of idle connections to machines. Run closes it when it returns.
	Links  Links
	starts chan *Job
	dir    string
	log    *slog.Logger
	loaded sync.Once

	mu   sync.Mutex
	jobs []*Job // oldest first
}

// NewTable returns a table that saves its jobs in dir, and reads them from there when it is first
// used. No job starts before Run is called.
func NewTable(dir string, log *slog.Logger) *Table {
	return &Table{starts: make(chan *Job), dir: dir, log: log.With("part", "direct jobs")}
}

// Run rolls jobs out until ctx ends.
func (t *Table) Run(ctx context.Context) error {
	defer t.Links.closeAll()
	var running sync.WaitGroup
	defer running.Wait()

	for {
		select {
		case <-ctx.Done():
			return nil
		case j := <-t.starts:
			running.Go(func() {
				j.run(ctx, t.saveJob)
				t.forgetOld()
			})
		}
	}
}

// Start starts a job, which replaces its earlier version in the table. The job outlives ctx.
func (t *Table) Start(ctx context.Context, req Request) (*Job, error) {
	j := newJob(req)
	replaced, err := t.addJob(j)
	if err != nil {
		return nil, err
	}

	select {
	case t.starts <- j:
		return j, nil
	case <-ctx.Done():
		t.mu.Lock()
		defer t.mu.Unlock()
		t.jobs = slices.DeleteFunc(t.jobs, func(other *Job) bool { return other == j })
		if replaced != nil {
			t.jobs = append(t.jobs, replaced)
		}
		return nil, ctx.Err()
	}
}

// addJob adds j to the table, and returns the earlier version that it replaces, if there is one.
func (t *Table) addJob(j *Job) (replaced *Job, _ error) {
	t.loaded.Do(t.loadJobs)
	t.mu.Lock()
	defer t.mu.Unlock()

	running := 0
	for _, other := range t.jobs {
		// A job can be replaced only once it is over, and only by a later version.
		if other.ID == j.ID && (!other.Over() || other.Manifest.GetVersion() >= j.Manifest.GetVersion()) {
			return nil, fault.New(fault.Conflict, "job %s is still running", j.ID.Short()).Try("warren job show %s", j.ID.Short()).Says(fault.JobRunning)
		}
		if other.ID == j.ID {
			replaced = other
		}
		if !other.Over() {
			running++
		}
	}

	if running >= maxRunning {
		return nil, fault.New(fault.Unavailable, "%d jobs are running from this machine already", running).Try("again when one has ended; warren job list shows them").
			Says(fault.TooManyRequests)
	}
	t.jobs = append(slices.DeleteFunc(t.jobs, func(other *Job) bool { return other == replaced }), j)
	return replaced, nil
}

// forgetOld removes the finished jobs beyond maxKept and maxKeptBytes, and deletes their files. It
// always keeps the newest finished job.
func (t *Table) forgetOld() {
	var forgotten []*Job
	t.mu.Lock()
	kept := 0
	size := 0
	for i := len(t.jobs) - 1; i >= 0; i-- {
		if j := t.jobs[i]; j.Over() {
			kept++
			size += j.size
			if kept > maxKept || kept > 1 && size > maxKeptBytes {
				forgotten = append(forgotten, j)
				t.jobs = slices.Delete(t.jobs, i, i+1)
			}
		}
	}
	t.mu.Unlock()

	for _, j := range forgotten {
		_ = os.Remove(t.pathOf(j)) // a file that stays is loaded at the next start, and forgotten again
	}
}

// List returns the jobs, newest first.
func (t *Table) List() []*Job {
	t.loaded.Do(t.loadJobs)
	t.mu.Lock()
	defer t.mu.Unlock()
	out := slices.Clone(t.jobs)
	slices.Reverse(out)
	return out
}

// Find returns the jobs whose name is nameOrID or whose ID begins with it, newest first. A restored
// job is not found by its name, because a stored job may have taken that name since.
func (t *Table) Find(nameOrID string) []*Job {
	return slices.DeleteFunc(t.List(), func(j *Job) bool {
		hasName := j.Manifest.GetTerms().GetName() == nameOrID && !j.Restored
		return nameOrID == "" || !hasName && !strings.HasPrefix(j.ID.String(), strings.ToLower(nameOrID))
	})
}
