package manage

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/documents"
	"warren/node/fault"
)

// Settings implements SnapshotService. It lists the stores and plans for an admin.
func (s Service) Settings(ctx context.Context, _ *snapshotv1.SettingsRequest) (*snapshotv1.SettingsResponse, error) {
	if _, err := s.Host.Caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}
	s.SyncNow(ctx)

	settings := &snapshotv1.SettingsResponse{Devices: map[string]string{}}
	for _, store := range s.Documents().Stores {
		shown := proto.CloneOf(store.Store)
		shown.Revision = new(store.Version.UniqueRevision())
		settings.Stores = append(settings.Stores, shown)
		settings.Devices[store.GetNode()] = s.Host.Devices.NameOf(store.Member)
	}
	for _, plan := range s.Documents().Plans {
		shown := s.withSelector(plan.Plan)
		shown.Revision = new(plan.Version.UniqueRevision())
		settings.Plans = append(settings.Plans, shown)
	}
	return settings, nil
}

// prepareToSign checks that the caller may sign backup documents, and fetches the controllers' newest ones.
func (s Service) prepareToSign(ctx context.Context) error {
	if _, err := s.Host.Documents.NewWriter(ctx, document.Draft{Kind: document.BackupProgram}); err != nil {
		return err
	}
	s.SyncNow(ctx)
	return nil
}

// signDocument signs and publishes a document, and then syncs, so that this machine has the
// document at once. ifRevision, if not nil, is the revision that must still be current. customers
// are the customers that the document concerns.
func (s Service) signDocument(ctx context.Context, kind, name string, ifRevision *uint64, body proto.Message, customers ...string) error {
	raw, err := proto.Marshal(body)
	if err == nil {
		_, err = s.Host.Documents.Write(ctx, document.Draft{Kind: kind, Name: name, Customer: documents.OnlyCustomer(customers...), Body: raw}, ifRevision)
	}
	s.SyncNow(ctx)
	return err
}

// checkName refuses the name of a store or plan if it is invalid, or taken and not to be replaced.
func checkName(noun, name string, taken, replace bool) error {
	switch {
	case !identity.ValidName(name):
		return fault.New(fault.Invalid, "a %s cannot be named %.70q", noun, name).Try("up to %d of a-z, 0-9 and '-'", identity.MaxName).Says(fault.BadName, name)
	case taken && !replace:
		return fault.New(fault.Conflict, "there is a %s %q already", noun, name).Try("warren snapshots %ss set %s", noun, name).Says(fault.NameInUse, name)
	}
	return nil
}

// replacedRevision returns the revision that a new version of a store or plan replaces: the
// revision of old, or 0 if old is nil. It fails if the user has edited a different version than
// old. baseRevision is the request's Revision field, which identifies the version that the user has
// edited.
func replacedRevision(kind, name string, old *document.Version, replace bool, baseRevision *uint64) (*uint64, error) {
	var current *fleetv1.DocumentVersion
	if old != nil {
		current = &fleetv1.DocumentVersion{Revision: old.Revision, UniqueRevision: old.UniqueRevision(), Author: old.Author}
	}
	if !replace { // An addition may be a copy of another document, and carry that document's revision.
		baseRevision = nil
	}
	return new(current.GetRevision()), documents.CheckRevision(kind, name, current, baseRevision)
}

// SaveStore implements SnapshotService. It asks the store's machine to set up the folder or bucket,
// and signs the store's document only if that succeeds.
func (s Service) SaveStore(ctx context.Context, req *snapshotv1.SaveStoreRequest) (*snapshotv1.Store, error) {
	err := s.prepareToSign(ctx)
	if err != nil {
		return nil, err
	}

	draft := &snapshotv1.Store{}
	proto.Merge(draft, req.GetStore())
	old, taken := s.Documents().Store(draft.GetName())
	if err := checkName("store", draft.GetName(), taken, req.GetReplace() || req.GetRepeatable()); err != nil {
		return nil, err
	}
	revision, err := replacedRevision(document.BackupStore, draft.GetName(), old.Version, req.GetReplace(), draft.Revision)
	if err != nil {
		return nil, err
	}
	draft.Revision = nil
	draft.Inheritances = nil // they are taken from the old document below

	storeMachine, err := s.Host.Devices.Live(draft.GetNode())
	if err != nil {
		return nil, err
	}
	draft.Node = storeMachine.ID.String()
	if !signed.IsManaged(storeMachine) {
		return nil, fault.New(fault.Denied, "%s is not a managed machine, so it cannot be a store", storeMachine.Name).Try("a managed Linux machine").
			Says(fault.NotManaged, storeMachine.Name)
	}
	if err := s.checkLocation(draft, old.Store, storeMachine); err != nil {
		return nil, err
	}

	// A repeatable addition may not move the store, and signs nothing if nothing has changed.
	if taken && req.GetRepeatable() {
		if err := checkKeepsLocation(old, draft); err != nil {
			return nil, err
		}
		if draft.GetQuota() == old.GetQuota() && draft.GetRegion() == old.GetRegion() && bytes.Equal(draft.GetCredentials(), old.GetCredentials()) {
			return old.Store, nil
		}
	}
	if taken && old.Member != storeMachine.ID {
		if err := s.checkMove(ctx, old, storeMachine); err != nil {
			return nil, err
		}
	}

	// Have the store's machine prepare the location.
	_, key, err := s.Host.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	permit, err := s.signPermit(key, &snapshotv1.Row{StoreNode: draft.GetNode()}, &snapshotv1.Permit{Work: snapshotv1.Work_WORK_PREPARE, Draft: draft, Overwrite: req.GetBeginAnew()})
	if err != nil {
		return nil, err
	}
	storeClient, err := s.storeClient(ctx, draft.GetNode())
	if err == nil {
		_, err = storeClient.Prepare(ctx, permit)
	}
	if err != nil {
		return nil, err
	}

	draft.Inheritances = old.GetInheritances()
	return draft, s.signDocument(ctx, document.BackupStore, draft.GetName(), revision, draft, storeMachine.Customer)
}

// checkMove refuses to move a store to a machine that is not allowed to hold the store's backups,
// because it belongs to another customer.
func (s Service) checkMove(ctx context.Context, store signed.Store, to trust.Device) error {
	list, err := s.allRows(ctx)
	for _, row := range list.GetRows() {
		mayHaveBackups := row.GetStore() == store.GetName() && (row.GetLastBackup() != 0 || row.GetUnreported())
		if mayHaveBackups && !signed.MayHold(to, row.GetCustomer()) {
			return fault.New(fault.Denied, "%s belongs to customer %s, and store %q has backups of %s, which is not theirs", to.Name, to.Customer, store.GetName(), row.GetDevice()).
				Try("a machine of the same customer, or of none").Says(fault.StoreOfOther, store.GetName(), row.GetDevice())
		}
	}
	return err
}

// checkLocation checks and normalises a new store's folder or bucket, and seals a bucket's credentials
// to the store's machine. old is the store that draft replaces, or nil.
func (s Service) checkLocation(draft, old *snapshotv1.Store, storeMachine trust.Device) (err error) {
	draft.Bucket = strings.TrimSuffix(draft.GetBucket(), "/")
	switch {
	// Exactly one of the two has to be set.
	case (draft.GetDir() == "") == (draft.GetBucket() == ""):
		return fault.New(fault.Invalid, "a store is either a folder or a bucket").Try("one of --dir and --bucket")
	case draft.GetQuota() < 0:
		return fault.New(fault.Invalid, "a quota cannot be negative")
	case draft.GetDir() != "":
		draft.Dir = path.Clean(draft.GetDir())
		draft.Credentials = nil
		draft.Region = ""
		if !path.IsAbs(draft.GetDir()) || draft.GetDir() == "/" || !signed.IsAbsolute(draft.GetDir()) {
			return fault.New(fault.Invalid, "%.200q is not the absolute path of a folder on Linux", draft.GetDir()).Try("--dir /srv/backups").
				Says(fault.NotAbsolute, draft.GetDir())
		}
	// The location is a bucket, and the request has a new access key for it.
	case len(draft.GetCredentials()) > 0:
		if _, err := backend.ParseBucket(draft.GetBucket()); err != nil {
			return fault.New(fault.Invalid, "%w", err)
		}
		draft.Credentials, err = identity.Seal(storeMachine.Key, signed.CredentialsPurpose(draft), draft.GetCredentials())
	// The old access key still works, since it is sealed to the same machine and bucket.
	case old.GetBucket() == draft.GetBucket() && old.GetNode() == draft.GetNode():
		draft.Credentials = old.GetCredentials()
	default:
		return fault.New(fault.Invalid, "a bucket needs an access key").Try("--secret-file FILE").Says(fault.SecretMissing)
	}

	for _, other := range s.Documents().Stores {
		if other.GetName() != draft.GetName() && locationsOverlap(draft, other) {
			return fault.New(fault.Conflict, "store %q uses %s already", other.GetName(), other.Location()).Try("a place of its own").
				Says(fault.PlaceInUse, other.GetName())
		}
	}
	return err
}

// locationsOverlap reports whether the location of one store is, or contains, the location of the other.
// Folders overlap only on the same machine.
func locationsOverlap(draft *snapshotv1.Store, other signed.Store) bool {
	if draft.GetBucket() == "" && draft.GetNode() != other.GetNode() {
		return false
	}
	draftLocation := draft.GetDir() + draft.GetBucket() + "/"
	otherLocation := other.Location() + "/"
	return strings.HasPrefix(draftLocation, otherLocation) || strings.HasPrefix(otherLocation, draftLocation)
}

// SavePlan implements SnapshotService. It checks the plan, uploads restic, and signs the plan. In
// the last progress message, Files is the number of machines that the plan selects, and Reason is a
// warning.
func (s Service) SavePlan(ctx context.Context, req *snapshotv1.SavePlanRequest, stream snapshotv1connect.SnapshotServiceSavePlanServerStream) error {
	err := s.prepareToSign(ctx)
	if err != nil {
		return err
	}

	plan := &snapshotv1.Plan{}
	proto.Merge(plan, req.GetPlan())
	old, taken := s.Documents().Plan(plan.GetName())
	if err := checkName("plan", plan.GetName(), taken, req.GetReplace() || req.GetRepeatable()); err != nil {
		return err
	}
	revision, err := replacedRevision(document.BackupPlan, plan.GetName(), old.Version, req.GetReplace(), plan.Revision)
	if err != nil {
		return err
	}
	plan.Revision = nil

	if err := signed.CompletePlan(plan, time.Now()); err != nil {
		return err
	}
	store, ok := s.Documents().Store(plan.GetStore())
	if !ok {
		return fault.New(fault.NotFound, "there is no store %.70q", plan.GetStore()).Try("warren snapshots stores").Says(fault.NoSuchName, plan.GetStore())
	}
	if plan.GetScope() == nil {
		if plan.Scope, err = s.resolveScope(ctx, plan.GetSelector()); err != nil {
			return err
		}
	}

	// Count the selected machines, and check that the store may hold their backups.
	outcome := &snapshotv1.Progress{Plan: plan.GetName(), State: member.OK}
	storeMachine, _ := s.Trust().Device(store.Member)
	for machine := range s.Trust().Devices() {
		if !(signed.Plan{Plan: plan}).Selects(machine) {
			continue
		}
		outcome.Files++
		if !signed.MayHold(storeMachine, machine.Customer) {
			return fault.New(fault.Denied, "store %q is on a machine of customer %s, and %s is not theirs", store.GetName(), storeMachine.Customer, machine.Name).
				Try("a store on a machine of the same customer, or of none").Says(fault.StoreOfOther, store.GetName(), machine.Name)
		}
	}

	if taken && req.GetRepeatable() {
		if err := s.checkKeepsCustomers(old.Plan, plan); err != nil {
			return err
		}
	}
	if customers := s.customersOf(plan); len(customers) > 1 {
		outcome.Reason = fmt.Sprintf("the plan covers several customers (%s), whose machines, technicians and continuity plans all get its paths; give each a plan of their own if those must stay private",
			strings.Join(customers, ", "))
	}

	if err := s.Host.Machine.WithHostFiles(func() error { return s.publishRestic(ctx, stream) }); err != nil {
		return err
	}

	plan.Selector = nil // see withSelector
	outcome.Unchanged = req.GetRepeatable() && proto.Equal(plan, old.Plan)
	if outcome.GetUnchanged() {
		return stream.Send(outcome)
	}
	if err := s.signDocument(ctx, document.BackupPlan, plan.GetName(), revision, plan, s.customersOf(plan)...); err != nil {
		return err
	}
	return stream.Send(outcome)
}

// resolveScope turns a selector into the scope of a plan. Tags, sites and customers also cover
// machines that join later. A search is resolved to the machines that it finds now, because a
// machine cannot evaluate a search.
func (s Service) resolveScope(ctx context.Context, selector []string) (*jobv1.Scope, error) {
	scope := &jobv1.Scope{}
	isBlank := func(word string) bool { return strings.TrimSpace(word) == "" || strings.HasSuffix(word, ":") }
	if len(selector) == 0 || slices.ContainsFunc(selector, isBlank) {
		return nil, fault.New(fault.Invalid, "the selector is empty").Try("a device, tag:T, or true for all machines").Says(fault.NoDevicesNamed)
	}

	for _, word := range selector {
		if search.GroupMatcher(word) != nil {
			kind, name, _ := strings.Cut(word, ":")
			switch kind {
			case "tag":
				scope.Tags = append(scope.Tags, name)
			case "site":
				scope.Sites = append(scope.Sites, name)
			case "customer":
				scope.Customers = append(scope.Customers, name)
			}
			continue
		}

		if word == "true" {
			scope.All = true
			continue
		}

		found, err := s.Host.Devices.Select(ctx, []string{word})
		if err != nil {
			return nil, err
		}
		found = slices.DeleteFunc(found, func(machine trust.Device) bool { return !signed.IsManaged(machine) })
		if len(found) == 0 {
			return nil, fault.New(fault.Denied, "%.200q selects no managed machine, and private machines are not backed up", word).Try("warren devices").
				Says(fault.NoMatch)
		}
		for _, machine := range found {
			scope.Nodes = append(scope.Nodes, machine.ID[:])
		}
	}
	return scope, nil
}

// Remove implements SnapshotService. It removes the document of a plan, or of a store that no plan
// uses. The backups stay.
func (s Service) Remove(ctx context.Context, req *snapshotv1.RemoveRequest) (*snapshotv1.RemoveResponse, error) {
	err := s.prepareToSign(ctx)
	if err != nil {
		return nil, err
	}

	kind := document.BackupPlan
	name := req.GetPlan()
	noun := "plan"
	_, exists := s.Documents().Plan(name)
	if req.GetStore() != "" {
		kind = document.BackupStore
		name = req.GetStore()
		noun = "store"
		_, exists = s.Documents().Store(name)
	}
	if !exists {
		return nil, fault.New(fault.NotFound, "there is no %s %.70q", noun, name).Try("warren snapshots %ss", noun).Says(fault.NoSuchName, name)
	}

	// A store that a plan still uses cannot be removed.
	for _, plan := range s.Documents().Plans {
		if plan.GetStore() == req.GetStore() {
			return nil, fault.New(fault.Conflict, "plan %q uses store %q", plan.GetName(), name).Try("warren snapshots plans remove %s", plan.GetName()).
				Says(fault.StoreInUse, plan.GetName(), name)
		}
	}

	if !req.GetDryRun() {
		_, err = s.Host.Documents.Delete(ctx, kind, name)
		s.SyncNow(ctx)
	}
	return &snapshotv1.RemoveResponse{}, err
}
