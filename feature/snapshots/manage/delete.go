package manage

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"slices"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
)

// Delete implements SnapshotService. It deletes all backups of a machine that has left the mesh,
// from every store.
func (s Service) Delete(ctx context.Context, req *snapshotv1.DeleteRequest) (*snapshotv1.DeleteResponse, error) {
	_, key, err := s.Host.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	machine, err := findRemovedMachine(s.Trust(), req.GetDevice())
	if err != nil {
		return nil, err
	}
	list, err := s.List(ctx, &snapshotv1.ListRequest{Retired: true})
	if err != nil {
		return nil, err
	}

	response := &snapshotv1.DeleteResponse{Repositories: repositoriesOf(machine, list.GetRows())}
	if len(response.GetRepositories()) == 0 {
		return nil, fault.New(fault.NotFound, "no store has reported backups of %s", machine.Name).Try("warren snapshots --all, and warren snapshots stores")
	}

	var failure error
	for _, row := range response.GetRepositories() {
		// Tell the caller if a successor machine has inherited these backups.
		if heir, err := identity.ParseNodeID(row.GetHeir()); err == nil {
			response.Heir = s.Host.Devices.NameOf(heir)
		}
		if req.GetDryRun() {
			continue
		}
		if err := s.deleteRepository(ctx, key, row); err != nil { // the other stores are still asked
			hint := cmp.Or(fault.Of(err).Hint, "again; warren snapshots --all shows what is left")
			failure = fault.New(fault.KindOf(err), "store %q has not deleted the backups: %w", row.GetStore(), err).Try("%s", hint)
		}
	}
	return response, failure
}

// findRemovedMachine finds a machine that has left the mesh, by its name or the beginning of its
// ID. It searches this machine's own trust log, so that no controller can choose whose backups are
// deleted.
func findRemovedMachine(log *trust.Log, nameOrID string) (trust.Device, error) {
	var found []trust.Device
	for d := range log.Devices() {
		if d.Name == nameOrID || d.ID.HasPrefix(nameOrID) {
			found = append(found, d)
		}
	}

	switch {
	case len(found) == 0:
		return trust.Device{}, fault.New(fault.NotFound, "there has been no machine %.70q in this mesh", nameOrID).Try("warren snapshots --all")
	case len(found) > 1:
		return trust.Device{}, fault.New(fault.Invalid, "%.70q stands for several machines", nameOrID).Try("the ID that warren snapshots --all shows")
	case !found[0].Gone():
		return trust.Device{}, fault.New(fault.Conflict, "%s is still in the mesh, so its backups cannot be deleted", found[0].Name).
			Try("warren snapshots --all, which has the IDs of revoked machines, also of one that %s has replaced", found[0].Name)
	}
	return found[0], nil
}

// repositoriesOf returns one row for each repository of a machine: the row with the newest backup.
func repositoriesOf(machine trust.Device, rows []*snapshotv1.Row) (repositories []*snapshotv1.Row) {
	for _, row := range rows {
		if row.GetNode() != machine.ID.String() {
			continue
		}
		index := slices.IndexFunc(repositories, func(other *snapshotv1.Row) bool {
			return other.GetStore() == row.GetStore() && other.GetRepository() == row.GetRepository()
		})
		if index < 0 {
			repositories = append(repositories, row)
		} else if row.GetLastBackup() > repositories[index].GetLastBackup() {
			repositories[index] = row
		}
	}
	return repositories
}

func (s Service) deleteRepository(ctx context.Context, key ed25519.PrivateKey, row *snapshotv1.Row) error {
	permit, err := s.signPermit(key, row, &snapshotv1.Permit{Work: snapshotv1.Work_WORK_DELETE})
	if err != nil {
		return err
	}
	store, err := s.storeClient(ctx, row.GetStoreNode())
	if err != nil {
		return err
	}

	_, err = store.Delete(ctx, permit)
	return err
}
