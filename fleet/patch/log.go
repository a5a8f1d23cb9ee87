package patch

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect/v2"
	"golang.org/x/sync/errgroup"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/fleet/report"
	"warren/internal/rpc"
)

// These limit the jobs that Log reads, and the changes that it returns.
const (
	maxJobs    = 20_000
	maxChanges = 100_000
)

// Jobs is the part of JobService that Log reads. It is called from several goroutines.
type Jobs interface {
	List(context.Context, *jobv1.ListJobsRequest) (*jobv1.ListJobsResponse, error)
	Get(context.Context, *jobv1.GetJobRequest) (*jobv1.GetJobResponse, error)
}

// logBuilder collects the runs for one call of Log.
type logBuilder struct {
	jobs Jobs
	// machines maps an ID to the machine's record. Only these machines appear in the log.
	machines map[string]*fleetv1.DeviceRecord
	since    time.Time

	// mu guards the following fields.
	mu          sync.Mutex
	runs        []*jobv1.PatchRun
	changeCount int
	warnings    []string
}

// Log lists the finished runs of this package's actions on the given machines, newest first. By
// default it covers the last 30 days.
func Log(ctx context.Context, jobs Jobs, machines []*fleetv1.DeviceRecord, req *jobv1.PatchLogRequest, now time.Time) (*jobv1.PatchLog, error) {
	b := &logBuilder{jobs: jobs, machines: map[string]*fleetv1.DeviceRecord{}, since: now.AddDate(0, 0, -30)}
	for _, m := range machines {
		b.machines[m.GetId()] = m
	}
	if req.GetSince() != 0 {
		b.since = time.UnixMilli(req.GetSince())
	}
	if now.Sub(b.since) > results.Retention+time.Hour {
		b.addWarning(fmt.Sprintf("controllers keep results for %.0f days", results.Retention.Hours()/24))
	}

	all, err := jobs.List(ctx, &jobv1.ListJobsRequest{Limit: maxJobs})
	if err != nil {
		return nil, err
	}
	b.addWarning(all.GetWarning())
	if len(all.GetJobs()) >= maxJobs {
		b.addWarning("only the newest 20,000 jobs were read")
	}

	for _, j := range all.GetJobs() {
		// Skip a job whose last possible run ended before the period. The summary shows which of
		// the other jobs may be actions of this package.
		endedEarlier := j.GetExpires() != 0 && time.UnixMilli(j.GetExpires()).Add(job.MaxTimeout).Before(b.since)
		if !endedEarlier && (strings.HasPrefix(j.GetSummary(), "patch ") || strings.HasPrefix(j.GetSummary(), "software ")) {
			if err := b.addJob(ctx, j.GetId()); err != nil {
				return nil, err
			}
		}
	}

	slices.SortFunc(b.runs, func(x, y *jobv1.PatchRun) int {
		a := x.GetResult()
		b := y.GetResult()
		return cmp.Or(cmp.Compare(b.GetEnded(), a.GetEnded()), cmp.Compare(a.GetDevice(), b.GetDevice()))
	})

	out := &jobv1.PatchLog{Runs: b.runs, Warning: strings.Join(b.warnings, "; ")}
	if req.GetCsv() {
		out.Runs, out.Csv = nil, b.formatCSV()
	}
	return out, nil
}

// addJob reads the results of one job, and adds its runs to the log.
func (b *logBuilder) addJob(ctx context.Context, id string) error {
	newest, err := b.jobs.Get(ctx, &jobv1.GetJobRequest{Job: id})
	if err != nil {
		return err
	}
	j := newest.GetJob()
	// Skip a plain command whose summary only looks like an action's.
	if newest.GetWork() != nil && newest.GetWork().GetAction() == nil {
		return nil
	}

	// The first answer is enough if the job runs only once on each machine, and the answer has no
	// warning that it is incomplete.
	repeats := j.GetVersion() > 1 || j.GetTerms().GetSchedule().GetEvery() != "" || j.GetTerms().GetTrigger() != nil
	if !repeats && newest.GetWarning() == "" {
		return b.addRuns(newest, false)
	}

	// Ask for one machine at a time. Only such a request returns earlier runs, or the results that
	// did not fit into the first answer.
	nodes := slices.Collect(maps.Keys(b.machines))
	if len(j.GetScope()) == 0 && j.GetVersion() == 1 {
		nodes = nil
		for _, r := range newest.GetResults() {
			if b.machines[r.GetNode()] != nil {
				nodes = append(nodes, r.GetNode())
			}
		}
	}

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(8)
	for _, node := range nodes {
		group.Go(func() error {
			history, err := b.jobs.Get(ctx, &jobv1.GetJobRequest{Job: id, Device: node})
			if err != nil {
				return err
			}
			return b.addRuns(history, true)
		})
	}
	return group.Wait()
}

// addRuns adds the finished runs in an answer to the log. isHistory is true if the answer lists the
// successive runs of one machine.
func (b *logBuilder) addRuns(answer *jobv1.GetJobResponse, isHistory bool) error {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.addWarning(answer.GetWarning())
	j := answer.GetJob()
	inPeriod := len(answer.GetResults())
	summary := j.GetSummary()
	// List all options, since the job's own summary may be cut short.
	if a := answer.GetWork().GetAction(); len(a.GetOptions()) > 0 {
		bare := job.Summary(&jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: a.GetName(), Args: a.GetArgs()}}})
		summary = strings.Join(append([]string{bare}, job.Flags(a)...), " ")
	}

	for _, r := range answer.GetResults() {
		r.Ended = cmp.Or(r.GetEnded(), r.GetStarted())
		switch {
		case b.machines[r.GetNode()] == nil || !job.Over(r.GetState()) || r.GetEnded() == 0:
			// Skip other machines, and runs that are unfinished or never began.
		case r.GetEnded() < b.since.UnixMilli():
			inPeriod--
		default:
			r.Summary = summary
			r.Manifest = nil
			b.changeCount += max(1, len(r.GetChanges()))
			b.runs = append(b.runs, &jobv1.PatchRun{
				Result: r, Author: j.GetAuthor(), ApprovedBy: j.GetApprovedBy(), Name: j.GetTerms().GetName(), Reason: j.GetTerms().GetReason(),
			})
		}
	}

	// If the period has about as many runs as controllers keep, earlier runs in it may have been
	// dropped.
	switch {
	case isHistory && inPeriod >= results.MaxEvidence-1:
		b.addWarning(fmt.Sprintf("earlier runs of job %.8s may be missing, since controllers keep %d for each machine", j.GetId(), results.MaxEvidence))
	case isHistory && inPeriod >= results.MaxRuns-1:
		b.addWarning(fmt.Sprintf("earlier runs of job %.8s may be missing if they changed nothing", j.GetId()))
	}
	if b.changeCount > maxChanges {
		return rpc.Refuse(connect.CodeInvalidArgument, "a shorter period, or one site or customer at a time", "there are more than 100,000 changes, which is the limit of one log")
	}
	return nil
}

func (b *logBuilder) addWarning(text string) {
	if text != "" && !slices.Contains(b.warnings, text) {
		b.warnings = append(b.warnings, text)
	}
}

// formatCSV returns a spreadsheet with a row for each change, and one for each run that changed
// nothing.
func (b *logBuilder) formatCSV() []byte {
	records := [][]string{strings.Fields("time_utc device site customer job name work author approved_by reason state detail kind subject before after security")}
	for _, run := range b.runs {
		r := run.GetResult()
		machine := b.machines[r.GetNode()]
		changes := r.GetChanges()
		if len(changes) == 0 {
			changes = []*jobv1.Change{nil}
		}

		for _, c := range changes {
			security := ""
			if c.GetSecurity() {
				security = "yes"
			}
			records = append(records, []string{
				time.UnixMilli(r.GetEnded()).UTC().Format(time.DateTime), r.GetDevice(), machine.GetSite(), machine.GetCustomer(),
				r.GetJob(), run.GetName(), r.GetSummary(), run.GetAuthor(), run.GetApprovedBy(), run.GetReason(), job.Word(r.GetState()), r.GetReason(),
				c.GetKind(), c.GetSubject(), c.GetBefore(), c.GetAfter(), security,
			})
		}
	}
	return report.CSV(records)
}
