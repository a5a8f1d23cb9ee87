package manage

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/archive"
	"warren/consensus/document"
	"warren/feature/snapshots/holder"
	"warren/feature/snapshots/member"
	"warren/internal/retry"
	"warren/node/fault"
	"warren/node/recovery"
)

// firstCopyWait is how long a drill waits for a controller's first backup to reach a new store.
const firstCopyWait = 20 * time.Second

// Drill implements SnapshotService. It fetches the newest backup of a controller, and decrypts it
// as "warren restore" would, with the caller's key or the recovery key. It restores nothing. It
// then records the drill in a signed document.
func (s Service) Drill(ctx context.Context, req *snapshotv1.DrillRequest) (*snapshotv1.DrillRecord, error) {
	err := s.prepareToSign(ctx)
	if err != nil {
		return nil, err
	}
	admin, key, err := s.Host.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	if seed := req.GetRecovery(); len(seed) > 0 {
		if key, err = s.Host.Caller.Recovery(seed); err != nil {
			return nil, err
		}
	}

	newest, err := s.findNewestCopy(ctx, req)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	file, err := s.fetchCopy(ctx, newest)
	if err != nil {
		return nil, err
	}

	// Decrypt the backup, and check that it is of this mesh.
	ageIdentity, err := recovery.Identity(key)
	if err != nil {
		return nil, err
	}
	opened, err := recovery.Keys{Identities: ageIdentity}.Read(file)
	location := fmt.Sprintf("%s in store %q", newest.GetFile(), newest.GetStore())
	if newest.GetStore() == "" {
		location = newest.GetFile() + " on " + newest.GetStoreDevice()
	}
	switch {
	case fault.KindOf(err) == fault.Denied && fault.Of(err).Reason == "key":
		return nil, fault.New(fault.Denied, "your key does not open %s: it is damaged, or older than your being an admin", location).
			Try("again later, when a controller has made a new one; warren snapshots stores shows whether the store has stopped").Says(fault.BackupNotForKey)
	case err != nil:
		return nil, fault.New(fault.KindOf(err), "%s: %w", location, err)
	case opened.Log().Mesh() != s.Host.Machine.Mesh:
		return nil, fault.New(fault.Conflict, "%s is a backup of another mesh", location).Try("find out who has put it there")
	}

	// Record the drill, with the number of machines and technicians in the backup.
	record := &snapshotv1.DrillRecord{
		Time: time.Now().UnixMilli(), Technician: admin.Name, Store: newest.GetStore(), Controller: opened.Name, Made: opened.Made.UnixMilli(),
		Milliseconds: time.Since(began).Milliseconds(), NeedsRecoveryKey: !recovery.AdminOutlivesControllers(s.Host.Machine.Trust()),
	}
	if newest.GetStore() == "" {
		record.Holder = newest.GetStoreDevice()
	}
	for d := range opened.Log().Devices() {
		if !d.Revoked {
			record.Machines++
		}
	}
	for _, t := range opened.Log().Technicians() {
		if !t.Revoked {
			record.Technicians++
		}
	}

	if err := s.signDocument(ctx, document.Drill, "", nil, record); err != nil {
		return nil, fault.New(fault.KindOf(err), "the backup of %s opens, but the drill was not recorded: %w", opened.Name, err)
	}
	return record, nil
}

// findNewestCopy finds the newest backup of a controller in the store that the request names, or
// else in any store. If the request has the recovery key, it also considers the backups that online
// members hold outside stores. If there are stores but no backup yet, it waits up to firstCopyWait.
func (s Service) findNewestCopy(ctx context.Context, req *snapshotv1.DrillRequest) (*snapshotv1.ControllerCopy, error) {
	store := req.GetStore()
	if _, ok := s.Documents().Store(store); !ok && store != "" {
		return nil, fault.New(fault.NotFound, "there is no store %.70q", store).Try("warren snapshots stores")
	}

	for began := time.Now(); ; {
		list, err := s.allRows(ctx)
		if err != nil {
			return nil, err
		}

		copies := list.GetControllerCopies()
		if len(req.GetRecovery()) > 0 {
			copies = slices.Concat(copies, slices.DeleteFunc(list.GetMemberCopies(), (*snapshotv1.ControllerCopy).GetOffline))
		}
		copies = slices.DeleteFunc(copies, func(c *snapshotv1.ControllerCopy) bool { return store != "" && c.GetStore() != store })
		if len(copies) > 0 {
			return slices.MaxFunc(copies, func(a, b *snapshotv1.ControllerCopy) int { return cmp.Compare(a.GetTime(), b.GetTime()) }), nil
		}

		mayArrive := len(s.Documents().Stores) > 0 && time.Since(began) < firstCopyWait
		if !mayArrive || !retry.Pause(ctx, time.Second) {
			return nil, errNoCopy(list, req)
		}
	}
}

func errNoCopy(list *snapshotv1.ListResponse, req *snapshotv1.DrillRequest) error {
	err := fault.New(fault.NotFound, "no store has a backup of a controller").Says(fault.NoStoredBackup)
	switch {
	case len(req.GetRecovery()) > 0 && req.GetStore() == "":
		return fault.New(fault.NotFound, "no store and no member that is online has a backup of a controller").Try("warren status")
	case len(list.GetMemberCopies()) > 0 && req.GetStore() == "":
		return err.Try("warren continuity drill --recovery-key FILE, for the backups that members hold")
	}
	return err.Try("warren snapshots stores add; controllers then back themselves up")
}

// fetchCopy downloads the encrypted backup of a controller from its store, or from the member that
// holds it.
func (s Service) fetchCopy(ctx context.Context, backup *snapshotv1.ControllerCopy) ([]byte, error) {
	httpClient, baseURL, err := s.routeToStore(ctx, backup.GetStoreNode())
	if err != nil {
		return nil, err
	}
	folder := holder.Path
	if backup.GetStore() != "" {
		folder = member.CopiesPath + backup.GetStore() + "/"
	}
	return member.SendCopyRequest(ctx, httpClient, http.MethodGet, baseURL+folder+backup.GetFile(), nil, archive.MaxSize+1)
}
