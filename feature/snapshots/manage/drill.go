package manage

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/archive"
	"warren/consensus/document"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/internal/retry"
	"warren/node/fault"
	"warren/node/recovery"
)

// firstCopyWait is how long a drill waits for a controller's first backup to reach a new store.
const firstCopyWait = 20 * time.Second

// Drill implements SnapshotService. It fetches the newest backup of a controller, and opens it with the
// caller's key as warren restore would, but restores nothing. It then records the drill in a document.
func (s Service) Drill(ctx context.Context, req *snapshotv1.DrillRequest) (*snapshotv1.DrillRecord, error) {
	err := s.prepareToSign(ctx)
	if err != nil {
		return nil, err
	}
	admin, key, err := s.Host.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	newest, err := s.newestCopy(ctx, req.GetStore())
	if err != nil {
		return nil, err
	}
	began := time.Now()
	file, err := s.fetchCopy(ctx, newest)
	if err != nil {
		return nil, err
	}
	ageIdentity, err := recovery.Identity(key)
	if err != nil {
		return nil, err
	}
	opened, err := recovery.Keys{Identities: ageIdentity}.Read(file)
	switch {
	case fault.KindOf(err) == fault.Denied && fault.Of(err).Reason == "key":
		return nil, fault.New(fault.Denied, "your key does not open %s in store %q: it is damaged, or older than your being an admin", newest.GetFile(), newest.GetStore()).Try("again later, when a controller has made a new one; warren snapshots stores shows whether the store has stopped")
	case err != nil:
		return nil, fault.New(fault.KindOf(err), "%s in store %q: %w", newest.GetFile(), newest.GetStore(), err)
	case opened.Log().Mesh() != s.Host.Machine.Mesh:
		return nil, fault.New(fault.Conflict, "%s in store %q is a backup of another mesh", newest.GetFile(), newest.GetStore()).Try("find out who has put it there")
	}
	record := &snapshotv1.DrillRecord{
		Time: time.Now().UnixMilli(), Technician: admin.Name, Store: newest.GetStore(), Controller: opened.Name, Made: opened.Made.UnixMilli(),
		Milliseconds: time.Since(began).Milliseconds(), NeedsRecoveryKey: !recovery.AdminOutlivesControllers(s.Host.Machine.Trust()),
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

// newestCopy finds the newest backup of a controller in the named store, or in any store if the name
// is empty.
func (s Service) newestCopy(ctx context.Context, store string) (*snapshotv1.ControllerCopy, error) {
	if _, ok := s.Documents().Store(store); !ok && store != "" {
		return nil, fault.New(fault.NotFound, "there is no store %.70q", store).Try("warren snapshots stores")
	}
	began := time.Now()
	for len(s.Documents().Stores) > 0 && time.Since(began) < firstCopyWait {
		all, err := s.allRows(ctx)
		if err != nil {
			return nil, err
		}
		copies := slices.DeleteFunc(all.GetControllerCopies(), func(c *snapshotv1.ControllerCopy) bool { return store != "" && c.GetStore() != store })
		if len(copies) > 0 {
			return slices.MaxFunc(copies, func(a, b *snapshotv1.ControllerCopy) int { return cmp.Compare(a.GetTime(), b.GetTime()) }), nil
		}
		retry.Pause(ctx, time.Second)
	}
	return nil, fault.New(fault.NotFound, "no store has a backup of a controller").Try("warren snapshots stores add; controllers then back themselves up")
}

// fetchCopy downloads the encrypted backup of a controller from its store.
func (s Service) fetchCopy(ctx context.Context, backup *snapshotv1.ControllerCopy) ([]byte, error) {
	httpClient, baseURL, err := s.routeToStore(ctx, backup.GetStoreNode())
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, baseURL+member.CopiesPath+backup.GetStore()+"/"+backup.GetFile(), nil)
	if err != nil {
		return nil, err
	}
	res, err := httpClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		if err := restic.Refusal(res.Header); err != nil {
			return nil, err
		}
		return nil, fault.New(fault.Unavailable, "store %q has answered %s", backup.GetStore(), res.Status).Try("again")
	}
	return io.ReadAll(io.LimitReader(res.Body, archive.MaxSize+1))
}
