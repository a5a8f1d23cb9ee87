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
	defaultTarget = 99.5
	// fillWait is how long a summary waits for what the other controllers know.
	fillWait = 2 * time.Second
	// allMonths stands for the whole history, which is keptMonths and the one in progress.
	allMonths, keptMonths = "all", 13
	providerDocument      = "provider"
)

// Service answers SummaryService.
type Service struct {
	History *history.History
	// Register gives the newest digest of the register, or nil before the first.
	Register func() *fleetv1.RegisterDigest
	// Desk gives the help desk of the controller that has an ID.
	Desk func(controller string) Desk
}

// Render makes a summary of what the caller may read.
func (s Service) Render(ctx context.Context, req *fleetv1.RenderSummaryRequest) (*fleetv1.RenderedReport, error) {
	roster := s.History.Roster()
	scope := roster.Scope(rpc.RequestHeader(ctx))
	sel := newSelection(roster, scope, req)
	m, err := newMonth(roster, sel.only(), req, time.Now())
	if err != nil {
		return nil, err
	}
	filling, cancel := context.WithTimeout(ctx, fillWait)
	defer cancel()
	s.History.Fill(filling, m.from)
	if err := m.read(ctx, s.History, sel); err != nil {
		return nil, rpc.Refuse(connect.CodeUnavailable, "warren status on that controller", "a controller cannot read its history: %w", err)
	}
	if err := sel.check(); err != nil {
		return nil, err
	}
	if _, asked := sel.customers[m.code]; asked && m.code != "" {
		m.due = dueOf(s.Register(), scope, m.code)
	}
	m.readTickets(ctx, s.Desk(roster.GetSelf()), scope.Name, req)

	v := m.verdict()
	out := &fleetv1.RenderedReport{
		Filename: joined("-", report.Summary, m.code, cmp.Or(req.GetRequest().GetMonth(), m.from.Format(report.MonthLayout))),
		Machines: uint32(len(m.machines)), Title: m.title(), Language: m.Code(), Summary: v.headline + " " + strings.Join(v.reasons, " "),
	}
	if req.GetRequest().GetFormat() == "csv" {
		out.Filename = out.GetFilename() + ".csv"
		out.ContentType = "text/csv; charset=utf-8"
		out.Content = m.csv()
	} else {
		out.Filename = out.GetFilename() + ".html"
		out.ContentType = "text/html; charset=utf-8"
		out.Content = m.html(v)
	}
	return out, nil
}

// newMonth settles the period, the language and the names. code identifies the one customer, if
// any.
func newMonth(roster *fleet.Roster, code string, ask *fleetv1.RenderSummaryRequest, now time.Time) (*month, error) {
	req := ask.GetRequest()
	profile := &customerv1.Profile{}
	brand := &fleetv1.Branding{}
	roster.ReadDocument(fleet.CustomerDocument, code, profile)
	roster.ReadDocument(providerDocument, "", brand)
	language, err := report.ParseLanguage(cmp.Or(req.GetLanguage(), profile.GetLanguage()))
	if err != nil {
		return nil, err
	}
	name := cmp.Or(req.GetTimezone(), profile.GetTimezone(), ask.GetLocalTimezone(), "Local")
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "--timezone Europe/Berlin", "unknown time zone %q", name)
	}
	m := &month{
		Language: language, now: now.In(zone), code: code, customer: cmp.Or(profile.GetName(), code), target: cmp.Or(profile.GetAvailabilityTarget(), defaultTarget),
		provider: cmp.Or(brand.GetName(), roster.GetMesh()),
	}
	if report.CustomerOf(req.GetSelector()) == "" {
		m.customer = joined(" · ", m.customer, language.Selection(req.GetSelector()))
	}
	if m.logoType, err = logoType(brand.GetLogo()); err == nil {
		m.logo = brand.GetLogo()
	}
	switch {
	case req.GetMonth() != allMonths:
		m.from, m.to, err = report.Month(req.GetMonth(), req.GetUntil(), m.now)
		return m, err
	case req.GetFormat() != "csv" || req.GetUntil() != "":
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "--format csv without --until, or one month", "only the list of incidents can cover all months")
	}
	m.from = time.Date(m.now.Year(), m.now.Month()-keptMonths, 1, 0, 0, 0, 0, zone)
	m.to = m.now
	return m, nil
}

// selection decides which rows of the history a summary has.
type selection struct {
	roster *fleet.Roster
	scope  fleet.Scope
	// customers tells for each that was asked for whether there is any trace of it.
	customers map[string]bool
	nodes     map[history.Key]bool
	all       bool
	// withheld are selected, and of a customer that the caller may see, but not theirs to read.
	withheld map[string]bool
	readable bool
}

func newSelection(roster *fleet.Roster, scope fleet.Scope, req *fleetv1.RenderSummaryRequest) *selection {
	s := &selection{
		roster: roster, scope: scope, customers: map[string]bool{}, nodes: map[history.Key]bool{}, withheld: map[string]bool{},
		all: len(req.GetCustomers())+len(req.GetNodes()) == 0,
	}
	for _, code := range req.GetCustomers() {
		s.customers[code] = scope.HasCustomer(code) && roster.ReadDocument(fleet.CustomerDocument, code, &customerv1.Profile{})
	}
	for m := range roster.Devices() {
		code := identity.CustomerCode(m.GetCustomer())
		if _, asked := s.customers[code]; asked && scope.HasCustomer(code) {
			s.customers[code] = true
			s.readable = s.readable || scope.Has(m.GetId())
		}
	}
	for _, node := range req.GetNodes() {
		if m := roster.Machine(node); m != nil && scope.Has(node) {
			s.nodes[history.Key{Node: node, Customer: identity.CustomerCode(m.GetCustomer())}] = true
		}
	}
	return s
}

// only is the code of the customer that everything selected belongs to, or empty.
func (s *selection) only() string {
	codes := maps.Clone(s.customers)
	for k := range s.nodes {
		codes[k.Customer] = true
	}
	if all := slices.Collect(maps.Keys(codes)); len(all) == 1 && s.scope.HasCustomer(all[0]) {
		return all[0]
	}
	return ""
}

// wants notes what it finds and what it withholds.
func (s *selection) wants(k history.Key) bool {
	_, asked := s.customers[k.Customer]
	isUnselected := !asked && !s.all && !s.nodes[k]
	if isUnselected || !s.scope.HasCustomer(k.Customer) {
		return false
	}
	if asked {
		s.customers[k.Customer] = true
	}
	if !s.scope.Admin && !s.scope.Has(k.Node) {
		s.withheld[k.Node] = true
		return false
	}
	s.readable = true
	return true
}

// check refuses, once the history has been read, a selection that the caller can have nothing of.
func (s *selection) check() error {
	for _, code := range slices.Sorted(maps.Keys(s.customers)) {
		if !s.customers[code] {
			return rpc.Refuse(connect.CodeNotFound, "warren customers", "%scustomer:%s", report.NoMatch, code)
		}
	}
	if !s.readable && len(s.withheld) > 0 {
		return rpc.Refuse(connect.CodePermissionDenied, "ask an admin for a grant, or for the report if they were revoked or moved",
			"you have no access to any of the selected machines")
	}
	return nil
}

// csv has a line for each incident and machine.
func (m *month) csv() []byte {
	stamp := func(t int64, known bool) string {
		if !known {
			return ""
		}
		return time.Unix(t, 0).UTC().Format(time.DateTime)
	}
	since := func(from, to int64, known bool) string {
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
			seen := in.Acknowledged != 0
			records = append(records, []string{
				d.Name, d.Site, d.Customer, in.Rule, in.Thing, in.Severity, stamp(in.Fired, true), stamp(in.Acknowledged, seen), in.AcknowledgedBy,
				stamp(in.Until, in.Ended), since(in.Fired, in.Acknowledged, seen), since(in.Fired, in.Until, in.Ended && !in.Removed),
				cmp.Or(when(!in.Ended, "open"), when(in.Accepted, fleet.RiskAccepted), when(in.Removed, "withdrawn"), "resolved"),
			})
		}
	}
	slices.SortStableFunc(records[1:], func(a, b []string) int { return cmp.Compare(a[6], b[6]) })
	return report.CSV(records, 10, 11)
}
