package store

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/consensus/policy"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
)

// maxEntries limits the number of entries in the listing of one folder.
const maxEntries = 5000

// visitEntries calls visit for each of the given paths that a snapshot of the run contains, and for
// the entries directly inside those paths. If restic cannot read one snapshot, visitEntries still
// lists the others before it returns the error.
func (req authorisedRequest) visitEntries(ctx context.Context, paths []string, visit func(snapshotID, path string, entry *snapshotv1.Entry)) (err error) {
	defer func() { req.repo.markUnreadable(ctx, err) }()
	password, err := req.repo.openPassword(ctx, false)
	if err != nil {
		return err
	}

	return req.repo.withRestic(ctx, password, req.repo.stores.resticSlots, func(r restic.Repository) (damageErr error) {
		for _, snapshot := range req.run.GetSnapshots() {
			err := r.List(ctx, snapshot.GetId(), paths, func(path string, entry *snapshotv1.Entry) { visit(snapshot.GetId(), path, entry) })
			if errors.Is(err, restic.ErrFailed) {
				damageErr = fault.New(fault.Internal, "the backup cannot be read: %w", err).Try(member.DamageHint).Says(fault.BackupsDamaged, err.Error())
			} else if err != nil {
				return err
			}
		}
		return damageErr
	})
}

func errNotInBackup(path string) error {
	if strings.ContainsAny(path, "?\ufffd") { // these stand in for bytes that are not UTF-8
		return fault.New(fault.NotFound, "the backup has no %.200q", path).Try("its folder, if the name is not UTF-8").Says(fault.NotInBackup, path)
	}
	return fault.New(fault.NotFound, "the backup has no %.200q", path).Try("another path or time; warren snapshots files lists what it has").Says(fault.NotInBackup, path)
}

// startAudit records the request in the audit log, and returns a function that records the end of
// the work. format describes the work, with %s for the name of the backed-up machine.
func (req authorisedRequest) startAudit(format string) (end func(error)) {
	owner, _, _ := signed.ParseRepositoryName(req.GetRepository())
	m := req.repo.stores.member
	return req.Audit(withCustomerOf(m.Host.Activity.Note, req.GetRepository()), policy.Files, req.run.GetUser(), fmt.Sprintf(format, m.Host.Devices.NameOf(owner)))
}

// withCustomerOf wraps record, a function that records audit events, so that each event names the
// customer who owns the repository.
func withCustomerOf(record func(auditqueue.Event), repository string) func(auditqueue.Event) {
	return func(e auditqueue.Event) {
		_, e.Customer, _ = signed.ParseRepositoryName(repository)
		record(e)
	}
}

func describeRun(run *snapshotv1.Run) *snapshotv1.Backup {
	return &snapshotv1.Backup{Time: run.GetTime(), Files: run.GetFiles(), Bytes: run.GetBytes(), Partial: run.GetPartial() != ""}
}

// Browse implements StoreService. It lists one folder of a backup, or one file, and all backups of
// the plan.
func (s *Stores) Browse(ctx context.Context, statement *warrenv1.Statement) (_ *snapshotv1.Folder, err error) {
	req, err := s.authorise(ctx, statement, snapshotv1.Work_WORK_BROWSE, policy.Files)
	if err != nil {
		return nil, err
	}
	auditEnd := req.startAudit("browse a backup of %s")
	defer func() { auditEnd(err) }()

	wanted := "/"
	if paths := req.GetPaths(); len(paths) > 0 {
		wanted = restic.SnapshotPath(paths[0])
	}

	listing := &snapshotv1.Folder{Time: req.run.GetTime()}
	found := wanted == "/" // restic lists no entry for the root
	err = req.visitEntries(ctx, []string{wanted}, func(_, entryPath string, entry *snapshotv1.Entry) {
		if entryPath == wanted {
			found = true
		}
		isChild := path.Dir(entryPath) == wanted
		isWantedFile := entryPath == wanted && !isFolder(entry)
		if !isChild && !isWantedFile {
			return
		}
		if len(listing.GetEntries()) == maxEntries {
			listing.More++
		} else {
			listing.Entries = append(listing.Entries, entry)
		}
	})

	if err == nil && !found {
		err = errNotInBackup(wanted)
	}

	slices.SortFunc(listing.GetEntries(), foldersFirst)
	for _, run := range slices.Backward(req.runs) {
		listing.Backups = append(listing.Backups, describeRun(run))
	}
	return listing, err
}

func isFolder(entry *snapshotv1.Entry) bool { return entry.GetType() == "dir" }

// foldersFirst orders folders before other entries, and each group by name.
func foldersFirst(a, b *snapshotv1.Entry) int {
	switch {
	case isFolder(a) == isFolder(b):
		return strings.Compare(a.GetName(), b.GetName())
	case isFolder(a):
		return -1
	default:
		return 1
	}
}

// Admit implements StoreService. It finds the backup that a restore asks for, and opens a session
// for the target machine. The target then fetches its token with Read. A permit without a target is
// a dry run, which only checks that the backup has the paths.
func (s *Stores) Admit(ctx context.Context, statement *warrenv1.Statement) (*snapshotv1.Backup, error) {
	req, err := s.authorise(ctx, statement, snapshotv1.Work_WORK_RESTORE, policy.Files)
	if err != nil {
		return nil, err
	}

	snapshotIDs, onlyFiles, err := req.snapshotsWithPaths(ctx)
	backup := describeRun(req.run)
	backup.Omissions = req.run.GetPartial()
	if hint := req.completeRunHint(); hint != "" {
		backup.Omissions += "; try: " + hint
	}
	backup.HasWantedFiles = onlyFiles

	if err != nil || req.GetTarget() == "" {
		return backup, err
	}

	targetID, _ := identity.ParseNodeID(req.GetTarget()) // no member has the zero ID
	target, known := s.member.Trust().Device(targetID)
	_, customer, _ := signed.ParseRepositoryName(req.GetRepository())
	if !known || !signed.IsManaged(target) || !signed.MayHold(target, customer) {
		return nil, fault.New(fault.Denied, "a backup is restored only to a managed machine of its own customer, or of none").Try("another machine").
			Says(fault.RestoreElsewhere)
	}

	// Prepare what the target needs to read the backup. Its tunnel is kept open until the session
	// ends.
	password, err := req.repo.openPassword(ctx, false)
	if err != nil {
		req.repo.markUnreadable(ctx, err)
		return nil, err
	}
	access := &snapshotv1.Access{Store: signed.Encode(req.repo.store.Version), Snapshots: snapshotIDs, Password: password}
	if programs := s.member.Documents().Programs; programs != nil {
		access.Programs = signed.Encode(programs)
	}

	releaseTunnel := s.member.KeepTunnel(targetID)
	auditEnd := req.startAudit("restore a backup of %s to " + target.Name)
	onEnd := sync.OnceFunc(func() {
		releaseTunnel()
		auditEnd(nil)
	})

	sess := &session{repository: req.repo, rights: readRights, peer: targetID, access: access, permitID: string(req.GetId()), onEnd: onEnd}
	if err := s.admitSession(ctx, sess); err != nil {
		onEnd()
		return nil, err
	}
	return backup, nil
}

// snapshotsWithPaths returns the IDs of the run's snapshots that contain the permit's paths, or of
// all its snapshots if the permit names no path. onlyFiles is true if the permit names paths and
// none of them is a folder.
//
// It fails if a path is in no snapshot, because restic would restore nothing for that path and
// report success.
func (req authorisedRequest) snapshotsWithPaths(ctx context.Context) (ids []string, onlyFiles bool, _ error) {
	if len(req.GetPaths()) == 0 {
		for _, snapshot := range req.run.GetSnapshots() {
			ids = append(ids, snapshot.GetId())
		}
		return ids, false, nil
	}

	var wanted []string
	for _, path := range req.GetPaths() {
		wanted = append(wanted, restic.SnapshotPath(path))
	}

	// Tick off each wanted path that the listing shows. A wanted folder counts as empty until an
	// entry inside it appears.
	missing := slices.Clone(wanted)
	isEmptyFolder := map[string]bool{}
	onlyFiles = true
	err := req.visitEntries(ctx, wanted, func(id, entryPath string, entry *snapshotv1.Entry) {
		delete(isEmptyFolder, path.Dir(entryPath))
		if slices.Contains(wanted, entryPath) {
			isEmptyFolder[entryPath] = isFolder(entry)
			onlyFiles = onlyFiles && !isFolder(entry)
			ids = append(ids, id)
			missing = slices.DeleteFunc(missing, func(path string) bool { return path == entryPath })
		}
	})

	if len(missing) == 0 && errors.Is(err, restic.ErrFailed) {
		// All paths were found despite damage. The restore fetches the intact files, and lists the
		// others.
		return slices.Compact(ids), onlyFiles, nil
	} else if err != nil {
		return nil, false, err
	}

	// An empty folder in a partial backup is most often a disk that was not mounted.
	hint := req.completeRunHint()
	for _, path := range wanted {
		isMissing := slices.Contains(missing, path)
		if hint != "" && (isMissing || isEmptyFolder[path]) {
			return nil, false, fault.New(fault.NotFound, "the backup has no file at %.200q, and is partial: %.300s", path, req.run.GetPartial()).Try("%s", hint)
		} else if isMissing {
			return nil, false, errNotInBackup(path)
		}
	}
	return slices.Compact(ids), onlyFiles, nil
}

// completeRunHint returns a hint that tells the user how to select the last complete run before
// req.run. It returns "" if req.run is itself complete, or if there is no such run.
func (req authorisedRequest) completeRunHint() string {
	for _, run := range slices.Backward(req.runs[:slices.Index(req.runs, req.run)]) {
		if req.run.GetPartial() != "" && run.GetPartial() == "" {
			return "--at " + time.UnixMilli(run.GetTime()).UTC().Format(time.RFC3339Nano) + " for the last complete backup"
		}
	}
	return ""
}

// Read implements StoreService. It gives the target of a restore the access that Admit has prepared.
func (s *Stores) Read(ctx context.Context, statement *warrenv1.Statement) (*snapshotv1.Access, error) {
	permit, err := s.openPermit(statement, snapshotv1.Work_WORK_RESTORE)
	if err != nil {
		return nil, err
	}

	from, _ := peertls.PeerFrom(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sess := range s.sessions {
		if sess.permitID == string(permit.GetId()) && sess.peer == from.ID {
			return sess.access, nil
		}
	}
	return nil, fault.New(fault.Unavailable, "the store does not expect this restore").Try("again")
}
