package notify

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/programs/telemetry/alert/rule"
)

// route selects alerts for a receiver. An empty condition matches every alert.
type route struct {
	alerts, severities, sites, customers []string
	// escalateAfter is how long an alert must have fired without being acknowledged. It is zero
	// unless the route is an escalation.
	escalateAfter time.Duration
	// zone is the time zone of the route's days and hours. It is nil if the route is always open.
	zone *time.Location
	days []time.Weekday
	// from and until are the opening hours, in minutes since midnight. Hours that pass midnight
	// belong to the day on which they start.
	from, until int
	// byManager is true if a customer's manager wrote the route. A manager's mandate gives no
	// access to the register, so such a route selects no alerts about the register.
	byManager bool
}

const minutesPerDay = 24 * 60

// parseRoute parses a route and adds it to the receivers that it names. zone is the file's time
// zone, or nil.
func (p *parser) parseRoute(n *yaml.Node, s *settings, zone *time.Location) {
	f := p.parseMapping(n, "to", "severity", "site", "customer", "alert", "days", "hours", "timezone", "after")
	r := route{
		alerts: p.parseStrings(f["alert"]), severities: p.parseStrings(f["severity"]),
		sites: p.parseStrings(f["site"]), customers: p.parseStrings(f["customer"]),
		days: p.parseDays(f["days"]), until: minutesPerDay,
	}
	if f["after"] != nil {
		r.escalateAfter = p.parseDuration(f["after"])
	}
	if f["hours"] != nil {
		r.from, r.until = p.parseHours(f["hours"])
	}

	if f["timezone"] != nil {
		zone = p.parseZone(f["timezone"])
	}
	if f["hours"] != nil || f["days"] != nil {
		r.zone = zone
		if zone == nil {
			p.addError(n.Line, `days and hours need a time zone; add a line such as "timezone: Europe/Berlin"`)
		}
	}

	to := p.requireField(n, f, "to")
	for _, name := range p.parseStrings(to) {
		if receiver := s.receiverNamed(name); receiver != nil {
			receiver.routes = append(receiver.routes, r)
			p.reportUnmatched(f, r, receiver)
			if f["timezone"] != nil {
				receiver.zone = cmp.Or(receiver.zone, zone)
			}
		} else {
			p.addError(to.Line, `there is no receiver named %q; add it under "receivers"`, name)
		}
	}
}

// parseHours parses a range such as 08:00-18:00 into minutes since midnight.
func (p *parser) parseHours(n *yaml.Node) (from, until int) {
	parseMinutes := func(s string) int {
		if s = strings.TrimSpace(s); s == "24:00" {
			return minutesPerDay
		}
		t, err := time.Parse("15:04", s)
		if err != nil {
			p.addError(n.Line, "expected hours such as 08:00-18:00 or 22:00-06:00")
		}
		return t.Hour()*60 + t.Minute()
	}

	first, last, _ := strings.Cut(p.parseString(n), "-")
	return parseMinutes(first), parseMinutes(last)
}

func (p *parser) parseDays(n *yaml.Node) []time.Weekday {
	parseWeekday := func(s string) time.Weekday {
		for d := range time.Weekday(7) {
			if conditionAllows([]string{d.String(), d.String()[:3]}, strings.TrimSpace(s)) {
				return d
			}
		}
		p.addError(n.Line, "expected days such as mon-fri or [sat, sun]")
		return 0
	}

	var out []time.Weekday
	for _, span := range p.parseStrings(n) {
		first, last, isRange := strings.Cut(span, "-")
		if !isRange {
			last = first
		}
		end := parseWeekday(last)
		for d := parseWeekday(first); d != end; d = (d + 1) % 7 {
			out = append(out, d)
		}
		out = append(out, end)
	}
	return out
}

// conditionAllows reports whether a condition is empty or lists the value, ignoring case.
func conditionAllows(condition []string, value string) bool {
	return len(condition) == 0 || slices.ContainsFunc(condition, func(s string) bool { return strings.EqualFold(s, value) })
}

// isOpen reports whether now is within the route's days and hours.
func (r route) isOpen(now time.Time) bool {
	if r.zone == nil {
		return true
	}

	now = now.In(r.zone)
	day := now.Weekday()
	minute := now.Hour()*60 + now.Minute()
	overnight := r.until <= r.from
	switch {
	case overnight && minute < r.until:
		// These hours began on the previous day.
		day = (day + 6) % 7
	case minute < r.from, !overnight && minute >= r.until:
		return false
	}
	return len(r.days) == 0 || slices.Contains(r.days, day)
}

// coversSite reports whether the route's sites and customers include a machine at this site and
// customer.
func (r route) coversSite(site, customer string) bool {
	// A site's short name is not enough here, because several customers may use the same one.
	if len(r.customers) == 0 {
		return conditionAllows(r.sites, site)
	}
	return slices.ContainsFunc(r.customers, func(c string) bool { return identity.SameCustomer(c, customer) }) &&
		(conditionAllows(r.sites, site) || conditionAllows(r.sites, identity.ShortSite(site, customer)))
}

// matchesRule reports whether the route is for the alert's rule. A grouped alert about an outage
// counts as MachineDown if it includes a member, and as DeviceDown if it includes a device without
// an agent.
func (r route) matchesRule(a *fleetv1.Alert) bool {
	if a.GetName() != rule.MachineDown && a.GetName() != rule.DeviceDown || len(a.GetMachines()) == 0 {
		return conditionAllows(r.alerts, a.GetName())
	}

	return slices.ContainsFunc(a.GetMachines(), func(m *fleetv1.AlertMachine) bool {
		// Only the ID of a device without an agent contains a source.
		if fleet.SourceOf(m.GetNode()) != "" {
			return conditionAllows(r.alerts, rule.DeviceDown)
		}
		return conditionAllows(r.alerts, rule.MachineDown)
	})
}

// matchesNow reports whether the route selects the alert, is open, and has waited out any
// escalation delay.
func (r route) matchesNow(a *fleetv1.Alert, now time.Time) bool {
	if r.escalateAfter > 0 && (a.GetAcknowledgedBy() != "" || now.Sub(time.UnixMilli(a.GetFiredAt())) < r.escalateAfter) {
		return false
	}
	return r.isOpen(now) && r.selectsAlert(a)
}

// selectsAlert reports whether the route is for the alert or for some of its machines, regardless
// of time.
func (r route) selectsAlert(a *fleetv1.Alert) bool {
	isAboutRegister := a.GetName() == rule.Due || a.GetName() == rule.DueUnknown
	isWithheld := r.byManager && isAboutRegister
	if isWithheld || !r.matchesRule(a) || !conditionAllows(r.severities, a.GetSeverity()) {
		return false
	}

	return len(a.GetMachines()) == 0 && r.coversSite(a.GetSite(), a.GetCustomer()) ||
		slices.ContainsFunc(a.GetMachines(), func(m *fleetv1.AlertMachine) bool { return r.coversSite(m.GetSite(), m.GetCustomer()) })
}

// narrowToRoutes reduces a grouped alert to the machines that the routes cover, so that one
// customer does not learn the names of another's machines. It returns nil if no route selects the
// alert.
func narrowToRoutes(a *fleetv1.Alert, routes []route) *fleetv1.Alert {
	if routes = slices.DeleteFunc(slices.Clone(routes), func(r route) bool { return !r.selectsAlert(a) }); len(routes) == 0 {
		return nil
	}

	machines := slices.DeleteFunc(slices.Clone(a.GetMachines()), func(m *fleetv1.AlertMachine) bool {
		return !slices.ContainsFunc(routes, func(r route) bool { return r.coversSite(m.GetSite(), m.GetCustomer()) })
	})
	if len(machines) == len(a.GetMachines()) {
		return a
	}

	// Remove everything that may describe the machines that were left out.
	a = proto.CloneOf(a)
	a.Machines = machines
	a.Labels = nil
	a.Annotations = nil
	if !slices.ContainsFunc(machines, func(m *fleetv1.AlertMachine) bool { return m.GetSite() == a.GetSite() }) {
		a.Site = ""
	}
	if !slices.ContainsFunc(machines, func(m *fleetv1.AlertMachine) bool { return m.GetCustomer() == a.GetCustomer() }) {
		a.Customer = ""
	}
	// The head is the switch that the other machines are behind.
	if !slices.ContainsFunc(machines, (*fleetv1.AlertMachine).GetHead) {
		a.Device = ""
	}

	singleSuffix := " is down"
	pluralFormat := "%d machines are down"
	if a.GetCause() == "unpolled" {
		singleSuffix = " has no working poller"
		pluralFormat = "%d devices have no working poller"
	}
	a.Summary = fmt.Sprintf(pluralFormat, len(machines))
	if len(machines) == 1 {
		a.Summary = machines[0].GetDevice() + singleSuffix
	}
	return a
}
