package main

import (
	"context"
	"maps"
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

// sayCustomers says whose the machines of a preview are, since two customers can have machines of
// nearly the same name. names has the machines by their customer's label.
func (a *app) sayCustomers(names map[string][]string) {
	for _, customer := range slices.Sorted(maps.Keys(names)) {
		switch {
		case customer != "":
			a.say("Customer %s: %s.", printable(customer), some(names[customer], 0))
		case len(names) > 1:
			a.say("No customer: %s.", some(names[customer], 0))
		}
	}
}

// sayCustomersOf is sayCustomers for a selector. It only adds to a preview, so it ignores errors.
func (a *app) sayCustomersOf(ctx context.Context, c *client.Local, selector ...string) {
	if a.json || len(selector) == 0 {
		return
	}
	found, _ := c.Search.Search(ctx, &fleetv1.SearchRequest{Selector: selector, RecordsOnly: true})
	names := map[string][]string{}
	for _, hit := range found.GetHits() {
		r := hit.GetRecord()
		names[r.GetCustomer()] = append(names[r.GetCustomer()], r.GetName())
	}
	a.sayCustomers(names)
}

// targetsByCustomer returns the targets of a job's preview as sayCustomers takes them.
func targetsByCustomer(p *jobv1.PreviewResponse) map[string][]string {
	names := map[string][]string{}
	for _, r := range p.GetTargets() {
		names[r.GetCustomer()] = append(names[r.GetCustomer()], r.GetDevice())
	}
	return names
}

type stoppedJobJSON struct {
	ID      string   `json:"id"`
	Name    string   `json:"name"`
	Devices []string `json:"devices"`
}

// previewMove says and gives the jobs that stop because machines get another customer.
func (a *app) previewMove(ctx context.Context, c *client.Local, effect *warrenv1.RecordEffect) []stoppedJobJSON {
	req := &jobv1.PreviewMoveRequest{}
	for _, r := range effect.GetRecords() {
		if moved := movedMachine(r); moved != nil {
			req.Machines = append(req.Machines, moved)
		}
	}
	stopped := []stoppedJobJSON{}
	if len(req.GetMachines()) == 0 {
		return stopped
	}
	r, err := c.Jobs.PreviewMove(ctx, req)
	if err != nil {
		a.say("warning: it is not known which jobs stop: %s", printable(fault.Of(err).Message))
	}
	for _, one := range r.GetJobs() {
		j := one.GetJob()
		stopped = append(stopped, stoppedJobJSON{j.GetId(), j.GetTerms().GetName(), one.GetDevices()})
		if !a.json {
			a.say("Job %s (%s) stops on %s.", short(j.GetId()), printable(commas(j.GetTerms().GetName(), j.GetSummary())), some(one.GetDevices(), 0))
		}
	}
	return stopped
}

// movedMachine is nil for a change that takes the machine from no customer.
func movedMachine(r *warrenv1.RecordChange) *jobv1.MovedMachine {
	moved := &jobv1.MovedMachine{Node: r.GetId()}
	leaves := false
	for _, f := range r.GetFields() {
		switch f.GetField() {
		case "customer":
			leaves = f.GetBefore() != ""
			moved.Customer = f.GetAfter()
		case "site":
			moved.Site = new(f.GetAfter())
		}
	}
	if !leaves {
		return nil
	}
	return moved
}
