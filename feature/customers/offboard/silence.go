package offboard

import (
	"cmp"
	"context"
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/mesh/identity"
)

// silenceItem says what a silence or a window mutes, by whom and until when.
func (a *admin) silenceItem(ctx context.Context, v *fleetv1.DocumentVersion, s *fleetv1.Silence) *item {
	it := &item{
		Kind: "silence", Name: cmp.Or(s.GetReason(), v.GetName()), Id: v.GetName(),
		Author: v.GetAuthor(), Until: s.GetEnd(), Every: s.GetEvery(), DurationMs: s.GetDurationMs(),
	}
	if s.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE {
		it.Kind = "window"
	}
	it.Targets = a.deviceNames(ctx, s.GetMachines())
	for prefix, words := range map[string][]string{"tag:": s.GetTags(), "site:": s.GetSites(), "customer:": s.GetCustomers()} {
		for _, word := range words {
			it.Targets = append(it.Targets, prefix+word)
		}
	}
	slices.Sort(it.GetTargets())
	return it
}

// deviceNames names members and devices without an agent. Where no name is known, the ID stays.
func (a *admin) deviceNames(ctx context.Context, ids []string) (names []string) {
	var polled []string
	for _, id := range ids {
		if node, err := identity.ParseNodeID(id); err == nil {
			d, _ := a.log().Device(node)
			names = append(names, cmp.Or(d.Name, id))
		} else {
			polled = append(polled, id)
		}
	}
	if len(polled) == 0 {
		return names
	}
	found, _ := a.needs.Search.Search(ctx, &fleetv1.SearchRequest{Selector: polled, RecordsOnly: true})
	byID := map[string]string{}
	for _, hit := range found.GetHits() {
		byID[hit.GetRecord().GetId()] = hit.GetRecord().GetName()
	}
	for _, id := range polled {
		names = append(names, cmp.Or(byID[id], id))
	}
	return names
}
