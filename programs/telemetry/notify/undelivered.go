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
	// reportOutcomes is the receiver under which the journal has the outcome of each schedule's latest
	// report, by the schedule's name. No real receiver can have that name.
	reportOutcomes = "/reports"
	// reportSubject begins the subject of the entry that says that a receiver has an issue.
	reportSubject = "report/"
	// reportPatience is how long a report may be on its way before it counts as not sent.
	reportPatience = 45 * time.Minute
)

// ListFailures answers from the journal, so every controller knows what has failed on any.
func (s service) ListFailures(ctx context.Context, _ *fleetv1.ListFailuresRequest) (*fleetv1.DeliveryFailures, error) {
	reader := s.scope(ctx)
	if reader.Name == "" && !reader.All {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "again on a technician's machine", "only technicians may list what was not delivered")
	}

	s.mu.Lock()
	roster := s.roster
	inForce := cmp.Or(s.settings, &settings{})
	isUnreadable := s.unreadable != ""
	out := &fleetv1.DeliveryFailures{Settings: s.settingsFailures(reader)}
	for _, r := range inForce.receivers {
		if state := s.stateOf(r); state.GetError() != "" && r.isShownTo(reader) {
			state.Customers = r.onlyCustomers(roster)
			out.Receivers = append(out.Receivers, state)
		}
	}
	s.mu.Unlock()
	if isUnreadable {
		return out, nil
	}

	out.Unrouted, out.Nobody = inForce.unrouted(roster, reader)
	if reader.Admin || isController(reader) {
		for _, doc := range roster.OfKind(fleet.ReportDocument) {
			if due, reason := s.reportFailure(doc, inForce, roster); reason != "" {
				out.Reports = append(out.Reports, &fleetv1.ReportOutcome{Schedule: doc.GetName(), Due: due, Error: reason})
			}
		}
	}
	return out, nil
}

// settingsFailures says what is wrong with whole files and with the heartbeat. It needs the mutex.
func (n *Notifier) settingsFailures(reader fleet.Scope) (out []string) {
	if n.unreadable != "" {
		cause := ""
		if reader.Admin || isController(reader) { // it may quote the file
			cause = " (" + n.unreadable + ")"
		}
		return []string{"a controller sends no notifications, as it cannot read the receivers file" + cause + "; upgrade it, or apply the file again"}
	}
	if n.settings == nil {
		return nil
	}

	for _, code := range slices.Sorted(maps.Keys(n.unusedFiles)) {
		if reader.HasCustomer(code) {
			out = append(out, fmt.Sprintf("the receivers that managers have set for %s get nothing: %s", code, n.unusedFiles[code]))
		}
	}
	if reason := n.state(heartbeatQueue, "").GetError(); reason != "" && !reader.Confined() {
		out = append(out, "the heartbeat fails: "+reason+"; check its URL in the receivers file")
	}
	return out
}

// unrouted lists the customers of whose devices the reader may read some, while no route takes an alert
// of any. If that leaves no customer whose alerts go anywhere, it reports nobody instead.
func (s *settings) unrouted(roster *fleet.Roster, reader fleet.Scope) (codes []string, nobody bool) {
	routes := s.alertRoutes(roster)
	type place struct{ site, customer string }
	seen := map[place]bool{}
	isRouted, isShown := map[string]bool{}, map[string]bool{}
	for m := range roster.Devices() {
		at := place{m.GetSite(), m.GetCustomer()}
		isReadable := reader.Has(m.GetId()) && reader.HasCustomer(at.customer)
		if seen[at] && !isReadable {
			continue
		}

		code := identity.CustomerCode(at.customer)
		if isReadable {
			isShown[code] = true
		}
		if !seen[at] && !isRouted[code] {
			isRouted[code] = slices.ContainsFunc(routes, func(r route) bool { return r.covers(at.site, at.customer) })
		}
		seen[at] = true
	}

	codes = slices.DeleteFunc(slices.Sorted(maps.Keys(isShown)), func(code string) bool { return isRouted[code] })
	if len(routes) == 0 || len(codes) > 0 && len(codes) == len(isShown) {
		return nil, true
	}
	return codes, false
}

// alertRoutes lists the routes that lead to a receiver of alerts, without those for a rule or a severity
// that does not exist.
func (s *settings) alertRoutes(roster *fleet.Roster) (routes []route) {
	var known vocabulary
	for _, r := range s.receivers {
		if r.getsTickets {
			continue
		}
		for _, to := range r.routes {
			if known.alerts == nil && len(to.alerts)+len(to.severities) > 0 {
				known = vocabularyOf(roster, fleet.Scope{})
			}
			if len(to.fatalDoubts(known.findDoubts(to, r))) == 0 {
				routes = append(routes, to)
			}
		}
	}
	return routes
}

// reportFailure says why a schedule's latest report was not sent, with the time at which it was due, or
// why its next one cannot be. The reason is empty if nothing is wrong.
func (n *Notifier) reportFailure(doc *fleetv1.Document, inForce *settings, roster *fleet.Roster) (due int64, reason string) {
	now := time.Now()
	issue, err := report.LatestIssue(doc, now)
	if err != nil {
		return 0, report.Reason(err)
	}

	last := n.journal.get(reportOutcomes, doc.GetName()).Outcome
	if last != nil && last.Error != "" && last.Due > issue.GetScheduled() {
		return last.Due, last.Error
	}
	for _, name := range issue.GetTo() {
		if r := inForce.receiver(name); r == nil || r.kind != "mail" {
			return 0, fmt.Sprintf("there is no mail receiver named %q", name)
		}
	}
	if roster.ScopeOf(doc.GetAuthor()).Name == "" {
		return 0, report.AuthorGone(doc.GetAuthor()).Error()
	}

	// No outcome is noted while all controllers are down. Without any, the entries of the receivers
	// decide for as long as they are kept.
	age := now.Sub(issue.Due)
	isKnown := last != nil || age < retention
	isNoted := last != nil && last.Due >= issue.Due.UnixMilli()
	lacksIt := func(name string) bool { return n.journal.get(name, reportSubject+issue.ID).Sequence == 0 }
	if issue.IsOwed() && age > reportPatience && isKnown && !isNoted && slices.ContainsFunc(issue.GetTo(), lacksIt) {
		return issue.Due.UnixMilli(), "no controller has sent it"
	}
	return 0, ""
}

// NoteReport ignores a failure of an issue that another controller has sent, and an earlier issue.
func (s service) NoteReport(ctx context.Context, req *fleetv1.ReportOutcome) (*fleetv1.NoteReportResponse, error) {
	if !isController(s.scope(ctx)) {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "warren report schedules", "only controllers send reports by mail")
	}

	last := s.journal.get(reportOutcomes, req.GetSchedule()).Outcome
	if last == nil || last.Due < req.GetDue() || last.Due == req.GetDue() && last.Error != "" {
		s.noteOutcome(reportOutcomes, req.GetSchedule(), outcome{Due: req.GetDue(), Error: oneLine(req.GetError(), 500)})
		s.share(ctx)
	}
	return &fleetv1.NoteReportResponse{}, nil
}

// noteOutcome writes an outcome to the journal, unless that has it already.
func (n *Notifier) noteOutcome(receiver, subject string, o outcome) {
	n.mu.Lock()
	defer n.mu.Unlock()
	old := n.journal.get(receiver, subject)
	if old.Outcome == nil || *old.Outcome != o {
		e := n.next(old, nil, time.Now())
		e.Outcome = &o
		n.journal.merge(e)
	}
}
