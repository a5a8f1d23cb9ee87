package directory

import (
	"context"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/search"
	"warren/node/presence"
)

// addControllersPresence gives the machines that this one may not meet the state that a controller sees.
// That is for a technician with a grant of "monitor", which connects no machines. Without an answer, they
// keep the state no-access.
func (f *Finder) addControllersPresence(ctx context.Context, devices []search.Device) {
	now := f.devices.View.Now()
	technician, isKnown := now.Log.TechnicianOfNode(f.devices.Caller.Self)
	if !isKnown || technician.Admin || now.Policy.Monitored(now.Log, technician, time.Now()).None() {
		return
	}

	var seen *fleetv1.PresenceResponse
	f.callController(ctx, responseOptional, func(ctx context.Context) (err error) {
		seen, err = f.catalog.Presence(ctx, &fleetv1.PresenceRequest{})
		return err
	})
	for _, d := range devices {
		if state := seen.GetStates()[d.Record.GetId()]; state != "" && d.Record.GetState() == presence.StateNoAccess {
			d.Record.State = state
			d.Record.Online = state == presence.StateOnline
		}
	}
}
