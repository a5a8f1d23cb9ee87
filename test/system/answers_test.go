//go:build linux

package system

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"warren/test/harness"
)

// succeeds repeats a verb until it works. After a restart, controllers need a moment to elect a leader.
func (o *daemon) succeeds(args ...string) {
	o.mesh.t.Helper()
	o.untilNoComplaint(args, func(harness.Result) string { return "" })
}

// untilNoComplaint repeats a verb until it works and complaint returns "" for its result. If
// that never happens, the test's log has the last reason.
func (o *daemon) untilNoComplaint(args []string, complaint func(harness.Result) string) {
	t := o.mesh.t
	t.Helper()
	var reason string
	defer func() {
		if reason != "" {
			t.Log(reason)
		}
	}()
	until(t, timeout, fmt.Sprintf("%s: warren %s", o.name, strings.Join(args, " ")), func() bool {
		r := o.run(args...)
		if r.Code != 0 {
			reason = r.String()
		} else {
			reason = complaint(r)
		}
		return reason == ""
	})
}

// untilAnswer is untilNoComplaint for the JSON that a verb prints, with its changing values masked.
func (o *daemon) untilAnswer(verb string, complaint func(answer any, compact string) string) {
	o.mesh.t.Helper()
	o.untilNoComplaint(append([]string{"--json"}, strings.Fields(verb)...), func(r harness.Result) string {
		var answer any
		if err := json.Unmarshal([]byte(r.Stdout), &answer); err != nil {
			return err.Error()
		}
		answer = masked(answer)
		compact, err := json.Marshal(answer)
		if err != nil {
			return err.Error()
		}
		return complaint(answer, string(compact))
	})
}

// answers waits until each verb's answer has all of its texts, and returns the answers by verb.
func (o *daemon) answers(textsByVerb map[string][]string) map[string]any {
	o.mesh.t.Helper()
	all := map[string]any{}
	for verb, texts := range textsByVerb {
		o.untilAnswer(verb, func(answer any, compact string) string {
			for _, text := range texts {
				if !strings.Contains(compact, text) {
					return fmt.Sprintf("the answer lacks %s: %s", text, compact)
				}
			}
			all[verb] = answer
			return ""
		})
	}
	return all
}

// stillAnswers waits until each verb's answer has every key and value of its earlier answer.
func (o *daemon) stillAnswers(earlier map[string]any) {
	o.mesh.t.Helper()
	for _, verb := range slices.Sorted(maps.Keys(earlier)) {
		o.untilAnswer(verb, func(answer any, compact string) string {
			if lack := lacks(answer, masked(earlier[verb])); lack != "" {
				return fmt.Sprintf("the answer has lost %s\nbefore: %v\nnow: %s", lack, earlier[verb], compact)
			}
			return ""
		})
	}
}

// masked replaces, in a JSON value, what changes by itself: who is up, when it was last heard,
// and what the host reports. The keys stay. A null becomes a text, so that lacks can tell it
// from a key that is missing.
func masked(value any) any {
	switch value := value.(type) {
	case nil:
		return "(null)"
	case []any:
		for i, element := range value {
			value[i] = masked(element)
		}
	case map[string]any:
		for key, member := range value {
			if changesByItself(value, key) {
				value[key] = "(changes)"
			} else {
				value[key] = masked(member)
			}
		}
	}
	return value
}

func changesByItself(object map[string]any, key string) bool {
	switch key {
	case "reason": // of a state, and not one that somebody has given
		_, hasState := object["state"]
		return hasState
	case "state": // but not that of a ticket, an invite, a job or a loan
		return object["requester"] == nil && object["inviter"] == nil && object["job"] == nil && object["person"] == nil
	case "support_ends", "action": // they come from the build
		return true
	case "summary":
		return object["labels"] != nil // an alert's comes from the build too
	case "states", "online", "unknown", "alerts", "warnings", "poller":
		return true
	case "polled", "last_seen", "measured", "reported", "facts":
		return true
	case "last_attempt", "last_success": // a receiver is tried again
		return true
	case "session", "since": // a kept forward connects again
		return object["lifetime"] != nil
	case "joined": // each controller goes by its own clock
		return true
	case "time": // likewise for a sensor's event, but not for what is signed
		return object["summary"] != nil
	case "values": // a sensor's latest values, but not the samples of a series
		return object["metric"] == nil
	}
	return false
}

// lacks names a part of old, a JSON value, that now does not have. Keys may be added.
func lacks(now, old any) string {
	switch old := old.(type) {
	case map[string]any:
		now, _ := now.(map[string]any)
		for key, value := range old {
			if lack := lacks(now[key], value); lack != "" {
				return "." + key + lack
			}
		}
	case []any:
		now, _ := now.([]any)
		for i, value := range old {
			if !slices.ContainsFunc(now, func(one any) bool { return lacks(one, value) == "" }) {
				return fmt.Sprintf("[%d]", i)
			}
		}
	default:
		if now != old {
			return fmt.Sprintf(" = %v", old)
		}
	}
	return ""
}
