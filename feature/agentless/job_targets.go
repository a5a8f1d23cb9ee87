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

// JobTargets lets jobs act on devices without an agent. Sources lists the devices that a technician
// can choose, and the Poller carries out the actions.
type JobTargets struct {
	*polling.Poller
	Sources *sources.Sources
}

// Targets returns a target for each source that the caller of ctx may read, sorted by name. A
// target describes the source's single device or, for a broker or cloud account, what all its
// sensors or virtual machines have in common.
func (p JobTargets) Targets(ctx context.Context, finder *directory.Finder, now view.Now, author trust.Technician) ([]job.Agentless, error) {
	tracked, err := finder.Agentless(ctx)
	if err != nil {
		return nil, err
	}
	readable, err := p.Sources.List(ctx, "")
	if err != nil {
		return nil, err
	}

	recordByID := make(map[string]*fleetv1.DeviceRecord, len(tracked))
	for _, d := range tracked {
		recordByID[d.Record.GetId()] = d.Record
	}

	var targets []job.Agentless
	for _, listed := range readable {
		s := listed.Signed
		target := job.Agentless{Record: recordOf(s, listed.GetPoller(), recordByID[s.Device()]), Allowed: signed.MayAct(now.Policy, now.Log, author, s.Source, time.Now())}
		target.HasDeviceSet = source.HasDeviceSet(s.Source)
		for _, poller := range records.Pollers(s.Source, now.Log) {
			target.Pollers = append(target.Pollers, poller.ID)
		}
		targets = append(targets, target)
	}
	return targets, nil
}

// recordOf returns the record of a source's device. reported is a controller's record of that
// device, and may be nil. A controller can forge a record, so only observations, such as the state,
// are taken from it. The rest comes from the signed source.
func recordOf(s signed.Source, poller string, reported *fleetv1.DeviceRecord) *fleetv1.DeviceRecord {
	return &fleetv1.DeviceRecord{
		Id: s.Device(), Name: s.GetName(), Role: fleet.RoleAgentless, Tags: s.GetTags(), Site: s.GetSite(), Customer: s.GetCustomer(), Ownership: "managed",
		State: cmp.Or(reported.GetState(), "unknown"), Online: reported.GetOnline(), Addresses: reported.GetAddresses(), Joined: reported.GetJoined(),
		Agentless: &fleetv1.AgentlessRecord{
			Source: s.GetName(), Kind: s.GetKind(), Target: s.GetTarget(), Actions: source.KindOf(s.GetKind()).GetActions(),
			Poller: poller, Reason: reported.GetAgentless().GetReason(), Class: reported.GetAgentless().GetClass(),
		},
	}
}
