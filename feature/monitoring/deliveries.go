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

// failuresWait is how long a status waits for a controller, and failuresKept how long it does without
// asking again while the mesh's revision stays the same.
const failuresWait, failuresKept = 2 * time.Second, 5 * time.Second

// deliveries has what a controller last said of the messages that do not arrive.
type deliveries struct {
	mu       sync.Mutex
	revision uint64
	asked    time.Time
	failures *fleetv1.DeliveryFailures
	// unanswered is the error of the last attempt to ask.
	unanswered error
}

// deliveryProblems tells a technician of the alerts and reports that do not arrive. The controller leaves
// out what they may not see. Without an answer it says so, and repeats what it knew.
func (m *monitor) deliveryProblems(ctx context.Context) []problem.Problem {
	if m.caller.Reader(ctx) != nil {
		return nil
	}

	revision := m.machine.View.Now().Revision
	kept := &m.deliveries
	kept.mu.Lock()
	failures, err := kept.failures, kept.unanswered
	isFresh := kept.revision == revision && time.Since(kept.asked) < failuresKept
	kept.mu.Unlock()

	if !isFresh {
		var answer *fleetv1.DeliveryFailures
		if answer, err = m.askFailures(ctx); err == nil {
			failures = answer
		}
		kept.mu.Lock()
		kept.revision = revision
		kept.asked = time.Now()
		kept.failures, kept.unanswered = failures, err
		kept.mu.Unlock()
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

// askFailures goes on if the caller has gone, since other callers get its result too.
func (m *monitor) askFailures(ctx context.Context) (*fleetv1.DeliveryFailures, error) {
	unanswered := fault.New(fault.Unavailable, "no controller has answered").Try("again in a moment, then warren controllers")
	if m.controller == nil && !m.controllers.Reachable() {
		return nil, unanswered
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), failuresWait)
	defer cancel()
	failures, err := controller.Client(m.controllers, fleetv1connect.NewNotifyServiceClient).ListFailures(ctx, &fleetv1.ListFailuresRequest{})
	switch {
	case connect.CodeOf(err) == connect.CodeUnimplemented:
		return nil, fault.New(fault.Unavailable, "the controller runs an older version of warren").Try("upgrade the controllers")
	case err != nil && ctx.Err() != nil:
		return nil, unanswered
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
		add(problem.ReportUnsent, r.GetSchedule(), fmt.Sprintf("the scheduled report %q %s", r.GetSchedule(), unsentWords(r)),
			"warren report schedules", r.GetSchedule(), r.GetError())
	}
	for _, sentence := range f.GetSettings() {
		add(problem.NotifyImpaired, sentence, sentence, "", sentence)
	}

	const addReceiver = "warren alerts notify add, as an admin or a manager"
	customers := slices.DeleteFunc(slices.Clone(f.GetUnrouted()), func(code string) bool { return code == "" })
	switch {
	case f.GetNobody():
		add(problem.AlertsUnrouted, "", "alerts go to nobody, because no receiver has a route that takes them", addReceiver, "")
	case len(customers) > 0:
		add(problem.AlertsUnrouted, "", "no route takes the alerts of "+fault.FirstNames(customers), addReceiver, strings.Join(customers, ", "))
	}
	if len(customers) < len(f.GetUnrouted()) {
		add(problem.OwnUnrouted, "", "no route takes the alerts of the machines that belong to no customer", "warren alerts notify add without --customer, as an admin")
	}
	return problems
}

// unsentWords completes a sentence about a report that has failed, or that is going to.
func unsentWords(r *fleetv1.ReportOutcome) string {
	if r.GetDue() == 0 {
		return "cannot be sent: " + r.GetError()
	}
	return "was not sent: " + r.GetError()
}
