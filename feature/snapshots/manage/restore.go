package manage

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/internal/rpc"
	"warren/node/directory"
	"warren/node/fault"
)

// Restore implements SnapshotService. It signs one permit and sends it twice: first to the store,
// which admits the target, and then to the target, which fetches the files. If the restore has left
// files out, Restore sends a partial or failed outcome and then returns an error.
func (s Service) Restore(ctx context.Context, req *snapshotv1.RestoreRequest, stream snapshotv1connect.SnapshotServiceRestoreServerStream) error {
	_, key, err := s.Host.Caller.Person(ctx)
	if err != nil {
		return err
	}
	if !signed.IsAbsolute(req.GetDir()) {
		return fault.New(fault.Invalid, "%.200q is not an absolute path", req.GetDir()).Try("--to DEVICE:/srv/restored").Says(fault.NotAbsolute, req.GetDir())
	}

	target, err := s.Host.Devices.Live(req.GetTarget())
	if err == nil {
		err = directory.CheckPrivate(target, "files")
	}
	if err != nil {
		return err
	}

	l, err := s.newLookup(ctx, key, req.GetWanted())
	if err == nil {
		_, err = s.reachMachine(ctx, target.ID.String())
	}
	if err != nil {
		return err
	}

	// Find the first candidate whose store admits the restore.
	var backup *snapshotv1.Backup
	var permit *warrenv1.Statement
	chosen, err := l.tryCandidates(func(row *snapshotv1.Row) (err error) {
		backup, permit, err = l.requestAdmission(ctx, row, l.draftRestorePermit(req, row, target))
		return err
	})
	if err != nil {
		return err
	}

	send := func(progress *snapshotv1.Progress) {
		progress.Device = chosen.GetDevice()
		progress.Plan = chosen.GetPlan()
		progress.Store = chosen.GetStore()
		progress.Time = backup.GetTime()
		// Only the final message has a state. It also carries the notes about this restore.
		if progress.GetState() != "" {
			progress.Reason = joinNotes(progress.GetReason(), l.explainChoice(chosen), partialBackupNote(backup), s.numericOwnersNote(req, chosen.Row, target))
		}
		_ = stream.Send(progress) // if the caller is gone, ctx ends too
	}
	if req.GetDryRun() {
		send(&snapshotv1.Progress{State: member.OK, Reason: l.previewOwners(ctx, req, chosen.Row, permit, target)})
		return nil
	}
	return l.suggestOtherPlan(s.runRestore(ctx, target, permit, send), chosen)
}

// draftRestorePermit returns the unsigned permit for a restore. The permit of a dry run has no
// target.
func (l *lookup) draftRestorePermit(req *snapshotv1.RestoreRequest, row *snapshotv1.Row, target trust.Device) *snapshotv1.Permit {
	draft := &snapshotv1.Permit{
		At: l.at, Paths: l.paths, Dir: req.GetDir(), Overwrite: req.GetOverwrite(), KeepGoing: req.GetOverwrite() && req.GetKeepGoing(),
		// The target stages the files near the first wanted path, or else near the plan's first path.
		Near: slices.Concat(l.paths, row.GetPaths(), []string{"/"})[0],
	}
	if !req.GetDryRun() {
		draft.Target = target.ID.String()
		// A target that knows only numeric owners needs no flag for them.
		draft.NumericOwners = req.GetNumericOwners() && !l.usesNumericOwnersOnly(target)
	}
	return draft
}

// usesNumericOwnersOnly reports whether a machine has reported a version of warren that is too old
// to restore file owners by name.
func (s Service) usesNumericOwnersOnly(target trust.Device) bool {
	// The first result of Unready names the machines that have reported an older format than the
	// given one.
	older, _ := s.Host.Machine.View.Unready(command.OwnersByNameSince, s.Host.Machine.ID)
	return slices.Contains(older, target.Name)
}

// previewOwners returns the warnings about file owners that the restore would give, or "". It gets
// the owners from the store, and has the target compare them with its accounts. permit is the dry
// run's permit.
func (l *lookup) previewOwners(ctx context.Context, req *snapshotv1.RestoreRequest, row *snapshotv1.Row, permit *warrenv1.Statement, target trust.Device) string {
	if req.GetNumericOwners() || l.usesNumericOwnersOnly(target) {
		return ""
	}
	notCompared := func(err error) string {
		if connect.CodeOf(err) == connect.CodeUnimplemented {
			return "owners were not compared, since the store, a controller or the target runs an older version"
		}
		return "owners were not compared: " + fault.Of(err).Message
	}

	store, err := l.storeClient(ctx, row.GetStoreNode())
	if err != nil {
		return notCompared(err)
	}
	owners, err := store.ListOwners(ctx, permit)
	if err != nil {
		return notCompared(err)
	}

	// The target needs a permit that names it, which the dry run's permit does not.
	targetDraft := &snapshotv1.Permit{Work: snapshotv1.Work_WORK_RESTORE, Target: target.ID.String()}
	if permit, err = signed.SignPermit(targetDraft, l.Host.Machine.Mesh, l.key, time.Now()); err != nil {
		return notCompared(err)
	}
	comparison, err := l.AgentClient(target.ID).CompareOwners(ctx, &snapshotv1.CompareOwnersRequest{Permit: permit, Owners: owners})
	if err != nil {
		return notCompared(err)
	}

	replacesAccounts := owners.GetHasPasswd() && req.GetOverwrite() && path.Clean(req.GetDir()) == "/"
	if replacesAccounts && comparison.GetReason() != "" {
		return "the restore brings /etc/passwd back and goes by it, so files that are not restored can change owners; until then, " + comparison.GetReason()
	}
	return comparison.GetReason()
}

// numericOwnersNote returns a warning if another machine's files are restored to a target that
// cannot match owners by name, and otherwise "".
func (s Service) numericOwnersNote(req *snapshotv1.RestoreRequest, row *snapshotv1.Row, target trust.Device) string {
	if req.GetNumericOwners() || row.GetNode() == target.ID.String() || !s.usesNumericOwnersOnly(target) {
		return ""
	}
	return target.Name + " runs an older version, which gives files to whoever has their saved numbers there; upgrade it, and restore with --overwrite"
}

func partialBackupNote(backup *snapshotv1.Backup) string {
	if !backup.GetPartial() {
		return ""
	}
	return strings.TrimSuffix("this backup is partial, so files may be missing from it: "+backup.GetOmissions(), ": ")
}

// runRestore starts the restore on its target, and passes the progress on to send. The target sends
// its list of failed files in several messages. Each of them carries the final counts, so the last
// one becomes the outcome.
func (s Service) runRestore(ctx context.Context, target trust.Device, permit *warrenv1.Statement, send func(*snapshotv1.Progress)) error {
	stream, err := rpc.Open(s.AgentClient(target.ID).Restore(ctx, permit))
	if err != nil {
		return err
	}

	var outcome *snapshotv1.Progress
	err = forwardProgress(stream, target.Name, func(progress *snapshotv1.Progress) {
		if len(progress.GetFailures()) > 0 {
			outcome = proto.CloneOf(progress)
			progress.Reason = ""
		}
		send(progress)
	})
	if outcome != nil {
		outcome.Failures = nil
		outcome.State = member.Partial
		if outcome.GetFiles() == 0 {
			outcome.State = member.Failed
		}
		send(outcome)
	}
	return err
}

// suggestOtherPlan adds a hint about another plan's backup to the error of a restore that has
// failed on the store's side. It does not continue with that plan automatically, because that would
// mix files from two points in time.
func (l *lookup) suggestOtherPlan(err error, used *candidate) error {
	if err == nil {
		return nil
	}
	failure := fault.Of(err)
	// The store is to blame only if it is unavailable, or if the hint points to damaged backups.
	if failure.Kind != fault.Unavailable && !strings.Contains(failure.Hint, member.DamageHint) {
		return err
	}

	for _, c := range l.candidates {
		if c.err == nil && c.GetPlan() != used.GetPlan() {
			return failure.Try("--plan %s for the copy in store %s, or %s", c.GetPlan(), c.GetStore(), cmp.Or(failure.Hint, "again"))
		}
	}
	return err
}
