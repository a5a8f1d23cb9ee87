package agentless

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/trust"
	"warren/feature/agentless/polling"
	"warren/feature/agentless/signed"
	"warren/feature/agentless/sources"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/source"
	"warren/node/directory"
	"warren/node/view"
)

// Power is what jobs need: the devices that a technician can choose, and the poller that acts.
type Power struct {
	*polling.Poller
	Sources *sources.Sources
}

// Targets gives the devices that the caller of ctx may read, by name. A controller can forge
// a record, so all that selects a device or decides about it is taken from its source.
func (p Power) Targets(ctx context.Context, f *directory.Finder, now view.Now, author trust.Technician) ([]job.Agentless, error) {
	tracked, err := f.Agentless(ctx)
	if err != nil {
		return nil, err
	}
	listed, err := p.Sources.List(ctx, "")
	if err != nil {
		return nil, err
	}
	records := make(map[string]*fleetv1.DeviceRecord, len(tracked))
	for _, d := range tracked {
		records[d.Record.GetId()] = d.Record
	}
	var out []job.Agentless
	for _, l := range listed {
		s := l.Signed
		r := cmp.Or(proto.CloneOf(records[s.Device()]), &fleetv1.DeviceRecord{State: "unknown", Agentless: &fleetv1.AgentlessRecord{}})
		r.Id, r.Name, r.Role, r.Revoked, r.Tags, r.Site, r.Customer = s.Device(), s.GetName(), fleet.RoleAgentless, false, s.GetTags(), s.GetSite(), s.GetCustomer()
		a := r.GetAgentless()
		a.Source, a.Kind, a.Target, a.Poller, a.Actions = s.GetName(), s.GetKind(), s.GetTarget(), l.GetPoller(), source.KindOf(s.GetKind()).GetActions()
		one := job.Agentless{Record: r, Allowed: signed.MayAct(now.Policy, author, s.Source, time.Now())}
		for _, poller := range signed.Pollers(s.Source, now.Log) {
			one.Pollers = append(one.Pollers, poller.ID)
		}
		out = append(out, one)
	}
	return out, nil
}
