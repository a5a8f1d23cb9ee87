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

// This file keeps the state of the alerts that the node judges; see fleet.JudgedAlert.

const (
	// ruleless begins the key of the instances that have no rule. A group's name follows it.
	ruleless = "\x00"
	// maxJudged bounds the list of one group, in bytes.
	maxJudged = 256 << 20
)

// takeJudged replaces a group's list. Until the first, its alerts stay as they were saved.
func (e *Engine) takeJudged(w http.ResponseWriter, r *http.Request) {
	var all []fleet.JudgedAlert
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxJudged)).Decode(&all); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	group := r.PathValue("group")
	byID := make(map[string]fleet.JudgedAlert, len(all))
	for _, a := range all {
		byID[judgedID(group, a)] = a
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	e.judged[group] = byID
	e.wake.send()
}

// serveJudged tells a node that has just started which alerts of a group were saved.
func (e *Engine) serveJudged(w http.ResponseWriter, r *http.Request) {
	var held []fleet.JudgedAlert
	e.mu.Lock()
	for _, in := range e.state.Active[ruleless+r.PathValue("group")] {
		held = append(held, fleet.JudgedAlert{Rule: in.Labels["alertname"], Node: in.Node, Thing: in.Thing, Unknown: true})
	}
	e.mu.Unlock()
	_ = json.NewEncoder(w).Encode(held) // the node asks again
}

func judgedID(group string, a fleet.JudgedAlert) string {
	if group == fleet.BackupAlerts { // stored silences and 069cf475 know these alerts by such IDs
		group = "backup"
	}
	return alertID(a.Rule, group, a.Node, a.Thing)
}

// watchJudged raises the alerts of a group that are listed, and ends the others.
func (s *state) watchJudged(m *mesh, set *ruleSet, group string, listed map[string]fleet.JudgedAlert, now time.Time) {
	key := ruleless + group
	for id, in := range s.Active[key] {
		a, isListed := listed[id]
		in.Stale = a.Unknown
		in.endReason = a.EndReason
		if !isListed || a.EndReason != "" {
			s.end(m, in, now)
		}
	}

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
		if set.switchedOff(m, in) {
			continue
		}

		if isNew {
			in.period = s.begin(id, now)
			if s.Active[key] == nil {
				s.Active[key] = map[string]*instance{}
			}
			s.Active[key][id] = in
		}
		in.Matched = now
		in.Value = a.Value
		in.Annotations = judgedAnnotations(a)

		waits := now.Sub(in.PendingFrom) < a.Wait || m.maintenanceEnd(in.machine(m), now).After(now)
		if !in.firing() && !waits {
			in.Fired = now
			s.changed = true
		}
	}
}

// judgedAnnotations makes one short line of the alert's quote.
func judgedAnnotations(a fleet.JudgedAlert) map[string]string {
	annotations := map[string]string{"summary": a.Summary, "action": a.Action}
	quote := safetext.Line(a.Quote)
	if quote == "" {
		return annotations
	}
	return quoting(annotations, fmt.Sprintf("%.300s", quote))
}
