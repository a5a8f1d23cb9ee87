package monitoring

import (
	"context"
	"fmt"
	"slices"
	"time"

	"warren/consensus/document"
	"warren/feature/monitoring/program"
	"warren/fleet"
	"warren/fleet/report"
	"warren/fleet/support"
	"warren/mesh/identity"
)

// alertEvaluators returns one evaluator for each group of alerts that needs more data than time
// series. See fleet.ComputedAlert.
func (m *monitor) alertEvaluators() []program.Evaluator {
	return []program.Evaluator{
		{Group: fleet.BackupAlerts, List: m.listBackupAlerts},
		{Group: fleet.SearchAlerts, List: m.listSearchAlerts},
		{Group: fleet.SupportAlerts, List: m.listSupportAlerts},
		{Group: fleet.AdvisoryAlerts, List: m.listAdvisoryAlerts},
		{Group: fleet.RequestAlerts, List: m.listRequestAlerts},
	}
}

// listBackupAlerts returns the alerts of all backup plans. If a plan no longer covers a machine,
// its previous alerts end with the reason "no longer present", because their cause was not fixed.
func (m *monitor) listBackupAlerts(_ context.Context, now time.Time, previous []fleet.ComputedAlert) (alerts []fleet.ComputedAlert, _ error) {
	roster := m.controller.Roster()
	for _, a := range m.backups.Alerts(now) {
		alerts = append(alerts, a.ComputedAlerts(roster.Machine(a.Node).GetName())...)
	}
	if len(previous) == 0 {
		return alerts, nil
	}

	// Conditions lists the plans that cover each machine. In a backup alert, Thing is the name of
	// the plan.
	planned := m.backups.Conditions(now)
	for _, a := range previous {
		isPlanned := slices.ContainsFunc(planned[a.Node], func(b report.Backup) bool { return b.Plan == a.Thing })
		if !isPlanned && a.EndReason == "" {
			alerts = append(alerts, a.EndedAs(fleet.NoLongerPresent))
		}
	}
	return alerts, nil
}

// listSupportAlerts raises an alert for each machine whose operating system is past its end of
// support. The release is part of the alert's identity (Thing), so an upgrade ends the alert even
// if the new release's dates are unknown.
func (m *monitor) listSupportAlerts(_ context.Context, now time.Time, previous []fleet.ComputedAlert) (alerts []fleet.ComputedAlert, _ error) {
	// A machine without an inventory keeps its alert as it is.
	for _, a := range previous {
		if m.catalog.Summary(a.Node).GetInventory().GetOs() == nil && m.controller.Roster().Machine(a.Node) != nil {
			alerts = append(alerts, a.AsUnknown())
		}
	}

	for _, machine := range m.controller.Roster().GetMachines() {
		release := support.ReleaseOfSummary(m.catalog.Summary(machine.GetId()))
		if release.State(now) != support.Ended {
			continue
		}
		alerts = append(alerts, fleet.ComputedAlert{
			Rule: fleet.SupportEnded, Node: machine.GetId(), Thing: release.Name, Severity: "warning",
			Summary: fmt.Sprintf("%s on %s has had no regular security updates since %s", release.Name, machine.GetName(), release.End.Format(time.DateOnly)),
			Action:  "Upgrade the system, or replace the machine. If a contract extends its support, switch this alert off for it.",
		})
	}
	return alerts, nil
}

// listRequestAlerts raises an alert for each proposed job that waits for approval. The alert names
// the job's first target as its device, so that the customer's routes apply. Everybody who may read
// that device sees the alert, so it gives no details of the job.
func (m *monitor) listRequestAlerts(_ context.Context, now time.Time, _ []fleet.ComputedAlert) (alerts []fleet.ComputedAlert, _ error) {
	for request := range m.controller.Documents().OpenRequests(now) {
		proposed, err := document.ReadRequest(request.Body)
		// Skip a request that is unreadable, or whose author has been revoked.
		if author, _ := m.machine.Trust().Technician(request.Signer()); err != nil || author.Revoked {
			continue
		}

		target := m.controller.Roster().Machine(proposed.GetTargets()[0].GetId())
		// A request cannot be approved if its target is gone, or does not belong to the request's
		// customer.
		if target == nil || identity.CustomerCode(target.GetCustomer()) != request.Customer {
			continue
		}
		alerts = append(alerts, fleet.ComputedAlert{
			Rule: fleet.RequestWaiting, Node: target.GetId(), Thing: request.Name, Severity: "info",
			Summary: fmt.Sprintf("A job that %s has proposed for %s waits for a decision", request.Author, target.GetName()),
			Action:  "Read it, and sign or reject it: warren approve --request " + request.Name,
		})
	}
	return alerts, nil
}
