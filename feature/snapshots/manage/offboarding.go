package manage

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/document"
	"warren/feature/snapshots/member"
	"warren/fleet/job"
	"warren/mesh/identity"
	"warren/node/host"
)

// Offboarding removes the plans and stores of a customer who leaves, and hands over those of a
// technician. It deletes no backup.
func Offboarding(m *member.Member) host.Offboarding {
	n := node{m}
	return host.Offboarding{Stage: host.BeforePolicy, Left: n.leftOf, Export: n.exportPlaces, Signed: n.signedBy}
}

// leftOf lists a customer's plans, the stores on their machines, and where their backups remain.
func (n node) leftOf(ctx context.Context, c host.Customer) ([]host.Item, error) {
	stores, err := n.Host.Documents.ListIfSupported(ctx, document.BackupStore)
	if err != nil {
		return nil, err
	}
	plans, err := n.Host.Documents.ListIfSupported(ctx, document.BackupPlan)
	if err != nil {
		return nil, err
	}
	items := n.documentsOf(c, stores, plans)
	if len(stores) == 0 {
		return items, nil
	}
	kept, err := n.keptBackups(ctx, c.Code)
	if err != nil {
		return nil, err
	}
	for _, r := range kept {
		place := r.GetStoreDevice() + ":" + r.GetLocation()
		shown := &customerv1.OffboardingItem{Kind: "backup", Name: r.GetDevice(), Id: place, Detail: place, Note: "kept"}
		items = append(items, host.Item{Shown: shown})
	}
	return items, nil
}

// documentsOf picks the plans and stores that concern a customer. A plan that also covers others
// stays, and so does its store.
func (n node) documentsOf(c host.Customer, stores, plans []*fleetv1.DocumentVersion) (items []host.Item) {
	theirStores := map[string]bool{}
	for _, v := range stores {
		store := &snapshotv1.Store{}
		if proto.Unmarshal(v.GetBody(), store) == nil {
			theirStores[v.GetName()] = c.HasDevice(store.GetNode())
		}
	}
	neededStores := map[string]bool{}
	for _, v := range plans {
		plan := &snapshotv1.Plan{}
		if proto.Unmarshal(v.GetBody(), plan) != nil {
			continue
		}
		covered := n.coverageOf(plan, c, theirStores[plan.GetStore()])
		if covered.theirs && !covered.others {
			items = append(items, n.ending(v))
			continue
		}
		neededStores[plan.GetStore()] = true
		if covered.theirs {
			items = append(items, staying(v, "shared"))
		}
	}
	for _, v := range stores {
		switch {
		case !theirStores[v.GetName()]:
		case neededStores[v.GetName()]:
			items = append(items, staying(v, "used"))
		default:
			items = append(items, n.ending(v))
		}
	}
	return items
}

func (n node) ending(v *fleetv1.DocumentVersion) host.Item {
	shown := &customerv1.OffboardingItem{Kind: v.GetKind(), Name: v.GetName()}
	return host.Item{Shown: shown, End: n.Host.Documents.Deleting(v)}
}

func staying(v *fleetv1.DocumentVersion, note string) host.Item {
	return host.Item{Shown: &customerv1.OffboardingItem{Kind: v.GetKind(), Name: v.GetName(), Note: note}}
}

// coverage says whether a plan covers machines of one customer, and machines of others.
type coverage struct{ theirs, others bool }

func (c *coverage) add(isTheirs bool) {
	if isTheirs {
		c.theirs = true
	} else {
		c.others = true
	}
}

// coverageOf looks at the machines that a plan selects now, and at its selector, which may select
// others later. A store on the customer's machine takes no backups of others, so the selector does
// not count there.
func (n node) coverageOf(plan *snapshotv1.Plan, c host.Customer, onTheirStore bool) (covered coverage) {
	scope := plan.GetScope()
	for d := range n.Host.Machine.Trust().Devices() {
		machine := job.Machine{ID: d.ID, Tags: d.Tags, Site: d.Site, Customer: d.Customer}
		isTheirs := c.HasDevice(d.ID.String())
		if machine.In(scope) && (isTheirs || !d.Revoked) {
			covered.add(isTheirs)
		}
	}
	if onTheirStore {
		covered.theirs = true
		return covered
	}
	for _, site := range scope.GetSites() {
		covered.add(c.SelectsOwnSite(site))
	}
	for _, label := range scope.GetCustomers() {
		covered.add(identity.CustomerCode(label) == c.Code)
	}
	if len(scope.GetTags()) > 0 || scope.GetAll() {
		covered.others = true
	}
	return covered
}

// keptBackups has one row for each repository of a customer, which says only where it is.
func (n node) keptBackups(ctx context.Context, customer string) (kept []*snapshotv1.Row, _ error) {
	all, err := n.list(ctx, &snapshotv1.ListRequest{Retired: true})
	if err != nil {
		return nil, err
	}
	seen := map[[2]string]bool{}
	for _, r := range all.GetRows() {
		place := [2]string{r.GetStore(), r.GetRepository()}
		if r.GetCustomer() != customer || r.GetLastBackup() == 0 || seen[place] {
			continue
		}
		seen[place] = true
		kept = append(kept, &snapshotv1.Row{Node: r.GetNode(), Device: r.GetDevice(), StoreDevice: r.GetStoreDevice(), Location: r.GetLocation()})
	}
	return kept, nil
}

// exportPlaces writes down where a customer's backups are, which the mesh forgets with their stores.
func (n node) exportPlaces(ctx context.Context, c host.Customer, archive host.Archive) error {
	stores, err := n.Host.Documents.ListIfSupported(ctx, document.BackupStore)
	if err != nil || len(stores) == 0 {
		return err
	}
	kept, err := n.keptBackups(ctx, c.Code)
	if err != nil || len(kept) == 0 {
		return err
	}
	return host.WriteJSON(archive, "backups.json", kept)
}

// signedBy lists the documents of backups that a technician has signed. Each is signed anew as it
// is, so no store has to be in reach.
func (n node) signedBy(ctx context.Context, technician string) (items []host.Item, _ error) {
	for _, kind := range []string{document.BackupProgram, document.BackupStore, document.BackupPlan} {
		all, err := n.Host.Documents.ListIfSupported(ctx, kind)
		if err != nil {
			return nil, err
		}
		for _, v := range all {
			if v.GetAuthor() != technician {
				continue
			}
			takeOver := func(ctx context.Context) error { return n.Host.Documents.SignAnew(ctx, v) }
			items = append(items, host.Item{Shown: describeSigned(v), End: takeOver})
		}
	}
	return items, nil
}

func describeSigned(v *fleetv1.DocumentVersion) *customerv1.OffboardingItem {
	id := fmt.Sprintf("%s.%s.%d", v.GetKind(), v.GetName(), v.GetRevision())
	shown := &customerv1.OffboardingItem{Kind: v.GetKind(), Name: v.GetName(), Id: id}
	switch v.GetKind() {
	case document.BackupProgram:
		shown.Name = "restic"
	case document.BackupStore:
		store := &snapshotv1.Store{}
		if proto.Unmarshal(v.GetBody(), store) == nil {
			shown.Detail = store.GetDir() + store.GetBucket()
		}
	case document.BackupPlan:
		plan := &snapshotv1.Plan{}
		if proto.Unmarshal(v.GetBody(), plan) == nil {
			shown.Detail = planDetail(plan)
		}
	}
	return shown
}

// planDetail has a plan's paths and commands, so that whoever signs it sees what it runs.
func planDetail(p *snapshotv1.Plan) string {
	parts := append([]string{p.GetBefore()}, p.GetPaths()...)
	for _, d := range p.GetDumps() {
		parts = append(parts, d.GetCommand())
	}
	parts = append(parts, p.GetAfter())
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), ", ")
}
