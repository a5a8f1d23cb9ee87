package monitoring

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/problem"
)

// failuresTimeout is how long a status request waits for a controller's list of failed deliveries.
// failuresCacheTime is how long the answer is reused, as long as the mesh's revision stays the
// same.
const failuresTimeout, failuresCacheTime = 2 * time.Second, 5 * time.Second

// failureCache holds a controller's last answer about the notifications and reports that could not
// be delivered.
type failureCache struct {
	mu        sync.Mutex
	revision  uint64
	fetchedAt time.Time
	failures  *fleetv1.DeliveryFailures
	// fetchErr is the error of the last attempt to ask a controller.
	fetchErr error
}

// deliveryProblems returns a status problem for each reason why alerts or reports do not arrive.
// The controller leaves out the failures that the calling technician may not see. If no controller
// answers, that is a further problem, and the last known failures are repeated.
func (m *monitor) deliveryProblems(ctx context.Context) []problem.Problem {
	// Reader returns an error if the local caller may not read the fleet's data. Such a caller is
	// told of no failures.
	if m.caller.Reader(ctx) != nil {
		return nil
	}

	revision := m.machine.View.Now().Revision
	cache := &m.failureCache
	cache.mu.Lock()
	failures, err := cache.failures, cache.fetchErr
	isFresh := cache.revision == revision && time.Since(cache.fetchedAt) < failuresCacheTime
	cache.mu.Unlock()

	if !isFresh {
		var answer *fleetv1.DeliveryFailures
		if answer, err = m.fetchFailures(ctx); err == nil {
			failures = answer
		}
		cache.mu.Lock()
		cache.revision = revision
		cache.fetchedAt = time.Now()
		cache.failures, cache.fetchErr = failures, err
		cache.mu.Unlock()
	}

	problems := problemsOfFailures(failures)
	if err != nil {
		cause := fault.Of(err)
		problems = append(problems, problem.Problem{
			Code: problem.DeliveryUnknown, Severity: problem.Warning, Args: []string{cause.Message},
			Summary: "it is not known whether alerts and reports arrive: " + cause.Message, Hint: cause.Hint,
		})
	}
	return problems
}

// fetchFailures asks a controller which deliveries fail. It ignores the cancellation of ctx,
// because its result is cached for other callers too.
func (m *monitor) fetchFailures(ctx context.Context) (*fleetv1.DeliveryFailures, error) {
	errNoAnswer := fault.New(fault.Unavailable, "no controller has answered").Try("again in a moment, then warren controllers").Says(fault.NoController)
	if m.controller == nil && !m.controllers.Reachable() {
		return nil, errNoAnswer
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), failuresTimeout)
	defer cancel()
	failures, err := controller.Client(m.controllers, fleetv1connect.NewNotifyServiceClient).ListFailures(ctx, &fleetv1.ListFailuresRequest{})
	switch {
	case connect.CodeOf(err) == connect.CodeUnimplemented:
		return nil, fault.New(fault.Unavailable, "the controller runs an older version of warren").Try("upgrade the controllers").Says(fault.ControllersOutdated)
	case err != nil && ctx.Err() != nil:
		return nil, errNoAnswer
	}
	return failures, err
}

func problemsOfFailures(f *fleetv1.DeliveryFailures) (problems []problem.Problem) {
	add := func(code problem.Code, id, summary, hint string, args ...string) {
		problems = append(problems, problem.Problem{Code: code, ID: id, Severity: problem.Warning, Summary: summary, Hint: hint, Args: args})
	}

	for _, r := range f.GetReceivers() {
		add(problem.ReceiverFailing, r.GetName(), fmt.Sprintf("notifications to %q fail: %s", r.GetName(), r.GetError()),
			"warren alerts notify test once that is fixed, as an admin or a manager", r.GetName(), r.GetError(), strings.Join(r.GetCustomers(), ", "))
	}
	for _, r := range f.GetReports() {
		add(problem.ReportUnsent, r.GetSchedule(), fmt.Sprintf("the scheduled report %q %s", r.GetSchedule(), describeUnsent(r)),
			"warren report schedules", r.GetSchedule(), r.GetError())
	}
	for _, sentence := range f.GetSettings() {
		add(problem.NotifyImpaired, sentence, sentence, "", sentence)
	}

	const addReceiver = "warren alerts notify add, as an admin or a manager"
	// In this list, the empty code stands for the machines that belong to no customer.
	customers := slices.DeleteFunc(slices.Clone(f.GetUnrouted()), func(code string) bool { return code == "" })
	switch {
	case f.GetNobody():
		add(problem.AlertsUnrouted, "", "alerts go to nobody, because no receiver has a route that takes them", addReceiver, "")
	case len(customers) > 0:
		add(problem.AlertsUnrouted, "", "no route takes the alerts of "+fault.FirstNames(customers), addReceiver, strings.Join(customers, ", "))
	}
	// The list had the empty code, which was removed above.
	if len(customers) < len(f.GetUnrouted()) {
		add(problem.OwnUnrouted, "", "no route takes the alerts of the machines that belong to no customer", "warren alerts notify add without --customer, as an admin")
	}
	return problems
}

// describeUnsent returns the end of a sentence about a report that has failed, or is going to fail.
func describeUnsent(r *fleetv1.ReportOutcome) string {
	if r.GetDue() == 0 {
		return "cannot be sent: " + r.GetError()
	}
	return "was not sent: " + r.GetError()
}
