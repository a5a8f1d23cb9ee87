package directory

import (
	"cmp"
	"context"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/presence"
)

// Monitored returns a function that reports whether this machine's technician reads a machine as its
// manager, or by a grant of "monitor". Neither of those connects machines.
func (dir *Devices) Monitored() func(*fleetv1.DeviceRecord) bool {
	now := dir.View.Now()
	technician, isKnown := now.Log.TechnicianOfNode(dir.Caller.Self)
	granted := now.Policy.Monitored(now.Log, technician, time.Now())
	hasAny := isKnown && !technician.Admin && (len(technician.Mandates) > 0 || !granted.None())

	return func(d *fleetv1.DeviceRecord) bool {
		if !hasAny || d.GetOwnership() == "byod" || d.GetRole() == client.RoleClient {
			return false
		}
		return technician.Manages(d.GetCustomer()) || granted.Has(identity.CustomerCode(d.GetCustomer()))
	}
}

// addControllersPresence gives the monitored machines that this one may not meet the state that a
// controller sees. Without an answer, their state is unknown.
func (f *Finder) addControllersPresence(ctx context.Context, devices []search.Device) {
	isMonitored := f.devices.Monitored()
	isUnseen := func(d search.Device) bool {
		return d.Record.GetState() == presence.StateNoAccess && isMonitored(d.Record)
	}
	if !slices.ContainsFunc(devices, isUnseen) {
		return
	}

	var seen *fleetv1.PresenceResponse
	f.callController(ctx, responseOptional, func(ctx context.Context) (err error) {
		seen, err = f.catalog.Presence(ctx, &fleetv1.PresenceRequest{})
		return err
	})
	for _, d := range devices {
		if isUnseen(d) {
			d.Record.State = cmp.Or(seen.GetStates()[d.Record.GetId()], presence.StateUnknown)
			d.Record.Online = d.Record.GetState() == presence.StateOnline
		}
	}
}
