package main

import (
	fleetv1 "warren/api/warren/fleet/v1"
)

// agentlessJSON has the keys that only a device without an agent has.
type agentlessJSON struct {
	Class  string `json:"class"`
	Source string `json:"source"`
	Kind   string `json:"kind"`
	Target string `json:"target"`
	Poller string `json:"poller"`
	Reason string `json:"reason"`
}

func agentlessOf(r *fleetv1.AgentlessRecord) *agentlessJSON {
	if r == nil {
		return nil
	}
	return &agentlessJSON{r.GetClass(), r.GetSource(), r.GetKind(), r.GetTarget(), r.GetPoller(), r.GetReason()}
}
