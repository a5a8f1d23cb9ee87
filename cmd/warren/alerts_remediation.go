package main

import (
	"cmp"
	"context"
	"fmt"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
)

// remediationJSON is a run that an alert has started.
type remediationJSON struct {
	Job     string `json:"job"`
	Name    string `json:"name"`
	Summary string `json:"summary"`
	State   string `json:"state"`
	Exit    *int32 `json:"exit"`
	Reason  string `json:"reason"`
	Started string `json:"started"`
	Ended   string `json:"ended"`

	started int64
}

// remediationsOf returns what each alert has started since it began, by its id. Where no
// controller knows of jobs, that is nothing.
func remediationsOf(ctx context.Context, c *client.Local, alerts []*fleetv1.Alert) map[string][]remediationJSON {
	if len(alerts) == 0 {
		return nil
	}
	r, _ := c.Jobs.List(ctx, &jobv1.ListJobsRequest{Remediations: true})
	jobs := map[string]*jobv1.Job{}
	since := map[string]int64{}
	out := map[string][]remediationJSON{}
	for _, j := range r.GetJobs() {
		jobs[j.GetId()] = j
	}
	for _, one := range alerts {
		since[one.GetId()] = one.GetSince()
	}
	for _, run := range r.GetResults() {
		if client.OfFiring(run, since[run.GetAlert()]) {
			j := jobs[run.GetJob()]
			out[run.GetAlert()] = append(out[run.GetAlert()], remediationJSON{
				Job: j.GetId(), Name: j.GetTerms().GetName(), Summary: j.GetSummary(), State: client.RunWord(run.GetState()), Exit: run.Exit,
				Reason: run.GetReason(), Started: stamp(millis(run.GetStarted())), Ended: stamp(millis(run.GetEnded())), started: run.GetStarted(),
			})
		}
	}
	return out
}

// printRemediations adds a second table, if there are any.
func (a *app) printRemediations(alerts []alertJSON) error {
	var rows [][]string
	for _, one := range alerts {
		for _, run := range one.Remediations {
			state := run.State
			if run.Reason != "" {
				state += ": " + run.Reason
			}
			rows = append(rows, []string{one.ID, short(run.Job), cmp.Or(run.Name, run.Summary), dash(clock(millis(run.started))), state})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	fmt.Fprintln(a.out)
	return a.table([]string{"ALERT", "JOB", "REMEDIATION", "STARTED", "RESULT"}, rows)
}
