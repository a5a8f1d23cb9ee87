package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/retry"
	"warren/node/client"
	"warren/node/fault"
)

func newJobList(a *app) *cobra.Command {
	req := &jobv1.ListJobsRequest{}
	active := false
	var customer *customerFilter
	cmd := &cobra.Command{
		Use:   "list [--active] [--customer CODE] [--device DEVICE] [--alert ID]",
		Short: "List jobs, newest first",
		Long: `List your jobs and those for machines that you have access to, newest first.
What was started with warren run is among them. A job for several customers is
listed for each of them, and counts all its machines.`,
		Example: "  warren job list\n  warren job list --active\n  warren job list --customer acme\n  warren job list --device web-1 --last 10",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			view, err := customer.resolve(ctx, c)
			if err != nil {
				return err
			}
			req.Customer = view.code
			last := cmp.Or(req.GetLimit(), math.MaxUint32)
			if active { // a job in force may be older than any number of others
				req.Limit = math.MaxInt32
			}
			r, err := c.Jobs.List(ctx, req)
			if err != nil {
				return err
			}
			if active {
				r.Jobs = slices.DeleteFunc(r.GetJobs(), func(j *jobv1.Job) bool { return client.JobEnded(j.GetState()) })
				r.Jobs = r.GetJobs()[:min(int64(len(r.GetJobs())), int64(last))]
			}
			a.warnIf(r.GetWarning())
			if a.json {
				// JSON of job list: The newest job comes first.
				return a.printJSON(nonNil(mapped(r.GetJobs(), jobOf)))
			}
			switch {
			case len(r.GetJobs()) > 0:
			case active:
				a.say("No job%s is running, waiting or in force.", prefixed(" for ", view.code))
				return nil
			default:
				a.say("There are no jobs%s.", prefixed(" for ", view.code))
				return nil
			}
			if !view.column {
				for _, j := range r.GetJobs() {
					j.Customers = nil
				}
			}
			return writeLines(a.out, jobTable(r, columns(a.out), time.Now()))
		}),
	}
	cmd.Flags().BoolVar(&active, "active", false, "only the jobs that have not ended: running, waiting, recurring, checks and remediations")
	cmd.Flags().StringVar(&req.Device, "device", "", "only the jobs of this device")
	cmd.Flags().StringVar(&req.Alert, "alert", "", "only the remediations that the alert with this `ID` has started")
	cmd.Flags().Uint32Var(&req.Limit, "last", 200, "the newest `N` jobs")
	customer = a.addCustomerFilter(cmd, "jobs")
	a.completeFlag(cmd, "device", devices)
	return cmd
}

func (a *app) warnIf(warning string) {
	if warning != "" {
		a.say("warning: %s", printable(warning))
	}
}

// countsOf is "38 done, 2 failed".
func countsOf(j interface{ GetCounts() map[string]uint32 }) string {
	var parts []string
	for s := range jobv1.State(len(jobv1.State_name)) {
		if n := j.GetCounts()[client.RunWord(s)]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, client.RunWord(s)))
		}
	}
	return strings.Join(parts, ", ")
}

// countsWithUnreported is countsOf with the machines of a direct job that have not reported. Only its
// author's node knows which they are.
func countsWithUnreported(j *jobv1.Job) string {
	unreported := int(j.GetTargets())
	for _, n := range j.GetCounts() {
		unreported -= int(n)
	}
	if !j.GetDirect() || unreported <= 0 {
		return countsOf(j)
	}
	return fmt.Sprintf("%s, %d not reported", countsOf(j), unreported)
}

type jobResultsJSON struct {
	jobJSON
	// Results may also have machines that are `queued`, `scheduled` or `running`. After `job again --failed`,
	// it includes the machines that were left out.
	Results []runResultJSON `json:"results"`
	// PastRuns has up to 100 earlier runs, newest first. Only `job show` without a device has it.
	PastRuns []pastRunJSON `json:"past_runs,omitempty"`
}

type pastRunJSON struct {
	Version uint32 `json:"version"`
	Run     uint64 `json:"run"`
	Ended   string `json:"ended"`
	// Counts has the number of machines in each state.
	Counts map[string]uint32 `json:"counts"`
	// NotDone names up to five of the machines on which the run is not done.
	NotDone []string `json:"not_done"`
}

func jobResultsOf(r *jobv1.GetJobResponse) jobResultsJSON {
	return jobResultsJSON{jobOf(r.GetJob()), runResultsOf(r.GetResults()), mapped(r.GetPastRuns(), func(run *jobv1.PastRun) pastRunJSON {
		return pastRunJSON{run.GetVersion(), run.GetRun(), stamp(millis(run.GetEnded())), run.GetCounts(), nonNil(run.GetNotDone())}
	})}
}

// jobAndDevice reads "JOB [DEVICE]".
func jobAndDevice(args []string) *jobv1.GetJobRequest {
	req := &jobv1.GetJobRequest{Job: args[0]}
	if len(args) > 1 {
		req.Device = args[1]
	}
	return req
}

func newJobShow(a *app) *cobra.Command {
	var wait bool
	cmd := &cobra.Command{
		Use:   "show JOB [DEVICE] [--wait]",
		Short: "Show a job and how it went on each machine",
		Long: `Show a job and its latest run on each machine, with equal answers grouped, and
list its earlier runs. With a device, show each run on that machine.

With --wait it first waits for the job to end, and the exit code is 1 unless the
job is done on every machine.`,
		Example:           "  warren job show 5f0c21aa\n  warren job show nightly web-1\n  warren job show \"$(warren job create tag:web -- uptime)\" --wait",
		Args:              upTo(2, "JOB"),
		ValidArgsFunction: a.completing(jobIDs),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			req := jobAndDevice(args)
			if wait {
				if err := a.awaitJob(ctx, c, req); err != nil {
					return err
				}
			}
			req.Output = true
			req.PastRuns = req.GetDevice() == ""
			r, err := c.Jobs.Get(ctx, req)
			if err == nil {
				err = a.printJob(r, req.GetDevice() != "")
			}
			if err == nil && wait && r.GetJob().GetState() != jobv1.JobState_JOB_STATE_DONE {
				return exitCode(1)
			}
			return err
		}),
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the job has ended")
	return cmd
}

// awaitJob returns when the job has ended, and puts its id into req. Once it has found
// the job, it outlasts controllers that are away. It says what the job waits for.
func (a *app) awaitJob(ctx context.Context, c *client.Local, req *jobv1.GetJobRequest) error {
	said := ""
	for pause, found := 200*time.Millisecond, false; ; pause = min(pause*3/2, 3*time.Second) {
		r, err := c.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: req.GetJob(), Device: req.GetDevice(), Limit: 1})
		switch j := r.GetJob(); {
		case err != nil && (!found || fault.KindOf(err) != fault.Unavailable):
			return err
		case j.GetState() == jobv1.JobState_JOB_STATE_ACTIVE && j.GetExpires() == 0:
			return fault.New(fault.Invalid, "job %s has no end to wait for", short(j.GetId())).Try("again without --wait")
		case err == nil:
			req.Job = j.GetId()
			found = true
			if client.JobEnded(j.GetState()) {
				return nil
			}
			why := j.GetReason()
			if j.GetState() == jobv1.JobState_JOB_STATE_NEEDS_APPROVAL {
				why = "another admin has to run: warren job approve " + short(j.GetId())
			}
			if why != "" && why != said && !a.json {
				a.say("Waiting: %s", printable(why))
				said = why
			}
		}
		if !retry.Pause(ctx, pause) {
			return ctx.Err()
		}
	}
}

func (a *app) printJob(r *jobv1.GetJobResponse, history bool) error {
	j := r.GetJob()
	a.warnIf(r.GetWarning())
	if a.json {
		// JSON of job show: Failures come first in `results`. If you name a device, `results` has the runs on
		// that machine, newest first.
		return a.printJSON(jobResultsOf(r))
	}
	state := jobStateWord(j.GetState())
	if j.GetReason() != "" {
		state += ": " + j.GetReason()
	}
	if j.GetState() == jobv1.JobState_JOB_STATE_NEEDS_APPROVAL {
		state += "; try: warren job approve " + short(j.GetId())
	}
	progress := countsWithUnreported(j)
	if j.GetRings() > 1 && !client.JobEnded(j.GetState()) {
		progress += fmt.Sprintf("; ring %d of %d", j.GetRing(), j.GetRings())
	}
	machines := cmp.Or(scopeOf(j, r.GetWork()), count(uint64(j.GetTargets()), client.TargetWord(r.GetWork())))
	undo := undoWords(r.GetWork().GetUndo())
	latest := r.GetResults()
	if history && len(latest) > 1 {
		byStart := func(x, y *jobv1.Result) int { return cmp.Compare(x.GetStarted(), y.GetStarted()) }
		latest = []*jobv1.Result{slices.MaxFunc(latest, byStart)}
	}
	if names := failedWithoutUndo(r.GetWork(), latest); len(names) > 0 {
		undo += fmt.Sprintf("; not run on %s, which could still be reached", some(names, 0))
	}
	rows := append(termRows(j, j.GetSummary(), machines),
		[]string{"parameters", quotedPairs(r.GetWork().GetParameters())}, []string{"secrets", strings.Join(r.GetWork().GetSecrets(), ", ")},
		[]string{"undo", undo}, []string{"next", clock(millis(j.GetNext()))}, []string{"state", state}, []string{"results", progress})
	if err := printFields(a.out, rows); err != nil || len(r.GetResults()) == 0 {
		return err
	}
	fmt.Fprintln(a.out)
	if !history {
		return cmp.Or(printResults(a.out, r.GetResults()), a.printPastRuns(r))
	}
	return a.table([]string{"VERSION", "STARTED", "STATE", "EXIT", "DETAIL"}, dashed(mapped(r.GetResults(), func(one *jobv1.Result) []string {
		return []string{fmt.Sprint(one.GetVersion()), clock(millis(one.GetStarted())), client.RunWord(one.GetState()), exitWord(one), sameAnswer{Result: one}.detail()}
	})))
}

func (a *app) printPastRuns(r *jobv1.GetJobResponse) error {
	if len(r.GetPastRuns()) == 0 {
		return nil
	}
	fmt.Fprintln(a.out, "\nEarlier runs:")
	err := a.table([]string{"VERSION", "ENDED", "RESULTS", "NOT DONE ON"}, dashed(mapped(r.GetPastRuns(), func(run *jobv1.PastRun) []string {
		return []string{fmt.Sprint(run.GetVersion()), clock(millis(run.GetEnded())), countsOf(run), strings.Join(run.GetNotDone(), ", ")}
	})))
	a.say("For their output: %s job logs %s DEVICE", a.self(), short(r.GetJob().GetId()))
	return err
}

// printFields leaves out rows without a value.
func printFields(w io.Writer, rows [][]string) error {
	return writeLines(w, layOut(slices.DeleteFunc(rows, func(row []string) bool { return row[1] == "" }), columns(w)))
}

func scopeOf(j *jobv1.Job, w *jobv1.Work) string {
	words := slices.Clone(j.GetScope())
	if len(words) == 0 {
		return ""
	}
	if words[0] == "true" {
		words[0] = "all " + client.TargetWord(w) + "s"
	}
	return strings.Join(words, " ") + ", now and later"
}

// termWords say when a job runs, how it is rolled out, and how often it is tried.
func termWords(t *jobv1.Terms) (when, rollout, attempts []string) {
	after := func(seconds uint32) string { return spanWords(time.Duration(seconds) * time.Second) }
	amount := func(a *jobv1.Amount) string {
		if a.GetPercent() > 0 {
			return fmt.Sprint(a.GetPercent(), "%")
		}
		return fmt.Sprint(a.GetCount())
	}
	add := func(to *[]string, given bool, format string, args ...any) {
		if given {
			*to = append(*to, fmt.Sprintf(format, args...))
		}
	}
	s := t.GetSchedule()
	r := t.GetRollout()
	trigger := t.GetTrigger()
	add(&when, trigger != nil, "each time the alert %s fires, at most %s in %s", trigger.GetAlert(), count(uint64(trigger.GetLimit()), "time"), after(trigger.GetPeriodSeconds()))
	add(&when, t.GetCheck() != nil, "every %s, as a check", after(t.GetCheck().GetEverySeconds()))
	at := strings.Replace(s.GetAt(), "T", " ", 1)
	once := len(when) == 0 && s.GetEvery()+s.GetWindow() == ""
	add(&when, at != "" && once, "at %s", at)
	add(&when, at != "" && !once, "from %s on", at)
	add(&when, s.GetEvery() != "", "on the schedule %s", s.GetEvery())
	add(&when, s.GetWindow() != "", "within %s", s.GetWindow())
	add(&when, s.GetAt()+s.GetEvery()+s.GetWindow() != "", "in %s", cmp.Or(s.GetZone(), "each machine's time zone"))
	add(&when, len(when) == 0, "at once")
	add(&when, s.GetWhenOnline(), "or when a machine is next online")
	add(&rollout, r.GetCanary() != nil, "canary %s", amount(r.GetCanary()))
	add(&rollout, len(r.GetRings()) > 0, "rings %s", strings.Join(mapped(r.GetRings(), amount), ","))
	add(&rollout, r.GetPauseSeconds() > 0, "pause %s", after(r.GetPauseSeconds()))
	add(&rollout, r.GetParallel() > 0, "%d at a time", r.GetParallel())
	add(&rollout, r.GetInfrastructureLast(), "gateways and controllers last, one at a time")
	add(&rollout, r.GetStopAt() != nil, "stop at %s failed", amount(r.GetStopAt()))
	add(&attempts, t.GetTimeoutSeconds() > 0, "timeout %s", after(t.GetTimeoutSeconds()))
	add(&attempts, t.GetRetries() > 0, "up to %d more, %s apart", t.GetRetries(), after(t.GetRetrySeconds()))
	return when, rollout, attempts
}

// termRows are all that a job's manifest says.
func termRows(j *jobv1.Job, work, machines string) [][]string {
	t := j.GetTerms()
	when, rollout, attempts := termWords(t)
	return [][]string{
		{"job", fmt.Sprintf("%s, version %d", j.GetId(), j.GetVersion())},
		{"name", t.GetName()},
		{"author", j.GetAuthor() + ", " + clock(millis(j.GetCreated()))},
		{"approved by", j.GetApprovedBy()},
		{"reason", t.GetReason()},
		{"work", work},
		{"user", j.GetUser()},
		{"machines", machines},
		{"when", strings.Join(when, ", ")},
		{"roll-out", strings.Join(rollout, ", ")},
		{"attempts", strings.Join(attempts, ", ")},
		{"expires", cmp.Or(clock(millis(j.GetExpires())), "never")},
	}
}

func quotedWords(list []string) string { return strings.Join(mapped(list, strconv.Quote), " ") }

func quotedPairs(m map[string]string) string {
	return quotedWords(mapped(slices.Sorted(maps.Keys(m)), func(name string) string { return name + "=" + m[name] }))
}

// printSigned prints all that a signature of the job covers, and cuts nothing short.
func printSigned(w io.Writer, r *jobv1.GetJobResponse) error {
	j := r.GetJob()
	work := r.GetWork()
	if work == nil {
		return fault.New(fault.Denied, "you may not read job %s, and only admins approve jobs", short(j.GetId())).Try("warren technicians")
	}
	what, args := "command "+quotedWords(work.GetCommand().GetArgv()), slices.Concat(work.GetScript().GetArgs(), work.GetAction().GetArgs())
	if work.GetScript() != nil {
		what = "the script below"
	} else if action := work.GetAction(); action != nil {
		what = "action " + action.GetName()
	}
	machines := cmp.Or(scopeOf(j, work), fmt.Sprintf("%d: %s", len(r.GetTargets()), strings.Join(r.GetTargets(), ", ")))
	err := printFields(w, append(termRows(j, what, machines),
		[]string{"arguments", quotedWords(args)}, []string{"options", quotedPairs(work.GetAction().GetOptions())},
		[]string{"parameters", quotedPairs(work.GetParameters())}, []string{"secrets", strings.Join(work.GetSecrets(), ", ")},
		[]string{"undo", undoWords(work.GetUndo())}, []string{"digest", fmt.Sprintf("%x", j.GetDigest())}))
	return cmp.Or(err, printScript(w, "\n", work.GetScript()), printScript(w, "\nThe undo script:\n", work.GetUndo().GetScript()))
}

// printScript numbers the lines of a script, which may be nil.
func printScript(w io.Writer, heading string, script *jobv1.Script) error {
	if script == nil {
		return nil
	}
	text := []byte(heading)
	number := 0
	for line := range bytes.Lines(script.GetText()) {
		number++
		text = appendLine(text, fmt.Sprintf("%4d  ", number), line)
	}
	_, err := w.Write(text)
	return err
}

func newJobLogs(a *app) *cobra.Command {
	var group bool
	cmd := &cobra.Command{
		Use:   "logs JOB [DEVICE] [--group]",
		Short: "Print what a job has printed",
		Long: `Print the output of a job's latest run on each machine, each line with the
machine's name. With a device, print all its runs that are kept, oldest first.

A run's output arrives when it has ended; of a long one, the beginning and the
end. It is shown to the job's author, to admins, and to those who may run jobs on
that machine as the job's user.`,
		Example:           "  warren job logs 5f0c21aa --group\n  warren job logs nightly web-1",
		Args:              upTo(2, "JOB"),
		ValidArgsFunction: a.completing(jobIDs),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			req := jobAndDevice(args)
			req.Output = true
			r, err := c.Jobs.Get(ctx, req)
			if err != nil {
				return err
			}
			results := r.GetResults()
			a.warnIf(r.GetWarning())
			if a.json {
				// JSON of job logs: Failures come first in `results`. If you name a device, `results` has the
				// runs on that machine, newest first.
				return a.printJSON(jobResultsOf(r))
			}
			if !slices.ContainsFunc(results, func(one *jobv1.Result) bool { return one.GetStdoutSize()+one.GetStderrSize() > 0 }) {
				a.say("There is no output; the job is %s.", strings.Replace(jobStateWord(r.GetJob().GetState()), "needs-", "waiting for ", 1))
			}
			if group {
				return a.printAnswers(results)
			}
			if req.GetDevice() != "" {
				slices.Reverse(results)
			}
			return a.printLogs(results, req.GetDevice() != "", r.GetWarning() == "")
		}),
	}
	cmd.Flags().BoolVar(&group, "group", false, "print each distinct output once")
	return cmd
}

// printLogs names each line's machine or, where all results are of one, each run.
// complete says that no output was withheld.
func (a *app) printLogs(results []*jobv1.Result, oneDevice, complete bool) error {
	for _, one := range results {
		prefix := printable(one.GetDevice()) + ": "
		if oneDevice {
			prefix = ""
			if len(results) > 1 && one.GetStarted() != 0 {
				a.say("Version %d, started %s: %s", one.GetVersion(), clock(millis(one.GetStarted())), client.RunWord(one.GetState()))
			}
		}
		outputIsMissing := len(one.GetStdout())+len(one.GetStderr()) == 0 && one.GetStdoutSize()+one.GetStderrSize() > 0
		if complete && client.RunOver(one.GetState()) && outputIsMissing {
			a.say("%sits output has not arrived yet, or is no longer kept", prefix)
		}
		var stdout, stderr []byte
		for line := range bytes.Lines(one.GetStdout()) {
			stdout = appendLine(stdout, prefix, line)
		}
		for line := range bytes.Lines(one.GetStderr()) {
			stderr = appendLine(stderr, prefix, line)
		}
		if _, err := a.out.Write(stdout); err != nil {
			return err
		}
		fmt.Fprintf(a.err, "%s", stderr)
	}
	return nil
}
