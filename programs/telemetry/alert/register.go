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

// The register's alerts come from a digest, not from a rule over series. So they hold beside any
// rule file, and no query or history can show a row to somebody who may not read it.

const (
	// registerKey stands where other instances have their rule's key, which begins with its name.
	registerKey = ruleless + "register"
	// rowRole is the role of the Machine that stands for a register row when silences are looked up.
	rowRole = "row"
	// grouped is the reason with which the alert of a row ends when another counts it.
	grouped = "grouped"
)

// ApplyRegister takes a new digest, which must not change afterwards. Until the first, the
// register's alerts stay as they were saved.
func (e *Engine) ApplyRegister(d *fleetv1.RegisterDigest) {
	e.mu.Lock()
	defer e.mu.Unlock()
	next := *e.mesh
	next.register = d
	e.mesh = &next
	e.wake.send()
}

// watchRegister raises an alert for each deadline. It ends one only by confirmed rows.
func (s *state) watchRegister(m *mesh, set *ruleSet, now time.Time) {
	if m.register == nil || s.digest == m.register && s.digestRules == set {
		return
	}
	s.digest = m.register
	s.digestRules = set
	if s.Active[registerKey] == nil {
		s.Active[registerKey] = map[string]*instance{}
	}
	active := s.Active[registerKey]
	listed := map[string]bool{}
	countedFrom := map[[2]string]string{} // by customer and kind
	for _, d := range m.register.GetDeadlines() {
		in := deadlineInstance(d)
		if d.GetCount() > 0 {
			countedFrom[[2]string{d.GetCustomer(), d.GetKind()}] = d.GetDate() + d.GetRow()
		}
		if set.switchedOff(m, in) {
			continue
		}
		if old := active[in.ID]; old != nil {
			in.period = old.period
			in.Published = old.Published
			s.changed = s.changed || old.Stale || !maps.Equal(old.Annotations, in.Annotations)
		} else {
			in.period = s.begin(in.ID, now)
			in.Fired = now
		}
		in.Matched = now
		active[in.ID] = in
		listed[in.ID] = true
	}
	for id, in := range active {
		from, counted := countedFrom[[2]string{in.Labels["customer"], in.Labels["kind"]}]
		switch {
		case listed[id]:
		case set.switchedOff(m, in):
			s.switchOff(m, in, now)
		case !m.register.GetConfirmed():
			in.Stale = true
		default:
			in.grouped = counted && in.Labels["date"]+in.Labels["row"] >= from
			s.end(m, in, now)
		}
	}
}

// deadlineInstance has the row's name only in its annotations. Its id has the date, so that the
// next term is a new alert, which no earlier acknowledgement covers.
func deadlineInstance(d *fleetv1.Deadline) *instance {
	in := &instance{Rule: registerKey, DefaultRule: true, Value: float64(d.GetDays()), Labels: map[string]string{
		"alertname": rule.Due, "severity": "warning", "customer": d.GetCustomer(), "kind": d.GetKind(), "table": d.GetTable(),
		"row": d.GetRow(), "date": d.GetDate(),
	}}
	if d.GetKind() == fleet.UnknownDate {
		in.Labels["alertname"], in.Labels["severity"] = rule.DueUnknown, "info"
	}
	summary, action := deadlineWords(d)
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

func deadlineWords(d *fleetv1.Deadline) (summary, action string) {
	words, known := map[string][3]string{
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
		return fmt.Sprintf("Further %s are due: %d, the first on %s", words[1], d.GetCount(), d.GetDate()), "List them with: warren due"
	case d.GetCount() > 0:
		return fmt.Sprintf("Further deadlines are unknown: %d", d.GetCount()), "List them with: warren due"
	case !known:
		return fmt.Sprintf("The deadline of %s is unknown: it needs %s", d.GetName(), strings.Join(d.GetMissing(), " and ")),
			fmt.Sprintf("Fill that in: warren register set %s %s FIELD=VALUE", d.GetTable(), d.GetRow())
	case d.GetDays() < 0:
		words[0] = strings.NewReplacer(" ends on", " ended on", " is due", " was due").Replace(words[0])
	}
	return fmt.Sprintf(words[0], d.GetName(), d.GetDate()), words[2]
}

// weigh adds to a new alert what stops with its device or machines. The alert's id does not
// depend on it, so it stays the same alert when a component becomes critical.
func (m *mesh) weigh(a *fleetv1.Alert) {
	impacts := m.register.GetImpacts()
	a.CriticalComponent = impacts[a.GetNode()].GetCritical()
	a.Operations = impacts[a.GetNode()].GetOperations()
	for i, machine := range a.GetMachines() {
		if impact := impacts[machine.GetNode()]; impact != nil {
			a.Machines[i] = proto.CloneOf(machine) // the outage keeps its own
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

// withReadableOperations is an alert with those of its operations that a reader may know of.
func withReadableOperations(a *fleetv1.Alert, reader fleet.Scope) *fleetv1.Alert {
	if len(a.GetOperations()) == 0 && !slices.ContainsFunc(a.GetMachines(), func(m *fleetv1.AlertMachine) bool { return len(m.GetOperations()) > 0 }) {
		return a
	}
	operations := fleet.Operations(a, reader.HasRegister)
	a = proto.CloneOf(a)
	a.Operations = operations
	for _, m := range a.GetMachines() {
		m.Operations = nil
	}
	return a
}
