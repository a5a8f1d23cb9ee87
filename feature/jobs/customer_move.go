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

// customerOrSiteField matches a search expression that uses a device's customer or site.
var customerOrSiteField = regexp.MustCompile(`\bdevice\s*\.\s*(customer|site)\b`)

// namedCustomers returns the customer code, by device ID, of each device that a selector picks by
// its customer or site. The job runs on such a device only while it belongs to that customer (see
// job.Draft.Customers). Devices without a customer are left out.
//
// words are the selector's words, and devices are the devices that it has already selected. saved
// maps the names of saved searches to their queries.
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
		} else if search.IsExpression(query) && customerOrSiteField.MatchString(query) {
			// The expression is not evaluated here. Once one mentions a customer or site, every
			// selected device counts as picked that way.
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

// customerMove describes a machine before and after it moves to another customer.
type customerMove struct {
	name, role    string
	before, after job.Machine
}

// stopsJob reports whether the move ends a job on the machine. requiredCustomer is the code of the
// customer to which the job restricts this machine, or "" for none.
func (m customerMove) stopsJob(ctx context.Context, j *verifiedJob, requiredCustomer string) bool {
	work := j.response.GetWork()
	scope := j.GetScope()
	// The job runs on a machine if three things hold. The machine belongs to requiredCustomer, if
	// that is set. It belongs to the customer of the job's script, if the script has one. And if
	// the job has a scope, the machine is in that scope and may match the scope's filter.
	runsOn := func(machine job.Machine) bool {
		return job.Belongs(machine.Customer, requiredCustomer) && job.RunsFor(work, machine.Customer) &&
			(scope == nil || machine.In(scope) && m.mayMatch(ctx, scope.GetFilter(), machine))
	}
	return runsOn(m.before) && !runsOn(m.after)
}

// mayMatch reports whether a machine can match a filter, judging only by the machine's record. If
// in doubt, it returns true.
func (m customerMove) mayMatch(ctx context.Context, filter string, machine job.Machine) bool {
	if !customerOrSiteField.MatchString(filter) {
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
	moves, err := js.resolveMoves(req.GetMachines())
	if err != nil {
		return nil, err
	}

	ctx, stop := context.WithTimeout(ctx, directory.RequiredWait)
	defer stop()
	stored, err := js.listAllJobs(ctx, js.jobStore())
	if err != nil {
		return nil, err
	}

	out := &jobv1.PreviewMoveResponse{}
	for _, storedJob := range stored.GetJobs() {
		listed, _, err := js.verifyJob(storedJob)
		if err != nil {
			return nil, err
		}
		// Only a stored job that is still in force can be stopped by a move.
		if listed.GetDirect() || dispatch.Ended(listed.GetState()) {
			continue
		}

		j, err := js.fetchJob(ctx, &jobv1.GetJobRequest{Job: listed.GetId()})
		if err != nil {
			return nil, err
		}
		if devices := machinesLosingJob(ctx, j, moves); len(devices) > 0 {
			out.Jobs = append(out.Jobs, &jobv1.StoppedJob{Job: j.response.GetJob(), Devices: devices})
		}
	}
	return out, nil
}

func (js *Jobs) resolveMoves(machines []*jobv1.MovedMachine) ([]customerMove, error) {
	var moves []customerMove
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
		moves = append(moves, customerMove{d.Name, d.Role(), before, after})
	}
	return moves, nil
}

// machinesLosingJob returns the names of the machines on which the moves end a job.
func machinesLosingJob(ctx context.Context, j *verifiedJob, moves []customerMove) (names []string) {
	// A machine that has finished a job loses nothing, unless the job is lasting and so will run
	// again.
	finished := map[string]bool{}
	for _, r := range j.response.GetResults() {
		finished[r.GetNode()] = job.Over(r.GetState()) && !job.Lasting(j.Manifest)
	}

	for _, m := range moves {
		id := m.before.ID
		// A job with a scope may cover any machine, and stopsJob checks whether it does. Any other
		// job lists its targets in j.full, the signed job. Here j.full is nil if the caller may not
		// read the job's work. The targets and their required customers are then unknown, so only a
		// job with a scope can be reported.
		targeted := j.GetScope() != nil || j.full != nil && slices.Contains(j.full.Targets, id)
		var requiredCustomer string
		if j.full != nil {
			requiredCustomer = j.full.Customers[id]
		}
		if targeted && !finished[id.String()] && m.stopsJob(ctx, j, requiredCustomer) {
			names = append(names, m.name)
		}
	}
	return names
}
