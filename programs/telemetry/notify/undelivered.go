package notify

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/report"
	"warren/internal/rpc"
	"warren/mesh/identity"
)

const (
	// reportOutcomes is the receiver under which the journal records the outcome of each schedule's
	// latest report. The subject is the schedule's name. No real receiver can have this name.
	reportOutcomes = "/reports"
	// reportSubjectPrefix, followed by the ID of a report's issue, is the subject of the entry
	// which records that a receiver got the issue. An issue is a schedule's report for one period.
	reportSubjectPrefix = "report/"
	// maxReportDelay is how long after it was due a report counts as not sent.
	maxReportDelay = 45 * time.Minute
)

// ListFailures implements NotifyService. It answers from the journal, so it includes the failures
// of all controllers.
func (s service) ListFailures(ctx context.Context, _ *fleetv1.ListFailuresRequest) (*fleetv1.DeliveryFailures, error) {
	reader := s.callerScope(ctx)
	// A caller without a technician's name is refused, unless it is a controller.
	if reader.Name == "" && !reader.All {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "again on a technician's machine", "only technicians may list what was not delivered")
	}

	s.mu.Lock()
	roster := s.roster
	current := cmp.Or(s.settings, &settings{})
	isUnreadable := s.parseError != ""
	out := &fleetv1.DeliveryFailures{Settings: s.settingsFailures(reader)}
	for _, r := range current.receivers {
		if state := s.receiverState(r); state.GetError() != "" && r.isShownTo(reader) {
			state.Customers = r.limitedToCustomers(roster)
			out.Receivers = append(out.Receivers, state)
		}
	}
	s.mu.Unlock()
	// Without a readable receivers file, nothing can be said about routes or reports.
	if isUnreadable {
		return out, nil
	}

	out.Unrouted, out.Nobody = current.unroutedCustomers(roster, reader)
	if reader.Admin || isController(reader) {
		for _, doc := range roster.DocumentsOfKind(fleet.ReportDocument) {
			if due, reason := s.reportFailure(doc, current, roster); reason != "" {
				out.Reports = append(out.Reports, &fleetv1.ReportOutcome{Schedule: doc.GetName(), Due: due, Error: reason})
			}
		}
	}
	return out, nil
}

// settingsFailures describes the receivers files that cannot be used, and a failing heartbeat. The
// caller must hold n.mu.
func (n *Notifier) settingsFailures(reader fleet.Scope) (out []string) {
	if n.parseError != "" {
		cause := ""
		if reader.Admin || isController(reader) { // the error may quote the file
			cause = " (" + n.parseError + ")"
		}
		return []string{"a controller sends no notifications, as it cannot read the receivers file" + cause + "; upgrade it, or apply the file again"}
	}
	if n.settings == nil {
		return nil
	}

	for _, code := range slices.Sorted(maps.Keys(n.customerFileErrors)) {
		if reader.HasCustomer(code) {
			out = append(out, fmt.Sprintf("the receivers that managers have set for %s get nothing: %s", code, n.customerFileErrors[code]))
		}
	}
	if reason := n.queueState(heartbeatQueue, "").GetError(); reason != "" && !reader.Confined() {
		out = append(out, "the heartbeat fails: "+reason+"; check its URL in the receivers file")
	}
	return out
}

// unroutedCustomers returns the codes of the customers whose devices no route covers. It considers
// only the customers with a device that the reader may see. If there are no routes, or all those
// customers are unrouted, it returns no codes and sets nobodyNotified instead.
func (s *settings) unroutedCustomers(roster *fleet.Roster, reader fleet.Scope) (codes []string, nobodyNotified bool) {
	routes := s.alertRoutes(roster)

	type location struct{ site, customer string }
	seen := map[location]bool{}
	// The keys of isRouted and isShown are customers' codes.
	isRouted, isShown := map[string]bool{}, map[string]bool{}
	// A customer counts as routed if a route covers any of its devices, even one that the reader
	// may not see. Each location is checked against the routes only once.
	for m := range roster.Devices() {
		loc := location{m.GetSite(), m.GetCustomer()}
		isReadable := reader.Has(m.GetId()) && reader.HasCustomer(loc.customer)
		if seen[loc] && !isReadable {
			continue
		}

		code := identity.CustomerCode(loc.customer)
		if isReadable {
			isShown[code] = true
		}
		if !seen[loc] && !isRouted[code] {
			isRouted[code] = slices.ContainsFunc(routes, func(r route) bool { return r.coversSite(loc.site, loc.customer) })
		}
		seen[loc] = true
	}

	codes = slices.DeleteFunc(slices.Sorted(maps.Keys(isShown)), func(code string) bool { return isRouted[code] })
	if len(routes) == 0 || len(codes) > 0 && len(codes) == len(isShown) {
		return nil, true
	}
	return codes, false
}

// alertRoutes returns the routes that lead to a receiver of alerts. It leaves out the routes that
// can never match, because their rules or severities do not exist.
func (s *settings) alertRoutes(roster *fleet.Roster) (routes []route) {
	var env parserEnv
	for _, r := range s.receivers {
		if r.getsTickets {
			continue
		}
		for _, rt := range r.routes {
			// Building env parses the rule file, so that is put off until a route names a rule or a
			// severity.
			if env.alerts == nil && len(rt.alerts)+len(rt.severities) > 0 {
				env = newParserEnv(roster, fleet.Scope{})
			}
			if len(rt.fatalValues(env.findUnmatched(rt, r))) == 0 {
				routes = append(routes, rt)
			}
		}
	}
	return routes
}

// reportFailure returns the reason why a schedule's latest report was not sent, and when that
// report was due, in Unix milliseconds. If the schedule itself cannot work, due is zero. The reason
// is empty if nothing is wrong.
func (n *Notifier) reportFailure(doc *fleetv1.Document, current *settings, roster *fleet.Roster) (due int64, reason string) {
	now := time.Now()
	issue, err := report.LatestIssue(doc, now)
	if err != nil {
		return 0, report.ErrorMessage(err)
	}

	last := n.journal.get(reportOutcomes, doc.GetName()).Outcome
	if last != nil && last.Error != "" && last.Due > issue.GetScheduled() {
		return last.Due, last.Error
	}

	for _, name := range issue.GetTo() {
		if r := current.receiverNamed(name); r == nil || r.kind != "mail" {
			return 0, fmt.Sprintf("there is no mail receiver named %q", name)
		}
	}
	if roster.ScopeOf(doc.GetAuthor()).Name == "" {
		return 0, report.AuthorGoneError(doc.GetAuthor()).Error()
	}

	// No outcome is recorded while all controllers are down, so look for an overdue issue that some
	// receiver lacks. If the schedule has no outcome at all, only the receivers' entries show
	// whether it was sent, and those expire after retention.
	age := now.Sub(issue.Due)
	canTell := last != nil || age < retention
	hasOutcome := last != nil && last.Due >= issue.Due.UnixMilli()
	lacksIssue := func(name string) bool { return n.journal.get(name, reportSubjectPrefix+issue.ID).Sequence == 0 }
	if issue.IsOwed() && age > maxReportDelay && canTell && !hasOutcome && slices.ContainsFunc(issue.GetTo(), lacksIssue) {
		return issue.Due.UnixMilli(), "no controller has sent it"
	}
	return 0, ""
}

// NoteReport implements NotifyService. It records the outcome of a report's issue, unless the
// journal has the outcome of a later issue, or shows that this issue was already sent.
func (s service) NoteReport(ctx context.Context, req *fleetv1.ReportOutcome) (*fleetv1.NoteReportResponse, error) {
	if !isController(s.callerScope(ctx)) {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "warren report schedules", "only controllers send reports by mail")
	}

	last := s.journal.get(reportOutcomes, req.GetSchedule()).Outcome
	if last == nil || last.Due < req.GetDue() || last.Due == req.GetDue() && last.Error != "" {
		s.storeOutcome(reportOutcomes, req.GetSchedule(), outcome{Due: req.GetDue(), Error: oneLine(req.GetError(), 500)})
		s.syncJournal(ctx)
	}
	return &fleetv1.NoteReportResponse{}, nil
}

// storeOutcome writes an outcome to the journal, unless the journal has the same one already.
func (n *Notifier) storeOutcome(receiver, subject string, o outcome) {
	n.mu.Lock()
	defer n.mu.Unlock()

	old := n.journal.get(receiver, subject)
	if old.Outcome == nil || *old.Outcome != o {
		e := n.nextEntry(old, nil, time.Now())
		e.Outcome = &o
		n.journal.merge(e)
	}
}
