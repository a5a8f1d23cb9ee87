package feature

import (
	"cmp"
	"context"
	"slices"

	"warren/feature/agentless"
	"warren/feature/crisis"
	"warren/feature/customers"
	"warren/feature/customers/offboard"
	"warren/feature/desk"
	"warren/feature/jobs"
	"warren/feature/keys"
	"warren/feature/monitoring"
	"warren/feature/register"
	"warren/feature/sessions"
	"warren/feature/sites"
	"warren/feature/snapshots"
	"warren/node/host"
)

// All is every feature, for one node. A new plan reaches them in this order: packets are
// routed before sessions are ended or begun. Every command calls All at its start, so a
// feature asks the system for nothing until one of its functions is called.
func All() host.Features {
	gateways := new(sites.Sites)
	people := new(sessions.Sessions)
	work := new(jobs.Jobs)
	polled, backups := new(agentless.Agentless), new(snapshots.Snapshots)
	work.Agentless = agentless.Power{Poller: &polled.Poller, Sources: &polled.Sources}
	monitor, storage := monitoring.Feature(work, backups)
	gateways.Renamed = func(ctx context.Context, label, name string) error {
		return cmp.Or(polled.Sources.FollowRename(ctx, label, name), storage.FollowRename(ctx, label, name))
	}
	return slices.Concat(host.Features{
		gateways.Feature(people),
		people.Feature(gateways),
		work.Feature(),
		crisis.Feature(work),
		monitor,
		customers.Feature(),
		keys.Feature(),
		desk.Feature(storage),
		offboard.Feature(),
		backups.Feature(),
	}, polled.Features(storage), register.Features(storage))
}
