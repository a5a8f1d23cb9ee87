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

// Offboarding returns the offboarding hooks for backups. When a customer leaves, they remove the
// customer's plans and stores. When a technician leaves, they have the caller sign that
// technician's documents again. When a machine is replaced, they pass its backups and plans on to
// the successor. They delete no backup.
func Offboarding(m *member.Member) host.Offboarding {
	s := Service{m}
	return host.Offboarding{Stage: host.BeforePolicy, Left: s.customerItems, Export: s.exportLocations, Signed: s.itemsSignedBy, Replaced: s.replacementItems}
}

// customerItems lists a customer's plans, the stores on the customer's machines, and the places
// where the customer's backups remain.
func (s Service) customerItems(ctx context.Context, customer host.Customer) ([]host.Item, error) {
	stores, err := s.Host.Documents.List(ctx, document.BackupStore)
	if err != nil {
		return nil, err
	}
	plans, err := s.Host.Documents.List(ctx, document.BackupPlan)
	if err != nil {
		return nil, err
	}

	items := s.customerDocuments(customer, stores, plans)
	if len(stores) == 0 {
		return items, nil
	}

	kept, err := s.keptBackups(ctx, customer.Code)
	if err != nil {
		return nil, err
	}
	for _, row := range kept {
		location := row.GetStoreDevice() + ":" + row.GetLocation()
		shown := &customerv1.OffboardingItem{Kind: "backup", Name: row.GetDevice(), Id: location, Detail: location, Note: "kept"}
		items = append(items, host.Item{Shown: shown})
	}
	return items, nil
}

// customerDocuments lists the plans and stores that concern a customer, each either to be removed
// or to be kept. A plan that also covers other machines is kept, and so is a store that any
// remaining plan uses.
func (s Service) customerDocuments(customer host.Customer, stores, plans []*fleetv1.DocumentVersion) (items []host.Item) {
	// onCustomerMachine says for each store's name whether the store is on a machine of the
	// customer.
	onCustomerMachine := map[string]bool{}
	for _, version := range stores {
		store := &snapshotv1.Store{}
		if proto.Unmarshal(version.GetBody(), store) == nil {
			onCustomerMachine[version.GetName()] = customer.HasDevice(store.GetNode())
		}
	}

	neededStores := map[string]bool{}
	for _, version := range plans {
		plan := &snapshotv1.Plan{}
		if proto.Unmarshal(version.GetBody(), plan) != nil {
			continue
		}
		covered := s.coverageOf(plan, customer, onCustomerMachine[plan.GetStore()])
		if covered.theirs && !covered.others {
			items = append(items, s.itemToRemove(version))
			continue
		}
		neededStores[plan.GetStore()] = true
		if covered.theirs {
			items = append(items, itemToKeep(version, "shared"))
		}
	}

	for _, version := range stores {
		switch {
		// A store on anybody else's machine does not concern this customer.
		case !onCustomerMachine[version.GetName()]:
		case neededStores[version.GetName()]:
			items = append(items, itemToKeep(version, "used"))
		default:
			items = append(items, s.itemToRemove(version))
		}
	}
	return items
}

// itemToRemove lists a document that the offboarding deletes.
func (s Service) itemToRemove(version *fleetv1.DocumentVersion) host.Item {
	shown := &customerv1.OffboardingItem{Kind: version.GetKind(), Name: version.GetName()}
	return host.Item{Shown: shown, End: s.Host.Documents.Deleting(version)}
}

// itemToKeep lists a document that the offboarding leaves, with a note that says why.
func itemToKeep(version *fleetv1.DocumentVersion, note string) host.Item {
	return host.Item{Shown: &customerv1.OffboardingItem{Kind: version.GetKind(), Name: version.GetName(), Note: note}}
}

// coverage says whose machines a plan covers: those of the leaving customer (theirs), those of
// anybody else (others), or both.
type coverage struct{ theirs, others bool }

func (c *coverage) add(isTheirs bool) {
	if isTheirs {
		c.theirs = true
	} else {
		c.others = true
	}
}

// coverageOf works out whose machines a plan covers. It considers the machines that the plan
// selects now, and the plan's scope, which may select other machines later. onTheirStore means that
// the plan's store is on one of the customer's machines. Such a store accepts no backups of others,
// so the scope is then ignored.
func (s Service) coverageOf(plan *snapshotv1.Plan, customer host.Customer, onTheirStore bool) (covered coverage) {
	scope := plan.GetScope()
	for d := range s.Host.Machine.Trust().Devices() {
		machine := job.Machine{ID: d.ID, Tags: d.Tags, Site: d.Site, Customer: d.Customer}
		isTheirs := customer.HasDevice(d.ID.String())
		if machine.In(scope) && (isTheirs || !d.Revoked) {
			covered.add(isTheirs)
		}
	}

	if onTheirStore {
		covered.theirs = true
		return covered
	}

	for _, site := range scope.GetSites() {
		covered.add(customer.SelectsOwnSite(site))
	}
	for _, label := range scope.GetCustomers() {
		covered.add(identity.CustomerCode(label) == customer.Code)
	}
	if len(scope.GetTags()) > 0 || scope.GetAll() {
		covered.others = true
	}
	return covered
}

// keptBackups returns one row for each repository of a customer. The row has only the machine and the
// repository's location.
func (s Service) keptBackups(ctx context.Context, customer string) (kept []*snapshotv1.Row, _ error) {
	all, err := s.List(ctx, &snapshotv1.ListRequest{Retired: true})
	if err != nil {
		return nil, err
	}

	seen := map[[2]string]bool{}
	for _, row := range all.GetRows() {
		key := [2]string{row.GetStore(), row.GetRepository()}
		if row.GetCustomer() != customer || row.GetLastBackup() == 0 || seen[key] {
			continue
		}
		seen[key] = true
		kept = append(kept, &snapshotv1.Row{Node: row.GetNode(), Device: row.GetDevice(), StoreDevice: row.GetStoreDevice(), Location: row.GetLocation()})
	}
	return kept, nil
}

// exportLocations writes the locations of a customer's backups into the export archive, because the
// mesh forgets them when their stores are removed.
func (s Service) exportLocations(ctx context.Context, customer host.Customer, archive host.Archive) error {
	stores, err := s.Host.Documents.List(ctx, document.BackupStore)
	if err != nil || len(stores) == 0 {
		return err
	}
	kept, err := s.keptBackups(ctx, customer.Code)
	if err != nil || len(kept) == 0 {
		return err
	}
	return host.WriteJSON(archive, "backups.json", kept)
}

// itemsSignedBy lists the backup documents that a technician has signed. Ending an item signs its
// document again without a change, so no store has to be reachable.
func (s Service) itemsSignedBy(ctx context.Context, technician string) (items []host.Item, _ error) {
	for _, kind := range []string{document.BackupProgram, document.BackupStore, document.BackupPlan} {
		all, err := s.Host.Documents.List(ctx, kind)
		if err != nil {
			return nil, err
		}
		for _, version := range all {
			if version.GetAuthor() != technician {
				continue
			}
			takeOver := func(ctx context.Context) error { return s.Host.Documents.SignAnew(ctx, version) }
			items = append(items, host.Item{Shown: describeSigned(version), End: takeOver, Signer: version.GetAuthorKey()})
		}
	}
	return items, nil
}

// describeSigned describes a backup document for the list of documents that a leaving technician
// has signed.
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

// planDetail lists a plan's paths and commands, so that an admin who signs the plan again sees what
// it runs.
func planDetail(p *snapshotv1.Plan) string {
	parts := append([]string{p.GetBefore()}, p.GetPaths()...)
	for _, d := range p.GetDumps() {
		parts = append(parts, d.GetCommand())
	}
	parts = append(parts, p.GetAfter())
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), ", ")
}
