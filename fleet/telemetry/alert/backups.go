package alert

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"
	"unicode"

	"warren/fleet/report"
)

// The node judges backups, since it has the plans and the stores' reports. So their alerts hold
// beside any rule file, and need no reading of a machine that is switched off.

const (
	// backupsKey stands where other instances have their rule's key.
	backupsKey = "\x00backups"
	// unverifiedFor gives a store the time to verify a first backup that has come late.
	unverifiedFor   = time.Hour
	maxBackupAlerts = 256 << 20 // bytes
)

// takeBackups replaces the node's list. Until the first, the alerts stay as they were saved.
func (e *Engine) takeBackups(w http.ResponseWriter, r *http.Request) {
	var all []report.BackupAlert
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBackupAlerts)).Decode(&all); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	byID := make(map[string]report.BackupAlert, len(all))
	for _, a := range all {
		byID[backupID(a.Rule, a.Node, a.Plan)] = a
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.backups = byID
	e.wake.send()
}

func backupID(rule, node, plan string) string { return alertID(rule, "backup", node, plan) }

// watchBackups raises the alerts that are listed, and ends the others.
func (s *state) watchBackups(m *mesh, set *ruleSet, listed map[string]report.BackupAlert, now time.Time) {
	if listed == nil {
		return
	}
	for id, in := range s.Active[backupsKey] {
		a, known := listed[id]
		if in.Stale = a.Unknown || listed[backupID("", in.Node, in.Thing)].Unknown; !known && !in.Stale {
			s.end(m, in, now)
		}
	}
	for id, a := range listed {
		machine := m.Machine(a.Node)
		isUnmonitored := a.Unknown || machine == nil || machine.GetPrivate()
		if isUnmonitored || set.adjusted[a.Rule].holding(machine).GetOff() {
			continue
		}
		if s.Active[backupsKey] == nil {
			s.Active[backupsKey] = map[string]*instance{}
		}
		in := s.Active[backupsKey][id]
		if in == nil {
			in = &instance{period: s.begin(id, now), ID: id, Rule: backupsKey, Node: a.Node, Thing: a.Plan, DefaultRule: true, PendingFrom: now}
			s.Active[backupsKey][id] = in
		}
		in.Matched, in.Annotations = now, backupWords(a, machine.GetName())
		in.Labels = map[string]string{
			"alertname": a.Rule, "severity": "warning", "plan": a.Plan,
			"node": a.Node, "device": machine.GetName(), "site": machine.GetSite(), "customer": machine.GetCustomer(),
		}
		maps.DeleteFunc(in.Labels, func(_, value string) bool { return value == "" })
		waits := a.Rule == report.BackupUnverified && now.Sub(in.PendingFrom) < unverifiedFor
		if !in.firing() && !waits && !m.maintenanceEnd(machine, now).After(now) {
			in.Fired = now
			s.changed = true
		}
	}
}

func backupWords(a report.BackupAlert, device string) map[string]string {
	var what, action string
	switch a.Rule {
	case report.BackupFailed:
		what = "has failed"
		action = "Remove the cause, and then run: warren snapshots take %s"
	case report.BackupOverdue:
		what = "is overdue"
		action = "Check that the machine and its store are switched on, and then run: warren snapshots take %s"
	case report.BackupNever:
		what = "has never been made"
		action = "Check that the machine is switched on and up to date, and then run: warren snapshots take %s"
	case report.BackupPartial:
		what, action = "is incomplete", "Make what is missing readable or take it out of the plan, and then run: warren snapshots take %s"
	case report.BackupShrunk:
		what = "is suddenly less than half its size"
		action = "Find out whether data was lost: warren snapshots files %s --times"
	default:
		what = "has not been verified for too long"
		action = "Check its store, and then run: warren snapshots verify %s"
	}
	words := map[string]string{"summary": fmt.Sprintf("The backup %s of %s %s", a.Plan, device, what), "action": fmt.Sprintf(action, device)}
	if line := strings.FieldsFunc(a.Reason, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }); len(line) > 0 {
		return quoting(words, fmt.Sprintf("%.300s", strings.Join(line, " ")))
	}
	return words
}
