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

// Power is what jobs need to act on devices without an agent: the devices that a technician can
// choose, and the poller that carries an action out.
type Power struct {
	*polling.Poller
	Sources *sources.Sources
}

// Targets returns the sources that the caller of ctx may read, sorted by name. Each describes its
// single device, or what the devices of its device set have in common.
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
	var targets []job.Agentless
	for _, l := range listed {
		s := l.Signed
		target := job.Agentless{Record: recordOf(s, l.GetPoller(), recordByID[s.Device()]), Allowed: signed.MayAct(now.Policy, now.Log, author, s.Source, time.Now())}
		target.HasDeviceSet = source.HasDeviceSet(s.Source)
		for _, poller := range records.Pollers(s.Source, now.Log) {
			target.Pollers = append(target.Pollers, poller.ID)
		}
		targets = append(targets, target)
	}
	return targets, nil
}

// recordOf describes the device of a source. claimed is a controller's record of it, and may be
// nil. A controller can forge a record, so only observations, such as the state, are taken from it;
// the rest comes from the signed source.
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
