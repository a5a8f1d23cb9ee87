package alert

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"time"

	"warren/fleet"
	"warren/internal/safetext"
)

// This file keeps the state of the alerts that the node decides, such as those about backups. The
// node sends a complete list for each group of such alerts; see fleet.ComputedAlert.

const (
	// rulelessPrefix begins the key in state.Active of instances that have no rule. The name of
	// their group follows it.
	rulelessPrefix = "\x00"
	// maxNodeAlertsBytes bounds the list of one group.
	maxNodeAlertsBytes = 256 << 20
)

// receiveNodeAlerts replaces the list of one group. Until the node has sent the first list, the
// group's alerts stay as they were saved.
func (e *Engine) receiveNodeAlerts(w http.ResponseWriter, r *http.Request) {
	var alerts []fleet.ComputedAlert
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxNodeAlertsBytes)).Decode(&alerts); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	group := r.PathValue("group")
	byID := make(map[string]fleet.ComputedAlert, len(alerts))
	for _, a := range alerts {
		byID[nodeAlertID(group, a)] = a
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	e.nodeAlerts[group] = byID
	e.wake.send()
}

// serveNodeAlerts tells a node that has just started which alerts of a group were saved.
func (e *Engine) serveNodeAlerts(w http.ResponseWriter, r *http.Request) {
	var saved []fleet.ComputedAlert
	e.mu.Lock()
	for _, in := range e.state.Active[rulelessPrefix+r.PathValue("group")] {
		saved = append(saved, fleet.ComputedAlert{Rule: in.Labels["alertname"], Node: in.Node, Thing: in.Thing, Unknown: true})
	}
	e.mu.Unlock()
	_ = json.NewEncoder(w).Encode(saved) // on failure, the node asks again
}

func nodeAlertID(group string, a fleet.ComputedAlert) string {
	// Stored silences, and the version at commit 069cf475, use IDs made from the name "backup".
	if group == fleet.BackupAlerts {
		group = "backup"
	}
	return alertID(a.Rule, group, a.Node, a.Thing)
}

// updateNodeAlerts raises the alerts that the node has listed for a group, and ends the group's
// other alerts. listed is keyed by alert ID.
func (s *state) updateNodeAlerts(m *meshView, rules *ruleSet, group string, listed map[string]fleet.ComputedAlert, now time.Time) {
	key := rulelessPrefix + group
	// End the alerts that the node no longer lists, or lists with a reason for their end. An alert
	// that is listed as Unknown stays, and is marked as stale.
	for id, in := range s.Active[key] {
		a, isListed := listed[id]
		in.Stale = a.Unknown
		in.endReason = a.EndReason
		if !isListed || a.EndReason != "" {
			s.endInstance(m, in, now)
		}
	}

	// Create or refresh an instance for each of the other listed alerts.
	for id, a := range listed {
		machine := m.Machine(a.Node)
		isUnmonitored := a.Node != "" && (machine == nil || machine.GetPrivate())
		if a.Unknown || a.EndReason != "" || isUnmonitored {
			continue
		}

		in := s.Active[key][id]
		isNew := in == nil
		if isNew {
			in = &instance{ID: id, Rule: key, Node: a.Node, Thing: a.Thing, DefaultRule: true, PendingFrom: now}
		}
		in.Labels = map[string]string{
			"alertname": a.Rule, "severity": a.Severity,
			"node": a.Node, "device": machine.GetName(), "site": machine.GetSite(), "customer": machine.GetCustomer(),
		}
		maps.Copy(in.Labels, a.Labels)
		maps.DeleteFunc(in.Labels, func(_, value string) bool { return value == "" })
		if rules.isSwitchedOff(m, in) {
			continue
		}

		if isNew {
			in.period = s.beginPeriod(id, now)
			if s.Active[key] == nil {
				s.Active[key] = map[string]*instance{}
			}
			s.Active[key][id] = in
		}
		in.Matched = now
		in.Value = a.Value
		in.Annotations = nodeAlertAnnotations(a)

		// An alert stays pending until its own waiting time is over, and while its machine is in a
		// maintenance window.
		mustWait := now.Sub(in.PendingFrom) < a.Wait || m.maintenanceEnd(in.machineIn(m), now).After(now)
		if !in.isFiring() && !mustWait {
			in.Fired = now
			s.changed = true
		}
	}
}

// nodeAlertAnnotations returns the annotations of an alert. Its quote, which is foreign text, is
// reduced to one short line.
func nodeAlertAnnotations(a fleet.ComputedAlert) map[string]string {
	annotations := map[string]string{"summary": a.Summary, "action": a.Action}
	quote := safetext.Line(a.Quote)
	if quote == "" {
		return annotations
	}
	return withOutput(annotations, fmt.Sprintf("%.300s", quote))
}
