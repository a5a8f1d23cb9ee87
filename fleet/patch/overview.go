package patch

import (
	"cmp"
	"context"
	"slices"
	"time"

	"connectrpc.com/connect/v2"
	"golang.org/x/sync/errgroup"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/inventory"
	"warren/fleet/posture"
	"warren/internal/rpc"
)

// Overview lists the pending updates of the machines that a search has found. If byUpdate is true,
// it also lists the machines of each update. read must return a machine's inventory, and is called
// from several goroutines.
func Overview(ctx context.Context, found *fleetv1.SearchResponse, byUpdate bool, now time.Time,
	read func(context.Context, *fleetv1.InventoryRequest) (*fleetv1.InventoryResponse, error),
) (*jobv1.PendingPatches, error) {
	hits, noAccess, err := patchableHits(found)
	if err != nil {
		return nil, err
	}

	overview := &jobv1.PendingPatches{Undecided: found.GetUndecided(), NoAccess: noAccess}
	overview.Machines = make([]*jobv1.MachinePatches, len(hits))
	pending := make([][]*fleetv1.PendingUpdate, len(hits))
	outdated := make([][]*fleetv1.OutdatedProgram, len(hits))

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(8)
	for i, hit := range hits {
		group.Go(func() error {
			inv := hit.GetSummary().GetInventory()
			// The summary lacks the list of updates and the reason why updates are unknown, and
			// names only the first held security updates. Read the whole inventory if any of those
			// is needed.
			needsLists := byUpdate && (inv.GetUpdates().GetPending() > 0 || hasOutdatedPrograms(inv))
			if u := inv.GetUpdates(); inv != nil && (u == nil || len(u.GetHeldSecurity()) > posture.MaxHeldNamed || needsLists) {
				whole, err := read(ctx, &fleetv1.InventoryRequest{Node: hit.GetRecord().GetId(), WithoutPackages: true})
				if err != nil {
					return err
				}
				inv = whole.GetInventory()
			}

			overview.Machines[i] = machinePatches(hit, inv, now)
			if byUpdate {
				u := inv.GetUpdates()
				pending[i] = u.GetPackages()
				outdated[i] = inv.GetPrograms().GetPrograms()
				overview.Machines[i].Unlisted = u.GetPending() - min(u.GetPending(), uint32(len(pending[i])))
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	overview.Updates = updatesByVersion(overview.GetMachines(), pending)
	overview.Programs = programsByVersion(overview.GetMachines(), outdated)
	return overview, nil
}

// Count returns the totals of the machines that Overview would list. It needs only the summaries in
// the search's response.
func Count(found *fleetv1.SearchResponse, now time.Time) (*jobv1.PatchCounts, error) {
	hits, noAccess, err := patchableHits(found)
	if err != nil {
		return nil, err
	}

	out := &jobv1.PatchCounts{Machines: uint32(len(hits)), NoAccess: noAccess}
	for _, hit := range hits {
		m := machinePatches(hit, hit.GetSummary().GetInventory(), now)
		switch {
		case m.GetSecurity() > 0 || len(m.GetHeldSecurity()) > 0:
			out.MissingSecurity++
		case m.GetUnknown() != "" || m.GetSecurityUnknown():
			out.Unknown++
		}
	}
	return out, nil
}

// patchableHits returns the managed machines among the search's hits, and the number of those that
// the caller may not read.
func patchableHits(found *fleetv1.SearchResponse) (hits []*fleetv1.SearchHit, noAccess uint32, err error) {
	if reason := found.GetNoInventory(); reason != "" {
		return nil, 0, rpc.Refuse(connect.CodeUnavailable, "warren controllers; warren patches apply works without them", "only controllers know which updates are waiting: %s", reason)
	}

	for _, hit := range found.GetHits() {
		// Revoked machines, personal devices ("byod", for "bring your own device") and devices
		// without an agent are neither listed nor counted.
		switch record := hit.GetRecord(); {
		case record.GetRevoked(), record.GetOwnership() == "byod", hit.GetInventoryState() == fleetv1.InventoryState_INVENTORY_STATE_NO_AGENT:
		case hit.GetInventoryState() == fleetv1.InventoryState_INVENTORY_STATE_NO_ACCESS:
			noAccess++
		default:
			hits = append(hits, hit)
		}
	}
	return hits, noAccess, nil
}

// machinePatches summarises the state of one machine's updates. inv is nil if the machine has not
// reported yet.
func machinePatches(hit *fleetv1.SearchHit, inv *fleetv1.Inventory, now time.Time) *jobv1.MachinePatches {
	m := &jobv1.MachinePatches{Record: hit.GetRecord(), Os: inv.GetOs().GetPrettyName(), LastSeen: hit.GetSummary().GetLastSeen()}
	if inv == nil {
		m.Unknown = "it has not reported yet"
		return m
	}

	m.RebootRequired = inv.RebootRequired
	m.Programs = countPrograms(inv, now)
	u := inv.GetUpdates()
	if u == nil {
		m.Unknown = "it has not reported its updates"
		for _, unread := range inv.GetUnread() {
			if unread.GetSection() == "updates" {
				m.Unknown = cmp.Or(unread.GetReason(), m.GetUnknown())
			}
		}
		return m
	}

	// A machine keeps its last reading through a few failures, so a count of zero may be out of
	// date.
	for _, unread := range hit.GetSummary().GetUnread() {
		if unread.GetSection() == "updates" && unread.GetCause() == "failed" && u.GetPending() == 0 {
			m.Unknown = unread.GetReason()
			return m
		}
	}

	m.Pending = u.GetPending()
	m.Security = u.GetSecurity()
	m.SecurityUnknown = u.GetSecurityUnknown()
	m.ListsTime = u.GetListsTime()
	m.Stale = u.GetListsTime() == 0 || posture.StaleListsReason(u, now) != ""
	m.StalestSource = u.GetStalestSource()
	m.OldKernels = u.GetOldKernels()
	m.HeldSecurity = u.GetHeldSecurity()

	// Stale package lists can show that security updates are pending, but not that none is.
	if m.SecurityUnknown || m.Stale && m.Security == 0 {
		m.SecurityUnknown, m.SecurityReason = true, cmp.Or(posture.SecurityDoubt(u, now), "the age of the package lists is unknown")
	}
	return m
}

// updatesByVersion returns an entry for each available version of a package, with the machines on
// which it is pending. Security updates come first, and then the more urgent ones. pending[i] holds
// the updates of machines[i].
func updatesByVersion(machines []*jobv1.MachinePatches, pending [][]*fleetv1.PendingUpdate) (out []*jobv1.Patch) {
	byKey := map[packageSpec]*jobv1.Patch{}
	for i, updates := range pending {
		for _, u := range updates {
			key := packageSpec{u.GetName(), u.GetAvailable()}
			p := byKey[key]
			if p == nil {
				p = &jobv1.Patch{Name: key.name, Available: key.version}
				byKey[key] = p
				out = append(out, p)
			}

			p.Security = p.GetSecurity() || u.GetSecurity()
			p.Devices = append(p.Devices, machines[i].GetRecord().GetName())
			if inventory.UrgencyRank(u.GetUrgency()) > inventory.UrgencyRank(p.GetUrgency()) {
				p.Urgency = u.GetUrgency()
			}
			if at, listed := slices.BinarySearch(p.GetInstalled(), u.GetInstalled()); !listed {
				p.Installed = slices.Insert(p.Installed, at, u.GetInstalled())
			}
		}
	}

	rank := func(p *jobv1.Patch) int {
		if p.GetSecurity() {
			return 10 + inventory.UrgencyRank(p.GetUrgency())
		}
		return inventory.UrgencyRank(p.GetUrgency())
	}
	slices.SortFunc(out, func(a, b *jobv1.Patch) int {
		return cmp.Or(rank(b)-rank(a), cmp.Compare(a.GetName(), b.GetName()), cmp.Compare(a.GetAvailable(), b.GetAvailable()))
	})
	return out
}
