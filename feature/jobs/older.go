package jobs

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/fault"
)

// describeWait is how long members have to say which schedules they read.
const describeWait = 10 * time.Second

// extendedSchedule is the draft's schedule if older members cannot read it, else empty.
func (d *jobDraft) extendedSchedule() string {
	terms := d.Manifest.GetTerms().GetSchedule()
	if s, err := job.ParseSchedule(terms); err != nil || !s.Extended() {
		return ""
	}
	return terms.GetEvery()
}

// controllersWithout names the controllers that say that they lack something, and those that
// say nothing in time.
func (js *Jobs) controllersWithout(ctx context.Context, wait time.Duration, has func(*jobv1.StoredJobs) bool) (older, silent []string) {
	ctx, stop := context.WithTimeout(ctx, wait)
	defer stop()
	controllers := js.machine.Trust().Controllers()
	answers := make([]*jobv1.StoredJobs, len(controllers))
	var asking sync.WaitGroup
	for i, id := range controllers {
		asking.Go(func() {
			store := jobv1connect.NewJobStoreServiceClient(rpc.Client(&http.Client{Transport: js.controllers.To(id)}, controller.URL, client.Options()...))
			answers[i], _ = store.List(ctx, &jobv1.ListJobsRequest{Limit: 1}) // any error counts as silence
		})
	}
	asking.Wait()

	for i, id := range controllers {
		switch name := js.targetName(id); {
		case slices.Contains(older, name):
		case answers[i] == nil:
			silent = append(silent, name)
		case !has(answers[i]):
			older = append(older, name)
		}
	}
	return older, silent
}

// checkDeviceSets refuses a job of sensors, of virtual machines or with packed targets while a
// controller says that it cannot hand it out. One that is down holds nothing up.
func (js *Jobs) checkDeviceSets(ctx context.Context, j *job.Job) error {
	if !job.OnlyPolled(j.Work) && len(j.Signed.GetPacked()) == 0 {
		return nil
	}
	if older, _ := js.controllersWithout(ctx, time.Second, (*jobv1.StoredJobs).GetManyDevices); len(older) > 0 {
		return fault.New(fault.Unavailable, "this job needs this version of warren on every controller, but %s", fault.RunOlder(older)).Because("early").Try("upgrade %s", older[0])
	}
	return nil
}

// checkControllers refuses a schedule unless every controller says that it reads it.
// As the leader, one that does not would hand the job to nobody.
func (d *jobDraft) checkControllers(ctx context.Context) error {
	every := d.extendedSchedule()
	if every == "" {
		return nil
	}
	older, silent := d.jobs.controllersWithout(ctx, describeWait, (*jobv1.StoredJobs).GetExtendedSchedules)
	const needs = "the schedule %q needs this version of warren on every controller, but %s"
	switch {
	case len(older) > 0:
		return fault.New(fault.Unavailable, needs, every, fault.RunOlder(older)).Because("early").Try("upgrade %s, or a schedule without #, L and W", older[0])
	case len(silent) > 0:
		return fault.New(fault.Unavailable, needs, every, strings.Join(silent, ", ")+" did not answer").Try("warren controllers, or a schedule without #, L and W")
	}
	return nil
}

// markOlderTargets shows in the preview which machines cannot read the schedule. They
// stay targets, and get the job once they are upgraded. One that does not answer now is
// named in the job's results when it is offered the job.
func (d *jobDraft) markOlderTargets(ctx context.Context) {
	if d.extendedSchedule() == "" {
		return
	}
	ctx, stop := context.WithTimeout(ctx, describeWait)
	defer stop()
	var asking errgroup.Group
	asking.SetLimit(64)
	for _, r := range d.preview.GetTargets() {
		node, err := identity.ParseNodeID(r.GetNode())
		if err != nil || r.GetState() != jobv1.State_STATE_QUEUED || ctx.Err() != nil {
			continue
		}
		asking.Go(func() error {
			var said *jobv1.DescribeRunnerResponse
			err := machines{d.jobs}.call(ctx, node, func(c jobv1connect.RunnerServiceClient) (err error) {
				said, err = c.Describe(ctx, &jobv1.DescribeRunnerRequest{})
				return err
			})
			if errors.Is(err, dispatch.ErrOlder) || err == nil && !said.GetExtendedSchedules() {
				r.State = jobv1.State_STATE_DENIED
				r.Reason = dispatch.OlderSchedule
				r.Hint = "upgrade warren on " + r.GetDevice()
			}
			return nil
		})
	}
	_ = asking.Wait() // none fails
}
