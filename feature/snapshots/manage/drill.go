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

// firstCopyWait is how long a drill waits for the first backup to a store that is new.
const firstCopyWait = 20 * time.Second

// Drill implements SnapshotService. It does all that warren restore does, short of writing.
func (s Service) Drill(ctx context.Context, req *snapshotv1.DrillRequest) (*snapshotv1.DrillRecord, error) {
	n, err := s.admin(ctx)
	if err != nil {
		return nil, err
	}
	admin, key, err := n.Host.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	newest, err := n.newestCopy(ctx, req.GetStore())
	if err != nil {
		return nil, err
	}
	began := time.Now()
	file, err := n.fetchCopy(ctx, newest)
	if err != nil {
		return nil, err
	}
	identity, err := recovery.Identity(key)
	if err != nil {
		return nil, err
	}
	opened, err := recovery.Keys{Identities: identity}.Read(file)
	switch {
	case fault.KindOf(err) == fault.Denied && fault.Of(err).Reason == "key":
		return nil, fault.New(fault.Denied, "your key does not open %s in store %q: it is damaged, or older than your being an admin", newest.GetFile(), newest.GetStore()).Try("again later, when a controller has made a new one")
	case err != nil:
		return nil, fault.New(fault.KindOf(err), "%s in store %q: %w", newest.GetFile(), newest.GetStore(), err)
	case opened.Log().Mesh() != n.Host.Machine.Mesh:
		return nil, fault.New(fault.Conflict, "%s in store %q is a backup of another mesh", newest.GetFile(), newest.GetStore()).Try("find out who has put it there")
	}
	record := &snapshotv1.DrillRecord{
		Time: time.Now().UnixMilli(), Technician: admin.Name, Store: newest.GetStore(), Controller: opened.Name, Made: opened.Made.UnixMilli(),
		Milliseconds: time.Since(began).Milliseconds(),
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
	if err := n.write(ctx, document.Drill, "", record); err != nil {
		return nil, fault.New(fault.KindOf(err), "the backup of %s opens, but the drill was not recorded: %w", opened.Name, err)
	}
	return record, nil
}

func (n node) newestCopy(ctx context.Context, store string) (*snapshotv1.ControllerCopy, error) {
	if _, ok := n.Set().Store(store); !ok && store != "" {
		return nil, fault.New(fault.NotFound, "there is no store %.70q", store).Try("warren snapshots stores")
	}
	for began := time.Now(); len(n.Set().Stores) > 0 && time.Since(began) < firstCopyWait; retry.Pause(ctx, time.Second) {
		all, err := n.all(ctx)
		if err != nil {
			return nil, err
		}
		copies := slices.DeleteFunc(all.GetControllerCopies(), func(c *snapshotv1.ControllerCopy) bool { return store != "" && c.GetStore() != store })
		if len(copies) > 0 {
			return slices.MaxFunc(copies, func(a, b *snapshotv1.ControllerCopy) int { return cmp.Compare(a.GetTime(), b.GetTime()) }), nil
		}
	}
	return nil, fault.New(fault.NotFound, "no store has a backup of a controller").Try("warren snapshots stores add; controllers then back themselves up")
}

func (n node) fetchCopy(ctx context.Context, c *snapshotv1.ControllerCopy) ([]byte, error) {
	way, base, err := n.way(ctx, c.GetStoreNode())
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, base+member.CopiesPath+c.GetStore()+"/"+c.GetFile(), nil)
	if err != nil {
		return nil, err
	}
	res, err := way.Do(r)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return nil, cmp.Or(restic.Refusal(res.Header), error(fault.New(fault.Unavailable, "store %q has answered %s", c.GetStore(), res.Status).Try("again")))
	}
	return io.ReadAll(io.LimitReader(res.Body, archive.MaxSize+1))
}
