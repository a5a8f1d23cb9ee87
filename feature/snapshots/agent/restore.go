package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/staging"
	"warren/node/fault"
)

// stagesFolder is the state folder that holds the staging.Journal.
const stagesFolder = "stages"

// restore is one restore onto this machine.
type restore struct {
	repo        restic.Repository
	snapshotIDs []string
	permit      *snapshotv1.Permit
	journal     staging.Journal
	log         *slog.Logger
	// send reports progress to the caller. Its error may be ignored, since the context ends too if
	// the caller is gone.
	send func(*snapshotv1.Progress) error

	stages []*staging.Stage
	trees  []stagedTree
	// fetched sums up the counts of the finished runs of restic.
	fetched restic.Result
	report  staging.Report
	// incomplete is true if some file could not be fetched.
	incomplete bool
	// readError describes a failure to read from the store. It is empty if there was none.
	readError string
}

// run fetches all wanted files, and only then moves them into place. If it returns an error,
// nothing was restored unless the error says so. Failures of single files are not returned, but
// recorded in r.report.
func (r *restore) run(ctx context.Context) error {
	defer func() {
		for _, stage := range r.stages {
			if err := stage.Close(); err != nil {
				r.log.Warn("the folder of a restore was not removed", "err", err)
			}
		}
	}()

	if err := r.fetchAll(ctx); err != nil {
		if errors.Is(err, restic.ErrFailed) {
			r.readError = err.Error()
			return fault.New(fault.Internal, "nothing was restored: %w", err).Try(member.DamageHint)
		}
		return fault.New(fault.KindOf(err), "nothing was restored: %w", err).Try("%s", fault.Of(err).Hint)
	}

	r.incomplete = len(r.report.Failed) > 0
	if r.incomplete && !slices.ContainsFunc(r.trees, stagedTree.hasFile) {
		return nil // place nothing, since empty folders would look like a successful restore
	}

	overwrite := r.permit.GetOverwrite() && !r.mustKeepExisting()
	accountsBefore := staging.LocalAccounts()
	if r.matchesOwnersByName() {
		if err := r.matchOwners(ctx, overwrite); err != nil {
			r.warnOfReassignedIDs(accountsBefore)
			return r.ownersError(err)
		}
	}

	for _, tree := range r.trees {
		tree.stage.Place(ctx, tree.Tree, overwrite)
	}
	r.warnOfReassignedIDs(accountsBefore)
	return nil
}

// mustKeepExisting reports whether existing files must not be replaced. After an incomplete fetch,
// replacing them would mix older and newer files, which needs the user's consent (--keep-going).
func (r *restore) mustKeepExisting() bool { return r.incomplete && !r.permit.GetKeepGoing() }

// sendOutcome sends the last messages of a restore that has run. If some files have failed, it
// sends the failures and returns an error. It sets no State then, since the caller treats any State
// as success.
func (r *restore) sendOutcome() error {
	outcome := &snapshotv1.Progress{
		Files: r.report.Files, Bytes: r.report.Bytes, TotalBytes: r.fetched.TotalBytes, Skipped: r.report.Skipped,
		Reason: joinWarnings(r.report.Warnings()),
	}
	if len(r.report.Failed) == 0 {
		outcome.State = member.OK
		return r.send(outcome)
	}

	const failuresPerMessage = 50
	paths := slices.Sorted(maps.Keys(r.report.Failed))
	for batch := range slices.Chunk(paths, failuresPerMessage) {
		message := proto.CloneOf(outcome)
		for _, path := range batch {
			message.Failures = append(message.Failures, &snapshotv1.Failure{Path: restic.ReportedPath(path), Reason: restic.ReportedPath(r.report.Failed[path])})
		}
		if err := r.send(message); err != nil {
			return err
		}
	}
	return r.failuresError(paths)
}

// joinWarnings puts each warning on a line of its own. It replaces newlines inside a warning, so
// that a file name cannot forge a line.
func joinWarnings(warnings []string) string {
	for i := range warnings {
		warnings[i] = strings.ReplaceAll(restic.ReportedPath(warnings[i]), "\n", "?")
	}
	return strings.Join(warnings, ";\n")
}

// failuresError returns the error that sums up the failed paths of a restore.
func (r *restore) failuresError(paths []string) error {
	message := fmt.Sprintf("%.200s was not restored", restic.ReportedPath(paths[0]))
	if len(paths) > 1 {
		message = fmt.Sprintf("%d files or folders were not restored", len(paths))
	}

	kind := fault.Internal
	hint := "again after removing the cause, or another folder"
	if slices.ContainsFunc(paths, func(path string) bool { return isDiskFull(r.report.Failed[path]) }) {
		kind = fault.Conflict
		message += ", since a disk has no room"
		hint = "again after making room, or with fewer paths"
	} else if r.readError != "" {
		hint = member.DamageHint
	}

	if r.mustKeepExisting() && (r.permit.GetOverwrite() || r.report.Skipped > 0) {
		message += "; no existing file was replaced, so that files of two ages are not mixed"
		hint = "--overwrite with --keep-going to replace them all the same, or " + hint
	}
	return fault.New(kind, "%s", message).Try("%s", hint)
}

// isDiskFull reports whether an error's text, from Linux or Windows, says that a disk is full.
func isDiskFull(reason string) bool {
	reason = strings.ToLower(reason)
	return strings.Contains(reason, "no space left") || strings.Contains(reason, "not enough space") || strings.Contains(reason, "quota exceeded")
}
