package manage

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/internal/rpc"
	"warren/node/directory"
	"warren/node/fault"
)

// progressStream is the stream of any procedure that reports progress.
type progressStream interface {
	Send(*snapshotv1.Progress) error
}

// eachRow does work on the selected rows, several at a time. A row's failure is its last progress.
func (s Service) eachRow(ctx context.Context, req *snapshotv1.ListRequest, stream progressStream, parallel int,
	work func(n node, key ed25519.PrivateKey, r *snapshotv1.Row, send func(*snapshotv1.Progress)) error,
) error {
	n := node{s.Member}
	_, key, err := n.Host.Caller.Person(ctx)
	if err != nil {
		return err
	}
	if len(req.GetSelector()) == 0 {
		return fault.New(fault.Invalid, "the selector is empty").Try("a device, tag:T, or true for all machines")
	}
	list, err := n.list(ctx, &snapshotv1.ListRequest{Selector: req.GetSelector(), Plan: req.GetPlan()})
	if err != nil {
		return err
	}
	if len(list.GetRows()) == 0 {
		return fault.New(fault.NotFound, "no backup plan that you may see covers %.200s", strings.Join(req.GetSelector(), " ")).Try("warren snapshots, or warren snapshots plans add")
	}
	var working errgroup.Group
	var sending sync.Mutex
	working.SetLimit(parallel)
	for _, r := range list.GetRows() {
		send := func(p *snapshotv1.Progress) {
			p.Device, p.Plan = r.GetDevice(), r.GetPlan()
			if p.GetState() != "" && p.GetState() != member.OK {
				p.Code = max(p.GetCode(), uint32(fault.Internal))
			}
			sending.Lock()
			defer sending.Unlock()
			_ = stream.Send(p) // ctx ends with the caller
		}
		working.Go(func() error {
			send(&snapshotv1.Progress{})
			err := error(fault.New(fault.Conflict, "%s", r.GetReason()))
			if r.GetStore() != "" {
				err = work(n, key, r, send)
			}
			if err != nil {
				send(&snapshotv1.Progress{State: member.Failed, Reason: member.Reason(err), Code: uint32(fault.ExitCode(err))}) //nolint:gosec // from 1 to 6
			}
			return nil
		})
	}
	return working.Wait()
}

// forward passes a member's progress on, and fails if that ends without a state.
func forward(from *rpc.Stream[snapshotv1.Progress], err error, name string, send func(*snapshotv1.Progress)) error {
	if err != nil {
		return older(err, name)
	}
	defer from.Close()
	for from.Receive() {
		send(from.Msg())
		if from.Msg().GetState() != "" {
			return nil
		}
	}
	return cmp.Or(older(from.Err(), name), error(fault.New(fault.Unavailable, "%s has stopped without a result", name).Try("again")))
}

// Take implements SnapshotService.
func (s Service) Take(ctx context.Context, req *snapshotv1.ListRequest, stream snapshotv1connect.SnapshotServiceTakeServerStream) error {
	return s.eachRow(ctx, req, stream, 32, func(n node, key ed25519.PrivateKey, r *snapshotv1.Row, send func(*snapshotv1.Progress)) error {
		d, err := n.reach(ctx, r.GetNode())
		if err != nil {
			return err
		}
		permit, err := n.sign(key, r, &snapshotv1.Permit{Work: snapshotv1.Work_WORK_TAKE})
		if err != nil {
			return err
		}
		from, err := rpc.Open(n.Agent(d.ID).Take(ctx, permit))
		return forward(from, err, d.Name, func(p *snapshotv1.Progress) {
			// restic does not save again what the repository claims to have.
			if p.GetState() == member.OK && r.GetDamaged() {
				p.Reason = member.Reason(fault.New(fault.Conflict, "the repository was found damaged, so this backup may not restore").Try("warren snapshots verify %s", d.Name))
			}
			send(p)
		})
	})
}

// Verify implements SnapshotService.
func (s Service) Verify(ctx context.Context, req *snapshotv1.ListRequest, stream snapshotv1connect.SnapshotServiceVerifyServerStream) error {
	return s.eachRow(ctx, req, stream, 4, func(n node, key ed25519.PrivateKey, r *snapshotv1.Row, send func(*snapshotv1.Progress)) error {
		store, err := n.store(ctx, r.GetStoreNode())
		if err != nil {
			return err
		}
		permit, err := n.sign(key, r, &snapshotv1.Permit{Work: snapshotv1.Work_WORK_VERIFY})
		if err != nil {
			return err
		}
		result, err := store.Verify(ctx, permit)
		if err == nil {
			send(result)
		}
		return err
	})
}

// wanted finds the row whose backups are meant, and gives the permit so far.
func (n node) wanted(ctx context.Context, w *snapshotv1.Wanted) (*snapshotv1.Row, *snapshotv1.Permit, error) {
	permit := &snapshotv1.Permit{At: w.GetAt()}
	if len(w.GetPaths()) > signed.MaxPaths {
		return nil, nil, fault.New(fault.Invalid, "at most %d paths can be named", signed.MaxPaths).Try("their folder")
	}
	for _, path := range w.GetPaths() {
		permit.Paths = append(permit.Paths, restic.SnapshotPath(path))
	}
	if slices.Contains(permit.GetPaths(), "/") {
		permit.Paths = nil
	}
	list, err := n.list(ctx, &snapshotv1.ListRequest{Selector: []string{w.GetDevice()}, Plan: w.GetPlan(), Retired: true})
	if err != nil {
		return nil, nil, err
	}
	row, err := choose(list.GetRows(), w.GetDevice(), permit.GetPaths(), w.GetAt())
	return row, permit, err
}

// choose picks among a machine's rows: one that has a backup, covers the paths, goes back to the time,
// is continued by a plan, and then the newest. It does not guess between plans that hold different things.
func choose(rows []*snapshotv1.Row, device string, paths []string, at int64) (*snapshotv1.Row, error) {
	prefer := func(good func(*snapshotv1.Row) bool) {
		if slices.ContainsFunc(rows, good) {
			rows = slices.DeleteFunc(rows, func(r *snapshotv1.Row) bool { return !good(r) })
		}
	}
	rows = slices.DeleteFunc(rows, func(r *snapshotv1.Row) bool { return r.GetStore() == "" })
	if len(rows) == 0 {
		return nil, fault.New(fault.NotFound, "%.70s has no backup that you may see", device).Try("warren snapshots --all")
	}
	prefer(func(r *snapshotv1.Row) bool { return r.GetLastBackup() != 0 })
	prefer(func(r *snapshotv1.Row) bool { return len(paths) > 0 && covers(r, paths) })
	prefer(func(r *snapshotv1.Row) bool { return r.GetFirstBackup() <= at })
	prefer(func(r *snapshotv1.Row) bool { return !r.GetRetired() })
	newest := slices.MaxFunc(rows, func(a, b *snapshotv1.Row) int { return cmp.Compare(a.GetLastBackup(), b.GetLastBackup()) })
	for _, r := range rows {
		switch {
		case r.GetNode() != newest.GetNode():
			return nil, fault.New(fault.Invalid, "%.70q stands for several machines", device).Try("one of them, such as %s", r.GetNode())
		case r.GetPlan() != newest.GetPlan() && !slices.Equal(r.GetPaths(), newest.GetPaths()) && (len(paths) == 0 || !covers(r, paths)):
			return nil, fault.New(fault.Invalid, "%s has several plans", r.GetDevice()).Try("--plan %s, or --plan %s", newest.GetPlan(), r.GetPlan())
		}
	}
	return newest, nil
}

// covers tells whether each path is in one of the row's.
func covers(r *snapshotv1.Row, paths []string) bool {
	return !slices.ContainsFunc(paths, func(path string) bool {
		return !slices.ContainsFunc(r.GetPaths(), func(saved string) bool {
			return strings.HasPrefix(path+"/", strings.TrimSuffix(restic.SnapshotPath(saved), "/")+"/")
		})
	})
}

// Browse implements SnapshotService.
func (s Service) Browse(ctx context.Context, req *snapshotv1.Wanted) (*snapshotv1.Folder, error) {
	n := node{s.Member}
	_, key, err := n.Host.Caller.Person(ctx)
	if err != nil {
		return nil, err
	}
	row, draft, err := n.wanted(ctx, req)
	if err != nil {
		return nil, err
	}
	draft.Work = snapshotv1.Work_WORK_BROWSE
	permit, err := n.sign(key, row, draft)
	if err != nil {
		return nil, err
	}
	store, err := n.store(ctx, row.GetStoreNode())
	if err != nil {
		return nil, err
	}
	return store.Browse(ctx, permit)
}

// Restore implements SnapshotService.
func (s Service) Restore(ctx context.Context, req *snapshotv1.RestoreRequest, stream snapshotv1connect.SnapshotServiceRestoreServerStream) error {
	n := node{s.Member}
	_, key, err := n.Host.Caller.Person(ctx)
	if err != nil {
		return err
	}
	if !signed.Absolute(req.GetDir()) {
		return fault.New(fault.Invalid, "%.200q is not an absolute path", req.GetDir()).Try("--to DEVICE:/srv/restored")
	}
	target, err := n.Host.Devices.Live(req.GetTarget())
	if err == nil {
		err = directory.CheckPrivate(target, "files")
	}
	if err != nil {
		return err
	}
	row, draft, err := n.wanted(ctx, req.GetWanted())
	if err != nil {
		return err
	}
	draft.Near = slices.Concat(draft.GetPaths(), row.GetPaths(), []string{"/"})[0]
	draft.Work = snapshotv1.Work_WORK_RESTORE
	draft.Dir = req.GetDir()
	draft.Overwrite = req.GetOverwrite()
	if !req.GetDryRun() {
		draft.Target = target.ID.String()
	}
	permit, err := n.sign(key, row, draft)
	if err != nil {
		return err
	}
	store, err := n.store(ctx, row.GetStoreNode())
	if err == nil {
		_, err = n.reach(ctx, target.ID.String())
	}
	if err != nil {
		return err
	}
	backup, err := store.Admit(ctx, permit)
	if err != nil {
		return err
	}
	send := func(p *snapshotv1.Progress) {
		p.Device = row.GetDevice()
		p.Plan = row.GetPlan()
		p.Time = backup.GetTime()
		if p.GetState() != "" && backup.GetPartial() {
			if p.GetReason() != "" {
				p.Reason += "; "
			}
			p.Reason += "this backup is partial, so files may be missing from it"
		}
		_ = stream.Send(p) // ctx ends with the caller
	}
	if req.GetDryRun() {
		send(&snapshotv1.Progress{State: member.OK})
		return nil
	}
	from, err := rpc.Open(n.Agent(target.ID).Restore(ctx, permit))
	return forward(from, err, target.Name, send)
}
