package summary

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect/v2"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/report"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/programs/telemetry/history"
)

const (
	defaultTargetPercent = 99.5
	// fillTimeout is how long a summary waits to copy missing history from the other controllers.
	fillTimeout = 2 * time.Second
	// allMonths, given as the month, requests the whole history, which is keptMonths full months
	// and the current one.
	allMonths, keptMonths = "all", 13
	// providerDocument is the kind of the document that holds the provider's branding.
	providerDocument = "provider"
)

// Service implements SummaryService.
type Service struct {
	History *history.History
	// Register returns the newest digest of the register, or nil if there is none yet.
	Register func() *fleetv1.RegisterDigest
	// Desk returns the help desk of the controller with the given ID.
	Desk func(controller string) Desk
}

// Render makes the requested summary from the data that the caller may read.
func (s Service) Render(ctx context.Context, req *fleetv1.RenderSummaryRequest) (*fleetv1.RenderedReport, error) {
	roster := s.History.Roster()
	scope := roster.Scope(rpc.RequestHeader(ctx))
	sel := newSelection(roster, scope, req)
	m, err := newMonth(roster, sel.soleCustomer(), req, time.Now())
	if err != nil {
		return nil, err
	}

	// First copy from the other controllers any history that this one lacks.
	fillCtx, cancel := context.WithTimeout(ctx, fillTimeout)
	defer cancel()
	s.History.Fill(fillCtx, m.from)
	if err := m.readHistory(ctx, s.History, sel); err != nil {
		return nil, rpc.Refuse(connect.CodeUnavailable, "warren status on that controller", "a controller cannot read its history: %w", err)
	}
	if err := sel.checkFound(); err != nil {
		return nil, err
	}

	// Due dates are shown only if the summary was requested for one customer, and not for single
	// machines.
	if _, isRequested := sel.customerFound[m.customerCode]; isRequested && m.customerCode != "" {
		m.due = newDueList(s.Register(), scope, m.customerCode)
	}
	m.readTickets(ctx, s.Desk(roster.GetSelf()), scope.Name, req)

	v := m.computeVerdict()
	out := &fleetv1.RenderedReport{
		Filename: joinNonEmpty("-", report.Summary, m.customerCode, cmp.Or(req.GetRequest().GetMonth(), m.from.Format(report.MonthLayout))),
		Machines: uint32(len(m.machines)), Title: m.reportTitle(), Language: m.Code(), Summary: v.headline + " " + strings.Join(v.reasons, " "),
	}
	if req.GetRequest().GetFormat() == "csv" {
		out.Filename = out.GetFilename() + ".csv"
		out.ContentType = "text/csv; charset=utf-8"
		out.Content = m.renderCSV()
	} else {
		out.Filename = out.GetFilename() + ".html"
		out.ContentType = "text/html; charset=utf-8"
		out.Content = m.renderHTML(v)
	}
	return out, nil
}

// newMonth returns a month with its period, language and names, but no figures yet. customerCode is
// empty unless the summary is about a single customer.
func newMonth(roster *fleet.Roster, customerCode string, request *fleetv1.RenderSummaryRequest, now time.Time) (*month, error) {
	options := request.GetRequest()
	profile := &customerv1.Profile{}
	brand := &fleetv1.Branding{}
	roster.ReadDocument(fleet.CustomerDocument, customerCode, profile)
	roster.ReadDocument(providerDocument, "", brand)

	language, err := report.ParseLanguage(cmp.Or(options.GetLanguage(), profile.GetLanguage()))
	if err != nil {
		return nil, err
	}
	zoneName := cmp.Or(options.GetTimezone(), profile.GetTimezone(), request.GetLocalTimezone(), "Local")
	zone, err := time.LoadLocation(zoneName)
	if err != nil {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "--timezone Europe/Berlin", "unknown time zone %q", zoneName)
	}

	m := &month{
		Language: language, now: now.In(zone), customerCode: customerCode, customerName: cmp.Or(profile.GetName(), customerCode), target: cmp.Or(profile.GetAvailabilityTarget(), defaultTargetPercent),
		providerName: cmp.Or(brand.GetName(), roster.GetMesh()),
	}
	// If the selector is not simply a customer, the name also says which machines were selected.
	if report.CustomerOf(options.GetSelector()) == "" {
		m.customerName = joinNonEmpty(" · ", m.customerName, language.DescribeSelector(options.GetSelector()))
	}
	if m.logoType, err = detectLogoType(brand.GetLogo()); err == nil {
		m.logo = brand.GetLogo()
	}

	switch {
	case options.GetMonth() != allMonths:
		m.from, m.to, err = report.MonthPeriod(options.GetMonth(), options.GetUntil(), m.now)
		return m, err
	case options.GetFormat() != "csv" || options.GetUntil() != "":
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "--format csv without --until, or one month", "only the list of incidents can cover all months")
	}
	m.from = time.Date(m.now.Year(), m.now.Month()-keptMonths, 1, 0, 0, 0, 0, zone)
	m.to = m.now
	return m, nil
}

// selection decides which rows of the history go into a summary, and records what it found.
type selection struct {
	roster *fleet.Roster
	scope  fleet.Scope
	// customerFound maps the code of each requested customer to whether any trace of that customer
	// has been found.
	customerFound map[string]bool
	// nodes has the machines that were requested individually.
	nodes      map[history.Key]bool
	selectsAll bool
	// withheldNodes has the IDs of the selected machines that the caller may not read, although the
	// caller may see their customer.
	withheldNodes map[string]bool
	// anyReadable is true if the caller may read at least one selected machine.
	anyReadable bool
}

func newSelection(roster *fleet.Roster, scope fleet.Scope, req *fleetv1.RenderSummaryRequest) *selection {
	s := &selection{
		roster: roster, scope: scope, customerFound: map[string]bool{}, nodes: map[history.Key]bool{}, withheldNodes: map[string]bool{},
		selectsAll: len(req.GetCustomers())+len(req.GetNodes()) == 0,
	}

	// A requested customer counts as found if it has a profile, a device or, later, a row in the
	// history.
	for _, code := range req.GetCustomers() {
		s.customerFound[code] = scope.HasCustomer(code) && roster.ReadDocument(fleet.CustomerDocument, code, &customerv1.Profile{})
	}
	for m := range roster.Devices() {
		code := identity.CustomerCode(m.GetCustomer())
		if _, isRequested := s.customerFound[code]; isRequested && scope.HasCustomer(code) {
			s.customerFound[code] = true
			s.anyReadable = s.anyReadable || scope.Has(m.GetId())
		}
	}

	for _, node := range req.GetNodes() {
		if m := roster.Machine(node); m != nil && scope.Has(node) {
			s.nodes[history.Key{Node: node, Customer: identity.CustomerCode(m.GetCustomer())}] = true
		}
	}
	return s
}

// soleCustomer returns the code of the customer to whom the whole selection belongs, or "" if there
// is no such customer that the caller may see.
func (s *selection) soleCustomer() string {
	codes := maps.Clone(s.customerFound)
	for k := range s.nodes {
		codes[k.Customer] = true
	}
	if all := slices.Collect(maps.Keys(codes)); len(all) == 1 && s.scope.HasCustomer(all[0]) {
		return all[0]
	}
	return ""
}

// admitRow reports whether a row of the history goes into the summary. It also records which
// customers were found and which machines were withheld.
func (s *selection) admitRow(k history.Key) bool {
	_, isRequested := s.customerFound[k.Customer]
	isUnselected := !isRequested && !s.selectsAll && !s.nodes[k]
	if isUnselected || !s.scope.HasCustomer(k.Customer) {
		return false
	}

	if isRequested {
		s.customerFound[k.Customer] = true
	}
	// An admin may also read the rows of machines that are no longer in the roster.
	if !s.scope.Admin && !s.scope.Has(k.Node) {
		s.withheldNodes[k.Node] = true
		return false
	}

	s.anyReadable = true
	return true
}

// checkFound returns an error if a requested customer was not found, or if the caller may read none
// of the selected machines. It must be called after the history has been read.
func (s *selection) checkFound() error {
	for _, code := range slices.Sorted(maps.Keys(s.customerFound)) {
		if !s.customerFound[code] {
			return rpc.Refuse(connect.CodeNotFound, "warren customers", "%scustomer:%s", report.NoMatchPrefix, code)
		}
	}
	if !s.anyReadable && len(s.withheldNodes) > 0 {
		return rpc.Refuse(connect.CodePermissionDenied, "ask an admin for a grant, or for the report if they were revoked or moved",
			"you have no access to any of the selected machines")
	}
	return nil
}

// renderCSV returns the incidents as CSV, with one line for each incident of each machine.
func (m *month) renderCSV() []byte {
	formatTime := func(t int64, known bool) string {
		if !known {
			return ""
		}
		return time.Unix(t, 0).UTC().Format(time.DateTime)
	}
	formatSeconds := func(from, to int64, known bool) string {
		if !known {
			return ""
		}
		return fmt.Sprint(to - from)
	}

	records := [][]string{{
		"device", "site", "customer", "rule", "thing", "severity", "fired_utc", "acknowledged_utc", "acknowledged_by", "ended_utc",
		"seconds_to_acknowledge", "seconds_to_resolve", "outcome",
	}}
	for _, d := range m.machines {
		for _, in := range d.Incidents {
			isAcknowledged := in.Acknowledged != 0
			records = append(records, []string{
				d.Name, d.Site, d.Customer, in.Rule, in.Thing, in.Severity, formatTime(in.Fired, true), formatTime(in.Acknowledged, isAcknowledged), in.AcknowledgedBy,
				formatTime(in.Until, in.Ended), formatSeconds(in.Fired, in.Acknowledged, isAcknowledged), formatSeconds(in.Fired, in.Until, in.Ended && !in.Removed),
				cmp.Or(textIf(!in.Ended, "open"), textIf(in.Accepted, fleet.RiskAccepted), textIf(in.Removed, "withdrawn"), "resolved"),
			})
		}
	}

	// Column 6 is fired_utc. Columns 10 and 11, the durations, are numeric.
	slices.SortStableFunc(records[1:], func(a, b []string) int { return cmp.Compare(a[6], b[6]) })
	return report.CSV(records, 10, 11)
}
