package alert

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/programs/telemetry/alert/rule"
)

// The register's alerts come from a digest that the node sends, not from a rule over series. So
// they work with any rule file, and no query or history can show a register row to somebody who may
// not read it.

const (
	// registerKey is the key of the register's instances in state.Active. It cannot clash with a
	// rule's key, which begins with the rule's name.
	registerKey = rulelessPrefix + "register"
	// rowRole is the role of the Machine that stands for a register row when silences are looked up.
	rowRole = "row"
	// reasonGrouped is the reason with which a row's alert ends when a grouped alert counts the row
	// instead.
	reasonGrouped = "grouped"
)

// ApplyRegister replaces the digest of the register. The caller must not change d afterwards. Until
// the first call, the register's alerts stay as they were saved.
func (e *Engine) ApplyRegister(d *fleetv1.RegisterDigest) {
	e.mu.Lock()
	defer e.mu.Unlock()
	next := *e.mesh
	next.register = d
	e.mesh = &next
	e.wake.send()
}

// updateRegisterAlerts raises an alert for each deadline in the digest. It ends the alert of a
// deadline that has gone only if the leader has confirmed the digest's rows.
func (s *state) updateRegisterAlerts(m *meshView, rules *ruleSet, now time.Time) {
	// There is nothing to do without a digest, or if neither the digest nor the rules have changed.
	if m.register == nil || s.lastDigest == m.register && s.lastDigestRules == rules {
		return
	}

	s.lastDigest = m.register
	s.lastDigestRules = rules
	if s.Active[registerKey] == nil {
		s.Active[registerKey] = map[string]*instance{}
	}

	active := s.Active[registerKey]
	listed := map[string]bool{}
	// A deadline with a count stands for all further ones of its customer and kind. firstGrouped
	// maps that customer and kind to the date and row of the first deadline that is counted.
	firstGrouped := map[[2]string]string{}
	for _, d := range m.register.GetDeadlines() {
		in := deadlineInstance(d)
		if d.GetCount() > 0 {
			firstGrouped[[2]string{d.GetCustomer(), d.GetKind()}] = d.GetDate() + d.GetRow()
		}
		if rules.isSwitchedOff(m, in) {
			continue
		}

		if old := active[in.ID]; old != nil {
			in.period = old.period
			in.Published = old.Published
			s.changed = s.changed || old.Stale || !maps.Equal(old.Annotations, in.Annotations)
		} else {
			in.period = s.beginPeriod(in.ID, now)
			in.Fired = now
		}
		in.Matched = now
		active[in.ID] = in
		listed[in.ID] = true
	}

	// Deal with the alerts that the digest no longer lists. Such a deadline has either gone, or is
	// now counted by a grouped alert.
	for id, in := range active {
		first, hasGroup := firstGrouped[[2]string{in.Labels["customer"], in.Labels["kind"]}]
		switch {
		case listed[id]:
		case rules.isSwitchedOff(m, in):
			s.switchOff(m, in, now)
		case !m.register.GetConfirmed():
			in.Stale = true
		default:
			in.grouped = hasGroup && in.Labels["date"]+in.Labels["row"] >= first
			s.endInstance(m, in, now)
		}
	}
}

// deadlineInstance returns the instance for a deadline. The row's name appears only in the
// annotations. The ID includes the date, so that the next term is a new alert, which no earlier
// acknowledgement covers.
func deadlineInstance(d *fleetv1.Deadline) *instance {
	in := &instance{Rule: registerKey, DefaultRule: true, Value: float64(d.GetDays()), Labels: map[string]string{
		"alertname": rule.Due, "severity": "warning", "customer": d.GetCustomer(), "kind": d.GetKind(), "table": d.GetTable(),
		"row": d.GetRow(), "date": d.GetDate(),
	}}
	if d.GetKind() == fleet.UnknownDate {
		in.Labels["alertname"], in.Labels["severity"] = rule.DueUnknown, "info"
	}

	summary, action := deadlineTexts(d)
	if d.GetCount() > 0 {
		in.Value = float64(d.GetCount())
		in.Labels["row"] = ""
		in.Labels["date"] = ""
	}

	in.ID = alertID(in.Labels["alertname"], "register", d.GetCustomer(), d.GetKind(), in.Labels["row"], in.Labels["date"])
	in.Annotations = map[string]string{"summary": summary, "action": action, "row_name": d.GetName(), "missing": strings.Join(d.GetMissing(), ", ")}
	for _, pairs := range []map[string]string{in.Labels, in.Annotations} {
		maps.DeleteFunc(pairs, func(_, value string) bool { return value == "" })
	}
	return in
}

func deadlineTexts(d *fleetv1.Deadline) (summary, action string) {
	// The three texts are the summary's format, the plural of the kind, and the action.
	texts, known := map[string][3]string{
		"notice":   {"Notice for %s must be given by %s", "notice deadlines", "Give notice and enter the day as cancelled, or acknowledge this to let it renew."},
		"renewal":  {"The term of %s ends on %s, and it renews", "renewals", "Ask the vendor if you do not want that."},
		"end":      {"The contract %s ends on %s", "ends of contracts", "Extend or replace it, or acknowledge this to let it end."},
		"licence":  {"The licence %s ends on %s", "ends of licences", "Renew it, or acknowledge this to let it end."},
		"warranty": {"The warranty of %s ends on %s", "ends of warranties", "Extend it, plan a replacement, or acknowledge this."},
		"loan":     {"The loan of %s is due back on %s", "loans", "Take it back, or set a later date."},
		"decision": {"The decision %s is due on %s", "decisions", "Carry it out, or set a later date."},
	}[d.GetKind()]

	switch {
	case d.GetCount() > 0 && known:
		return fmt.Sprintf("Further %s are due: %d, the first on %s", texts[1], d.GetCount(), d.GetDate()), "List them with: warren due"
	case d.GetCount() > 0:
		return fmt.Sprintf("Further deadlines are unknown: %d", d.GetCount()), "List them with: warren due"
	case !known:
		return fmt.Sprintf("The deadline of %s is unknown: it needs %s", d.GetName(), strings.Join(d.GetMissing(), " and ")),
			fmt.Sprintf("Fill that in: warren register set %s %s FIELD=VALUE", d.GetTable(), d.GetRow())
	case d.GetDays() < 0:
		texts[0] = strings.NewReplacer(" ends on", " ended on", " is due", " was due").Replace(texts[0])
	}
	return fmt.Sprintf(texts[0], d.GetName(), d.GetDate()), texts[2]
}

// addImpact adds to a new alert the operations that depend on its device or machines. If a critical
// component is affected, it raises the severity by one level. The alert's ID depends on neither, so
// the alert stays the same when a component becomes critical.
func (m *meshView) addImpact(a *fleetv1.Alert) {
	impacts := m.register.GetImpacts()
	a.CriticalComponent = impacts[a.GetNode()].GetCritical()
	a.Operations = impacts[a.GetNode()].GetOperations()
	for i, machine := range a.GetMachines() {
		if impact := impacts[machine.GetNode()]; impact != nil {
			a.Machines[i] = proto.CloneOf(machine) // the original belongs to the outage
			a.Machines[i].Operations, a.CriticalComponent = impact.GetOperations(), a.GetCriticalComponent() || impact.GetCritical()
		}
	}
	if !a.GetCriticalComponent() {
		return
	}

	a.Severity = cmp.Or(map[string]string{"info": "warning", "warning": "critical"}[a.GetSeverity()], a.GetSeverity())
	a.Labels = maps.Clone(a.GetLabels())
	if a.GetLabels()["severity"] != "" {
		a.Labels["severity"] = a.GetSeverity()
	}
}

// withReadableOperations returns a with only those affected operations that the reader may see. It
// does not change a.
func withReadableOperations(a *fleetv1.Alert, reader fleet.Scope) *fleetv1.Alert {
	if len(a.GetOperations()) == 0 && !slices.ContainsFunc(a.GetMachines(), func(m *fleetv1.AlertMachine) bool { return len(m.GetOperations()) > 0 }) {
		return a
	}

	operations := fleet.AffectedOperations(a, reader.HasRegister)
	a = proto.CloneOf(a)
	a.Operations = operations
	for _, m := range a.GetMachines() {
		m.Operations = nil
	}
	return a
}
