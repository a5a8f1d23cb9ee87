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

// route selects alerts for a receiver. An empty condition holds for all.
type route struct {
	alerts, severities, sites, customers []string
	// after makes it an escalation: how long an alert must have fired unacknowledged.
	after time.Duration
	// zone is nil where the route is always open.
	zone *time.Location
	days []time.Weekday
	// from and until are minutes of the day. Hours that pass midnight belong to the
	// day on which they start.
	from, until int
	// delegated tells that a manager wrote it. A mandate gives no access to the register, so the
	// route selects no alert about that.
	delegated bool
}

const minutesPerDay = 24 * 60

// route reads a route and adds it to the receivers that it names.
func (p *parser) route(n *yaml.Node, s *settings, zone *time.Location) {
	f := p.fields(n, "to", "severity", "site", "customer", "alert", "days", "hours", "timezone", "after")
	r := route{
		alerts: p.texts(f["alert"]), severities: p.texts(f["severity"]),
		sites: p.texts(f["site"]), customers: p.texts(f["customer"]),
		days: p.days(f["days"]), until: minutesPerDay,
	}
	if f["after"] != nil {
		r.after = p.duration(f["after"])
	}
	if f["hours"] != nil {
		r.from, r.until = p.hours(f["hours"])
	}
	if f["timezone"] != nil {
		zone = p.zone(f["timezone"])
	}
	if f["hours"] != nil || f["days"] != nil {
		r.zone = zone
		if zone == nil {
			p.fail(n.Line, `days and hours need a time zone; add a line such as "timezone: Europe/Berlin"`)
		}
	}
	to := p.require(n, f, "to")
	for _, name := range p.texts(to) {
		if receiver := s.receiver(name); receiver != nil {
			receiver.routes = append(receiver.routes, r)
			p.reportDoubts(f, r, receiver)
			if f["timezone"] != nil {
				receiver.zone = cmp.Or(receiver.zone, zone)
			}
		} else {
			p.fail(to.Line, `there is no receiver named %q; add it under "receivers"`, name)
		}
	}
}

func (p *parser) hours(n *yaml.Node) (from, until int) {
	minutes := func(s string) int {
		if s = strings.TrimSpace(s); s == "24:00" {
			return minutesPerDay
		}
		t, err := time.Parse("15:04", s)
		if err != nil {
			p.fail(n.Line, "expected hours such as 08:00-18:00 or 22:00-06:00")
		}
		return t.Hour()*60 + t.Minute()
	}
	first, last, _ := strings.Cut(p.text(n), "-")
	return minutes(first), minutes(last)
}

func (p *parser) days(n *yaml.Node) []time.Weekday {
	weekday := func(s string) time.Weekday {
		for d := range time.Weekday(7) {
			if allows([]string{d.String(), d.String()[:3]}, strings.TrimSpace(s)) {
				return d
			}
		}
		p.fail(n.Line, "expected days such as mon-fri or [sat, sun]")
		return 0
	}
	var out []time.Weekday
	for _, span := range p.texts(n) {
		first, last, isRange := strings.Cut(span, "-")
		if !isRange {
			last = first
		}
		end := weekday(last)
		for d := weekday(first); d != end; d = (d + 1) % 7 {
			out = append(out, d)
		}
		out = append(out, end)
	}
	return out
}

func allows(condition []string, value string) bool {
	return len(condition) == 0 || slices.ContainsFunc(condition, func(s string) bool { return strings.EqualFold(s, value) })
}

func (r route) open(now time.Time) bool {
	if r.zone == nil {
		return true
	}
	now = now.In(r.zone)
	day := now.Weekday()
	minute := now.Hour()*60 + now.Minute()
	overnight := r.until <= r.from
	switch {
	case overnight && minute < r.until:
		day = (day + 6) % 7
	case minute < r.from, !overnight && minute >= r.until:
		return false
	}
	return len(r.days) == 0 || slices.Contains(r.days, day)
}

func (r route) covers(site, customer string) bool {
	if len(r.customers) == 0 { // several customers may have a site of one short name
		return allows(r.sites, site)
	}
	return slices.ContainsFunc(r.customers, func(c string) bool { return identity.SameCustomer(c, customer) }) &&
		(allows(r.sites, site) || allows(r.sites, identity.ShortSite(site, customer)))
}

// names reports whether the route is for an alert's rule. An alert that groups members and devices
// without an agent stands for the rules of both.
func (r route) names(a *fleetv1.Alert) bool {
	if a.GetName() != rule.MachineDown && a.GetName() != rule.DeviceDown || len(a.GetMachines()) == 0 {
		return allows(r.alerts, a.GetName())
	}
	return slices.ContainsFunc(a.GetMachines(), func(m *fleetv1.AlertMachine) bool {
		if fleet.SourceOf(m.GetNode()) != "" {
			return allows(r.alerts, rule.DeviceDown)
		}
		return allows(r.alerts, rule.MachineDown)
	})
}

func (r route) matches(a *fleetv1.Alert, now time.Time) bool {
	if r.after > 0 && (a.GetAcknowledgedBy() != "" || now.Sub(time.UnixMilli(a.GetFiredAt())) < r.after) {
		return false
	}
	return r.open(now) && r.selects(a)
}

// selects reports whether the route is for an alert or a part of it, at whatever time.
func (r route) selects(a *fleetv1.Alert) bool {
	ofRegister := a.GetName() == rule.Due || a.GetName() == rule.DueUnknown
	isWithheld := r.delegated && ofRegister
	if isWithheld || !r.names(a) || !allows(r.severities, a.GetSeverity()) {
		return false
	}
	return len(a.GetMachines()) == 0 && r.covers(a.GetSite(), a.GetCustomer()) ||
		slices.ContainsFunc(a.GetMachines(), func(m *fleetv1.AlertMachine) bool { return r.covers(m.GetSite(), m.GetCustomer()) })
}

// narrow cuts a grouped alert down to the machines that the routes cover, so that
// one customer is not told the names of another's. It is nil where no route selects the alert.
func narrow(a *fleetv1.Alert, routes []route) *fleetv1.Alert {
	if routes = slices.DeleteFunc(slices.Clone(routes), func(r route) bool { return !r.selects(a) }); len(routes) == 0 {
		return nil
	}
	machines := slices.DeleteFunc(slices.Clone(a.GetMachines()), func(m *fleetv1.AlertMachine) bool {
		return !slices.ContainsFunc(routes, func(r route) bool { return r.covers(m.GetSite(), m.GetCustomer()) })
	})
	if len(machines) == len(a.GetMachines()) {
		return a
	}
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
	if !slices.ContainsFunc(machines, (*fleetv1.AlertMachine).GetHead) {
		a.Device = ""
	}
	one := " is down"
	many := "%d machines are down"
	if a.GetCause() == "unpolled" {
		one = " has no working poller"
		many = "%d devices have no working poller"
	}
	a.Summary = fmt.Sprintf(many, len(machines))
	if len(machines) == 1 {
		a.Summary = machines[0].GetDevice() + one
	}
	return a
}
