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

// rowWork backs up or verifies one row. key is the caller's signing key. It sends its outcome as a
// progress with a state, or returns an error.
type rowWork func(key ed25519.PrivateKey, row *snapshotv1.Row, send func(*snapshotv1.Progress)) error

// forEachRow calls work for the selected rows, for at most parallel rows at a time. The failure of one
// row is sent as that row's last progress, and does not stop the others.
func (s Service) forEachRow(ctx context.Context, req *snapshotv1.ListRequest, stream progressStream, parallel int, work rowWork) error {
	_, key, err := s.Host.Caller.Person(ctx)
	if err != nil {
		return err
	}
	if len(req.GetSelector()) == 0 {
		return fault.New(fault.Invalid, "the selector is empty").Try("a device, tag:T, or true for all machines")
	}
	list, err := s.List(ctx, &snapshotv1.ListRequest{Selector: req.GetSelector(), Plan: req.GetPlan()})
	if err != nil {
		return err
	}
	if len(list.GetRows()) == 0 {
		return fault.New(fault.NotFound, "no backup plan that you may see covers %.200s", strings.Join(req.GetSelector(), " ")).Try("warren snapshots, or warren snapshots plans add")
	}
	var working errgroup.Group
	var sending sync.Mutex
	working.SetLimit(parallel)
	for _, row := range list.GetRows() {
		send := func(progress *snapshotv1.Progress) {
			progress.Device = row.GetDevice()
			progress.Plan = row.GetPlan()
			if progress.GetState() != "" && progress.GetState() != member.OK { // such an outcome never exits with 0
				progress.Code = max(progress.GetCode(), uint32(fault.Internal))
			}
			sending.Lock()
			defer sending.Unlock()
			_ = stream.Send(progress) // if the caller is gone, ctx ends too
		}
		working.Go(func() error {
			send(&snapshotv1.Progress{}) // announces that work on the row has begun
			var err error
			if row.GetStore() == "" { // the store was removed, or belongs to another customer
				err = fault.New(fault.Conflict, "%s", row.GetReason())
			} else {
				err = work(key, row, send)
			}
			if err != nil {
				send(&snapshotv1.Progress{State: member.Failed, Reason: member.Reason(err), Code: uint32(fault.ExitCode(err))}) //nolint:gosec // from 1 to 6
			}
			return nil
		})
	}
	return working.Wait()
}

// forwardProgress passes a member's progress on, up to the message that has a state, and closes the
// stream. It fails if the stream ends before such a message.
func forwardProgress(from *rpc.Stream[snapshotv1.Progress], machineName string, send func(*snapshotv1.Progress)) error {
	defer from.Close()
	for from.Receive() {
		send(from.Msg())
		if from.Msg().GetState() != "" {
			return nil
		}
	}
	if err := from.Err(); err != nil {
		return explainOldVersion(err, machineName)
	}
	return fault.New(fault.Unavailable, "%s has stopped without a result", machineName).Try("again")
}

// Take implements SnapshotService.
func (s Service) Take(ctx context.Context, req *snapshotv1.ListRequest, stream snapshotv1connect.SnapshotServiceTakeServerStream) error {
	return s.forEachRow(ctx, req, stream, 32, func(key ed25519.PrivateKey, row *snapshotv1.Row, send func(*snapshotv1.Progress)) error {
		machine, err := s.reach(ctx, row.GetNode())
		if err != nil {
			return err
		}
		permit, err := s.signPermit(key, row, &snapshotv1.Permit{Work: snapshotv1.Work_WORK_TAKE})
		if err != nil {
			return err
		}
		from, err := rpc.Open(s.AgentClient(machine.ID).Take(ctx, permit))
		if err != nil {
			return explainOldVersion(err, machine.Name)
		}
		return forwardProgress(from, machine.Name, func(progress *snapshotv1.Progress) {
			// restic does not upload data that the repository's index lists, even if that data is damaged.
			if progress.GetState() == member.OK && row.GetDamaged() {
				progress.Reason = member.Reason(fault.New(fault.Conflict, "the repository was found damaged, so this backup may not restore").Try("warren snapshots verify %s", machine.Name))
			}
			send(progress)
		})
	})
}

// Verify implements SnapshotService.
func (s Service) Verify(ctx context.Context, req *snapshotv1.ListRequest, stream snapshotv1connect.SnapshotServiceVerifyServerStream) error {
	return s.forEachRow(ctx, req, stream, 4, func(key ed25519.PrivateKey, row *snapshotv1.Row, send func(*snapshotv1.Progress)) error {
		store, err := s.storeClient(ctx, row.GetStoreNode())
		if err != nil {
			return err
		}
		permit, err := s.signPermit(key, row, &snapshotv1.Permit{Work: snapshotv1.Work_WORK_VERIFY})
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

// findRow finds the row whose backups a request means. It also returns all rows of that machine, and
// the draft of a permit with the request's time and paths.
func (s Service) findRow(ctx context.Context, wanted *snapshotv1.Wanted) (*snapshotv1.Row, []*snapshotv1.Row, *snapshotv1.Permit, error) {
	permit := &snapshotv1.Permit{At: wanted.GetAt()}
	if len(wanted.GetPaths()) > signed.MaxPaths {
		return nil, nil, nil, fault.New(fault.Invalid, "at most %d paths can be named", signed.MaxPaths).Try("their folder")
	}
	for _, path := range wanted.GetPaths() {
		permit.Paths = append(permit.Paths, restic.SnapshotPath(path))
	}
	if slices.Contains(permit.GetPaths(), "/") { // a permit without paths means everything
		permit.Paths = nil
	}
	list, err := s.List(ctx, &snapshotv1.ListRequest{Selector: []string{wanted.GetDevice()}, Plan: wanted.GetPlan(), Retired: true})
	if err != nil {
		return nil, nil, nil, err
	}
	row, err := chooseRow(slices.Clone(list.GetRows()), wanted.GetDevice(), permit.GetPaths(), wanted.GetAt())
	return row, list.GetRows(), permit, err
}

// chooseRow picks one of a machine's rows. In this order, it prefers a row that has a backup, covers
// the paths, reaches back to the time at, is not retired, and has the newest backup. It fails rather
// than guess between machines, or between plans that save different things. It changes the slice rows.
func chooseRow(rows []*snapshotv1.Row, device string, paths []string, at int64) (*snapshotv1.Row, error) {
	// keepIfAny narrows rows down to those that match, unless none does.
	keepIfAny := func(matches func(*snapshotv1.Row) bool) {
		if slices.ContainsFunc(rows, matches) {
			rows = slices.DeleteFunc(rows, func(row *snapshotv1.Row) bool { return !matches(row) })
		}
	}
	rows = slices.DeleteFunc(rows, func(row *snapshotv1.Row) bool { return row.GetStore() == "" })
	if len(rows) == 0 {
		return nil, fault.New(fault.NotFound, "%.70s has no backup that you may see", device).Try("warren snapshots --all")
	}
	keepIfAny(func(row *snapshotv1.Row) bool { return row.GetLastBackup() != 0 })
	keepIfAny(func(row *snapshotv1.Row) bool { return len(paths) > 0 && covers(row, paths) })
	keepIfAny(func(row *snapshotv1.Row) bool { return row.GetFirstBackup() <= at })
	keepIfAny(func(row *snapshotv1.Row) bool { return !row.GetRetired() })
	newest := slices.MaxFunc(rows, func(a, b *snapshotv1.Row) int { return cmp.Compare(a.GetLastBackup(), b.GetLastBackup()) })
	for _, row := range rows {
		otherContent := row.GetPlan() != newest.GetPlan() && !slices.Equal(row.GetPaths(), newest.GetPaths())
		hasWantedPaths := len(paths) > 0 && covers(row, paths)
		switch {
		case ownerOf(row) != ownerOf(newest):
			return nil, fault.New(fault.Invalid, "%.70q stands for several machines", device).Try("one of them, such as %s", row.GetNode())
		case otherContent && !hasWantedPaths:
			return nil, fault.New(fault.Invalid, "%s has several plans", row.GetDevice()).Try("--plan %s, or --plan %s", newest.GetPlan(), row.GetPlan())
		}
	}
	return newest, nil
}

// covers reports whether each of the paths is, or lies below, a path that the row's plan saves.
func covers(row *snapshotv1.Row, paths []string) bool {
	for _, path := range paths {
		containsPath := func(saved string) bool {
			folder := strings.TrimSuffix(restic.SnapshotPath(saved), "/")
			return strings.HasPrefix(path+"/", folder+"/")
		}
		if !slices.ContainsFunc(row.GetPaths(), containsPath) {
			return false
		}
	}
	return true
}

// Browse implements SnapshotService. Its list of backups includes those that the machine has inherited.
func (s Service) Browse(ctx context.Context, req *snapshotv1.Wanted) (*snapshotv1.Folder, error) {
	_, key, err := s.Host.Caller.Person(ctx)
	if err != nil {
		return nil, err
	}
	row, all, draft, err := s.findRow(ctx, req)
	if err != nil {
		return nil, err
	}
	folder, err := s.browseRow(ctx, key, row, draft)
	if err != nil {
		return nil, err
	}

	for _, other := range all {
		sameSeries := ownerOf(other) == ownerOf(row) && other.GetPlan() == row.GetPlan() && other.GetStore() == row.GetStore()
		if sameSeries && other.GetNode() != row.GetNode() && other.GetLastBackup() != 0 {
			root, _ := s.browseRow(ctx, key, other, &snapshotv1.Permit{}) // a damaged repository must not hide the chosen one
			folder.Backups = append(folder.Backups, root.GetBackups()...)
		}
	}
	if len(all) > 1 {
		slices.SortStableFunc(folder.GetBackups(), func(a, b *snapshotv1.Backup) int { return cmp.Compare(b.GetTime(), a.GetTime()) })
	}
	return folder, nil
}

func (s Service) browseRow(ctx context.Context, key ed25519.PrivateKey, row *snapshotv1.Row, draft *snapshotv1.Permit) (*snapshotv1.Folder, error) {
	draft.Work = snapshotv1.Work_WORK_BROWSE
	permit, err := s.signPermit(key, row, draft)
	if err != nil {
		return nil, err
	}
	store, err := s.storeClient(ctx, row.GetStoreNode())
	if err != nil {
		return nil, err
	}
	return store.Browse(ctx, permit)
}

// Restore implements SnapshotService. It signs one permit, and sends it first to the store, which
// admits the target, and then to the target, which fetches the files.
func (s Service) Restore(ctx context.Context, req *snapshotv1.RestoreRequest, stream snapshotv1connect.SnapshotServiceRestoreServerStream) error {
	_, key, err := s.Host.Caller.Person(ctx)
	if err != nil {
		return err
	}
	if !signed.IsAbsolute(req.GetDir()) {
		return fault.New(fault.Invalid, "%.200q is not an absolute path", req.GetDir()).Try("--to DEVICE:/srv/restored")
	}
	target, err := s.Host.Devices.Live(req.GetTarget())
	if err == nil {
		err = directory.CheckPrivate(target, "files")
	}
	if err != nil {
		return err
	}
	row, all, draft, err := s.findRow(ctx, req.GetWanted())
	if err != nil {
		return err
	}
	// The target stages the files near the first wanted path, or else near the plan's first path.
	draft.Near = slices.Concat(draft.GetPaths(), row.GetPaths(), []string{"/"})[0]
	draft.Work = snapshotv1.Work_WORK_RESTORE
	draft.Dir = req.GetDir()
	draft.Overwrite = req.GetOverwrite()
	if !req.GetDryRun() {
		draft.Target = target.ID.String()
	}
	permit, err := s.signPermit(key, row, draft)
	if err != nil {
		return err
	}
	store, err := s.storeClient(ctx, row.GetStoreNode())
	if err == nil {
		_, err = s.reach(ctx, target.ID.String())
	}
	if err != nil {
		return err
	}
	earlier := noteOnEarlier(all, row)
	backup, err := store.Admit(ctx, permit)
	if fault.KindOf(err) == fault.NotFound && earlier != "" {
		return fault.Of(err).Try("%s", earlier)
	}
	if err != nil {
		return err
	}
	warnings := []string{earlier}
	if backup.GetPartial() {
		warnings = append(warnings, "this backup is partial, so files may be missing from it")
	}
	send := func(progress *snapshotv1.Progress) {
		progress.Device = row.GetDevice()
		progress.Plan = row.GetPlan()
		progress.Time = backup.GetTime()
		if progress.GetState() != "" {
			reasons := append([]string{progress.GetReason()}, warnings...)
			progress.Reason = strings.Join(slices.DeleteFunc(reasons, func(reason string) bool { return reason == "" }), "; ")
		}
		_ = stream.Send(progress) // if the caller is gone, ctx ends too
	}
	if req.GetDryRun() {
		send(&snapshotv1.Progress{State: member.OK})
		return nil
	}
	from, err := rpc.Open(s.AgentClient(target.ID).Restore(ctx, permit))
	if err != nil {
		return explainOldVersion(err, target.Name)
	}
	return forwardProgress(from, target.Name, send)
}
