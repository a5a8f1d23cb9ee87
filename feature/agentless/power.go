package agentless

import (
	"cmp"
	"context"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/trust"
	"warren/feature/agentless/polling"
	"warren/feature/agentless/signed"
	"warren/feature/agentless/sources"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/source"
	"warren/node/directory"
	"warren/node/records"
	"warren/node/view"
)

// Power is what jobs need: the devices that a technician can choose, and the poller that acts.
type Power struct {
	*polling.Poller
	Sources *sources.Sources
}

// Targets gives the sources that the caller of ctx may read, by name: each as its device, or
// as what its many devices have in common.
func (p Power) Targets(ctx context.Context, f *directory.Finder, now view.Now, author trust.Technician) ([]job.Agentless, error) {
	tracked, err := f.Agentless(ctx)
	if err != nil {
		return nil, err
	}
	listed, err := p.Sources.List(ctx, "")
	if err != nil {
		return nil, err
	}
	recordByID := make(map[string]*fleetv1.DeviceRecord, len(tracked))
	for _, d := range tracked {
		recordByID[d.Record.GetId()] = d.Record
	}
	var out []job.Agentless
	for _, l := range listed {
		s := l.Signed
		one := job.Agentless{Record: recordOf(s, l.GetPoller(), recordByID[s.Device()]), Allowed: signed.MayAct(now.Policy, now.Log, author, s.Source, time.Now())}
		one.HasDeviceSet = source.HasDeviceSet(s.Source)
		for _, poller := range records.Pollers(s.Source, now.Log) {
			one.Pollers = append(one.Pollers, poller.ID)
		}
		out = append(out, one)
	}
	return out, nil
}

// recordOf describes the device of a source. A controller can forge a record, so of claimed,
// which may be nil, only what pollers and controllers observe counts.
func recordOf(s signed.Source, poller string, claimed *fleetv1.DeviceRecord) *fleetv1.DeviceRecord {
	return &fleetv1.DeviceRecord{
		Id: s.Device(), Name: s.GetName(), Role: fleet.RoleAgentless, Tags: s.GetTags(), Site: s.GetSite(), Customer: s.GetCustomer(), Ownership: "managed",
		State: cmp.Or(claimed.GetState(), "unknown"), Online: claimed.GetOnline(), Addresses: claimed.GetAddresses(), Joined: claimed.GetJoined(),
		Agentless: &fleetv1.AgentlessRecord{
			Source: s.GetName(), Kind: s.GetKind(), Target: s.GetTarget(), Actions: source.KindOf(s.GetKind()).GetActions(),
			Poller: poller, Reason: claimed.GetAgentless().GetReason(), Class: claimed.GetAgentless().GetClass(),
		},
	}
}
