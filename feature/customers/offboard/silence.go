package offboard

import (
	"cmp"
	"context"
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/mesh/identity"
)

// silenceItem describes a silence or a maintenance window: what it mutes, who has signed it, and when it ends.
func (a *admin) silenceItem(ctx context.Context, v *fleetv1.DocumentVersion, silence *fleetv1.Silence) *item {
	it := &item{
		Kind: "silence", Name: cmp.Or(silence.GetReason(), v.GetName()), Id: v.GetName(),
		Author: v.GetAuthor(), Until: silence.GetEnd(), Every: silence.GetEvery(), DurationMs: silence.GetDurationMs(),
	}
	if silence.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE {
		it.Kind = "window"
	}

	it.Targets = a.namesOfDevices(ctx, silence.GetMachines())
	for prefix, words := range map[string][]string{"tag:": silence.GetTags(), "site:": silence.GetSites(), "customer:": silence.GetCustomers()} {
		for _, word := range words {
			it.Targets = append(it.Targets, prefix+word)
		}
	}
	slices.Sort(it.GetTargets())
	return it
}

// namesOfDevices returns the names for the IDs of members and of devices without an agent. For a
// device whose name is not known, it returns the ID.
func (a *admin) namesOfDevices(ctx context.Context, ids []string) (names []string) {
	var agentless []string
	for _, id := range ids {
		if node, err := identity.ParseNodeID(id); err == nil {
			d, _ := a.trustLog().Device(node)
			names = append(names, cmp.Or(d.Name, id))
		} else {
			agentless = append(agentless, id)
		}
	}
	if len(agentless) == 0 {
		return names
	}

	found, _ := a.needs.Search.Search(ctx, &fleetv1.SearchRequest{Selector: agentless, RecordsOnly: true}) // after an error, the IDs stay
	nameByID := map[string]string{}
	for _, hit := range found.GetHits() {
		nameByID[hit.GetRecord().GetId()] = hit.GetRecord().GetName()
	}
	for _, id := range agentless {
		names = append(names, cmp.Or(nameByID[id], id))
	}
	return names
}
