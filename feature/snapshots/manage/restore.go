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

// Restore implements SnapshotService. It signs one permit, and sends it first to the store, which
// admits the target, and then to the target, which fetches the files. A restore that has left files out
// ends with an outcome that is partial or failed, and then with an error.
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
	l, err := s.newLookup(ctx, key, req.GetWanted())
	if err == nil {
		_, err = s.reach(ctx, target.ID.String())
	}
	if err != nil {
		return err
	}

	var backup *snapshotv1.Backup
	var permit *warrenv1.Statement
	chosen, err := l.firstThatWorks(func(row *snapshotv1.Row) (err error) {
		backup, permit, err = l.admit(ctx, row, l.draftRestore(req, row, target))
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
		if progress.GetState() != "" {
			progress.Reason = joinNotes(progress.GetReason(), l.explainChoice(chosen), noteOnPartial(backup), s.noteOnOwners(req, chosen.Row, target))
		}
		_ = stream.Send(progress) // if the caller is gone, ctx ends too
	}
	if req.GetDryRun() {
		send(&snapshotv1.Progress{State: member.OK, Reason: l.previewOwners(ctx, req, chosen.Row, permit, target)})
		return nil
	}
	return l.offerOtherCopy(s.followRestore(ctx, target, permit, send), chosen)
}

func (l *lookup) draftRestore(req *snapshotv1.RestoreRequest, row *snapshotv1.Row, target trust.Device) *snapshotv1.Permit {
	draft := &snapshotv1.Permit{
		At: l.at, Paths: l.paths, Dir: req.GetDir(), Overwrite: req.GetOverwrite(), KeepGoing: req.GetOverwrite() && req.GetKeepGoing(),
		// The target stages the files near the first wanted path, or else near the plan's first path.
		Near: slices.Concat(l.paths, row.GetPaths(), []string{"/"})[0],
	}
	if !req.GetDryRun() {
		draft.Target = target.ID.String()
		draft.NumericOwners = req.GetNumericOwners() && !l.restoresOnlyNumbers(target)
	}
	return draft
}

// restoresOnlyNumbers reports whether a machine has said that it is too old to restore owners by name.
func (s Service) restoresOnlyNumbers(target trust.Device) bool {
	older, _ := s.Host.Machine.View.Unready(command.OwnersByNameSince, s.Host.Machine.ID)
	return slices.Contains(older, target.Name)
}

// previewOwners returns what a restore would say about owners. permit is that of the dry run.
func (l *lookup) previewOwners(ctx context.Context, req *snapshotv1.RestoreRequest, row *snapshotv1.Row, permit *warrenv1.Statement, target trust.Device) string {
	if req.GetNumericOwners() || l.restoresOnlyNumbers(target) {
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
	forTarget := &snapshotv1.Permit{Work: snapshotv1.Work_WORK_RESTORE, Target: target.ID.String()}
	if permit, err = signed.SignPermit(forTarget, l.Host.Machine.Mesh, l.key, time.Now()); err != nil {
		return notCompared(err)
	}
	compared, err := l.AgentClient(target.ID).CompareOwners(ctx, &snapshotv1.CompareOwnersRequest{Permit: permit, Owners: owners})
	if err != nil {
		return notCompared(err)
	}

	replacesAccounts := owners.GetHasPasswd() && req.GetOverwrite() && path.Clean(req.GetDir()) == "/"
	if replacesAccounts && compared.GetReason() != "" {
		return "the restore brings /etc/passwd back and goes by it, so files that are not restored can change owners; until then, " + compared.GetReason()
	}
	return compared.GetReason()
}

func (s Service) noteOnOwners(req *snapshotv1.RestoreRequest, row *snapshotv1.Row, target trust.Device) string {
	if req.GetNumericOwners() || row.GetNode() == target.ID.String() || !s.restoresOnlyNumbers(target) {
		return ""
	}
	return target.Name + " runs an older version, which gives files to whoever has their saved numbers there; upgrade it, and restore with --overwrite"
}

func noteOnPartial(backup *snapshotv1.Backup) string {
	if !backup.GetPartial() {
		return ""
	}
	return strings.TrimSuffix("this backup is partial, so files may be missing from it: "+backup.GetOmissions(), ": ")
}

// followRestore starts the restore on its target, and passes the progress on. Each piece of the list of
// failures has the final counts, so the last piece becomes the outcome.
func (s Service) followRestore(ctx context.Context, target trust.Device, permit *warrenv1.Statement, send func(*snapshotv1.Progress)) error {
	from, err := rpc.Open(s.AgentClient(target.ID).Restore(ctx, permit))
	if err != nil {
		return err
	}

	var outcome *snapshotv1.Progress
	err = forwardProgress(from, target.Name, func(progress *snapshotv1.Progress) {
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

// offerOtherCopy names another plan after a restore has failed on the store's side. It does not go on
// with that plan by itself, which would mix files of two ages.
func (l *lookup) offerOtherCopy(err error, used *candidate) error {
	if err == nil {
		return nil
	}
	failure := fault.Of(err)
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
