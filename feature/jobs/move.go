package jobs

import (
	"context"
	"regexp"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/directory"
)

// readsPlace finds the fields by which an expression selects a customer or a site.
var readsPlace = regexp.MustCompile(`\bdevice\s*\.\s*(customer|site)\b`)

// namedCustomers returns the codes of the customers of those devices whose customer or site a
// selector names. saved has the queries of the saved searches.
func namedCustomers(words []string, saved map[string]string, devices []trust.Device) map[identity.NodeID]string {
	var groups fleet.Groups
	byExpression := false
	for _, word := range words {
		query, isSaved := saved[word]
		if !isSaved {
			query = word
		}
		if site, ok := strings.CutPrefix(query, "site:"); ok {
			groups.Sites = append(groups.Sites, site)
		} else if customer, ok := strings.CutPrefix(query, "customer:"); ok {
			groups.Customers = append(groups.Customers, customer)
		} else if search.IsExpression(query) && readsPlace.MatchString(query) {
			byExpression = true
		}
	}
	customers := map[identity.NodeID]string{}
	for _, d := range devices {
		if d.Customer != "" && (byExpression || groups.Match(nil, d.Site, d.Customer)) {
			customers[d.ID] = identity.CustomerCode(d.Customer)
		}
	}
	return customers
}

// move is a machine before and after it gets another customer.
type move struct {
	name, role    string
	before, after job.Machine
}

// stops reports whether the move ends a job on the machine. code is the customer code of the job's
// Target.
func (m move) stops(ctx context.Context, j *heldJob, code string) bool {
	work := j.shown.GetWork()
	scope := j.GetScope()
	runsOn := func(machine job.Machine) bool {
		return job.Belongs(machine.Customer, code) && job.RunsFor(work, machine.Customer) &&
			(scope == nil || machine.In(scope) && m.mayMatch(ctx, scope.GetFilter(), machine))
	}
	return runsOn(m.before) && !runsOn(m.after)
}

// mayMatch reports whether a machine can match a filter, as far as its record decides that.
func (m move) mayMatch(ctx context.Context, filter string, machine job.Machine) bool {
	if !readsPlace.MatchString(filter) {
		return true
	}
	query, err := search.Compile(filter)
	if err != nil {
		return true
	}
	record := &fleetv1.DeviceRecord{Id: machine.ID.String(), Name: m.name, Role: m.role, Tags: machine.Tags, Site: machine.Site, Customer: machine.Customer}
	verdicts, err := query.Match(ctx, search.Device{Record: record})
	return err != nil || verdicts[0] != search.No
}

// PreviewMove implements JobService.
func (s jobService) PreviewMove(ctx context.Context, req *jobv1.PreviewMoveRequest) (*jobv1.PreviewMoveResponse, error) {
	js := s.jobs
	if err := js.caller.Reader(ctx); err != nil {
		return nil, err
	}
	moves, err := js.movesOf(req.GetMachines())
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithTimeout(ctx, directory.RequiredWait)
	defer stop()
	stored, err := js.allJobs(ctx, js.jobStore())
	if err != nil {
		return nil, err
	}
	out := &jobv1.PreviewMoveResponse{}
	for _, one := range stored.GetJobs() {
		listed, _, err := js.verifyJob(one)
		if err != nil {
			return nil, err
		}
		if listed.GetDirect() || dispatch.Ended(listed.GetState()) {
			continue
		}
		j, err := js.heldJob(ctx, &jobv1.GetJobRequest{Job: listed.GetId()})
		if err != nil {
			return nil, err
		}
		if devices := stoppedOn(ctx, j, moves); len(devices) > 0 {
			out.Jobs = append(out.Jobs, &jobv1.StoppedJob{Job: j.shown.GetJob(), Devices: devices})
		}
	}
	return out, nil
}

func (js *Jobs) movesOf(machines []*jobv1.MovedMachine) ([]move, error) {
	var moves []move
	for _, m := range machines {
		d, err := js.devices.Live(m.GetNode())
		if err != nil {
			return nil, err
		}
		before := job.Machine{ID: d.ID, Tags: d.Tags, Site: d.Site, Customer: d.Customer}
		after := before
		after.Customer = m.GetCustomer()
		if m.Site != nil {
			after.Site = m.GetSite()
		}
		moves = append(moves, move{d.Name, d.Role(), before, after})
	}
	return moves, nil
}

// stoppedOn names the machines on which the moves end a job.
func stoppedOn(ctx context.Context, j *heldJob, moves []move) (names []string) {
	over := map[string]bool{}
	for _, r := range j.shown.GetResults() {
		over[r.GetNode()] = job.Over(r.GetState()) && !job.Lasting(j.Manifest)
	}
	for _, m := range moves {
		id := m.before.ID
		targeted := j.GetScope() != nil || j.whole != nil && slices.Contains(j.whole.Targets, id)
		var code string
		if j.whole != nil {
			code = j.whole.Customers[id]
		}
		if targeted && !over[id.String()] && m.stops(ctx, j, code) {
			names = append(names, m.name)
		}
	}
	return names
}
