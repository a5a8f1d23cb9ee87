package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

const (
	// followIdle is how long a job is followed that only waits for devices or pollers.
	followIdle = 30 * time.Second
	// followEvery is the least time between two lines of progress, where those cannot be redrawn.
	followEvery = 10 * time.Second
)

// follow leaves a job to the controllers, shows its progress, and prints how it went.
// Ctrl-C cancels it as it does a direct job, but an update goes on.
func (a *app) follow(ctx context.Context, c *client.Local, spec *jobv1.Spec, p *jobv1.PreviewResponse, f *actFlags) error {
	ends := make(chan os.Signal, 1)
	notifyEnds(ends)
	defer signal.Stop(ends)
	j, err := c.Jobs.Create(ctx, spec)
	if err != nil {
		return err
	}
	id := short(j.GetId())
	outlasts := spec.GetWork().GetAction().GetName() == "sensor.update"
	refused := a.warnOfRefusals(p)
	if outlasts {
		a.say("Job %s. It goes on after Ctrl-C; to end it: %s job cancel %[1]s", id, a.self())
	}
	interrupt, err := a.showProgress(ctx, c, j, ends, spec.GetTerms().GetTimeoutSeconds() > 0)
	if err != nil {
		return err
	}
	signal.Stop(ends)
	if interrupt != nil && !outlasts && !cancelled(ctx, c, j) {
		a.say("warning: job %s could not be cancelled; try: warren job cancel %[1]s", id)
	}
	r, err := c.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: j.GetId(), Output: true})
	if err != nil {
		return fault.Of(err).Try("warren job show %s", id)
	}
	j, results := r.GetJob(), append(r.GetResults(), refused...)
	a.warnIf(r.GetWarning())
	if f.observe != nil && r.GetWarning() == "" { // otherwise the results may lack their changes
		f.observe(results)
	}
	if a.json {
		// JSON of run, sensors update: This is printed only where the command
		// [follows a stored job](cli.md#commands-that-start-a-job), as `sensors update` does by default.
		err = a.printJSON(jobResultsJSON{jobJSON: jobOf(j), Results: runResultsOf(results)})
	} else {
		a.say("")
		if printResults(a.err, results) == nil {
			a.say("Job %s: %s.", id, progressOf(j))
		}
	}
	bad := len(refused) > 0 || j.GetCounts()[client.RunWord(jobv1.State_STATE_FAILED)] > 0
	if !client.JobEnded(j.GetState()) {
		a.say("It goes on. Follow it with: %s job show %s --wait", a.self(), id)
	} else if j.GetState() != jobv1.JobState_JOB_STATE_DONE {
		bad = true
	}
	switch {
	case err == nil && interrupt != nil:
		return exitCode(128 + signalNumber(interrupt))
	case err == nil && bad:
		return exitCode(1)
	}
	return err
}

// showProgress returns when the job has ended, and at a signal. Unless it is patient, it
// also does once the job has waited for followIdle, which may go on for a day.
func (a *app) showProgress(ctx context.Context, c *client.Local, j *jobv1.Job, ends <-chan os.Signal, patient bool) (os.Signal, error) {
	redraws := isTerminal(a.err)
	if redraws {
		defer fmt.Fprint(a.err, "\r\x1b[K")
	}
	said := ""
	saidAt := time.Now()
	moved := time.Now()
	for pause := 100 * time.Millisecond; !client.JobEnded(j.GetState()); pause = min(pause*3/2, time.Second) {
		select {
		case s := <-ends:
			return s, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(pause):
		}
		r, err := c.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: j.GetId(), Limit: 1})
		if err != nil && fault.KindOf(err) != fault.Unavailable {
			return nil, err
		}
		line := "no controller answers"
		if err == nil {
			j, line = r.GetJob(), progressOf(r.GetJob())
		}
		if waits := j.GetState() == jobv1.JobState_JOB_STATE_WAITING && j.GetNext() == 0; patient || err == nil && !waits {
			moved = time.Now()
		}
		switch {
		case time.Since(moved) >= followIdle:
			return nil, nil
		case redraws:
			fmt.Fprint(a.err, "\r\x1b[K"+ruler().Truncate(line, max(columns(a.err), 40)-1, ""))
		case line != said && time.Since(saidAt) >= followEvery && !a.json:
			a.say("%s.", line)
			said = line
			saidAt = time.Now()
		}
	}
	return nil, nil
}

// progressOf is "38 done, 2 running; ring 2 of 3", and why the job waits or has stopped.
func progressOf(j *jobv1.Job) string {
	line := countsOf(j)
	if j.GetRings() > 1 && !client.JobEnded(j.GetState()) {
		line += fmt.Sprintf("; ring %d of %d", j.GetRing(), j.GetRings())
	}
	if j.GetReason() != "" {
		line += "; " + printable(j.GetReason())
	}
	return line
}

// warnOfRefusals says where a stored job will not run, and gives those targets.
func (a *app) warnOfRefusals(p *jobv1.PreviewResponse) (refused []*jobv1.Result) {
	for _, r := range p.GetTargets() {
		if r.GetState() == jobv1.State_STATE_DENIED {
			refused = append(refused, r)
		}
	}
	if !isCrowd(refused) {
		for _, r := range refused {
			a.say("warning: it will not run on %s: %s", r.GetDevice(), printable(whyNotDone(r)))
		}
		return refused
	}
	for _, s := range sameAnswers(refused) {
		a.say("warning: it will not run on %s: %s", some(s.devices, 0), printable(s.detail()))
	}
	return refused
}
