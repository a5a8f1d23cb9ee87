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

// stagesFolder is the state folder of the staging.Journal.
const stagesFolder = "stages"

// restore is one restore onto this machine.
type restore struct {
	repo      restic.Repository
	snapshots []string
	permit    *snapshotv1.Permit
	journal   staging.Journal
	log       *slog.Logger
	// send reports progress. If the caller is gone, the context ends too.
	send func(*snapshotv1.Progress) error

	stages []*staging.Stage
	trees  []stagedTree
	// fetched sums up the runs of restic that have ended.
	fetched restic.Result
	report  staging.Report
	// incomplete is set if something could not be fetched, and readError if that lies with the store.
	incomplete bool
	readError  string
}

// run fetches all wanted files, and only then moves them into place. After an error, nothing was
// restored but what the error names. Files that fail by themselves are no error, and are in the report.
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
		return nil // the folders alone would look like a restore
	}

	overwrite := r.permit.GetOverwrite() && !r.keepsExisting()
	accountsBefore := staging.LocalAccounts()
	if r.goesByName() {
		if err := r.matchOwners(ctx, overwrite); err != nil {
			r.warnOfReassignedNumbers(accountsBefore)
			return r.errOwners(err)
		}
	}
	for _, tree := range r.trees {
		tree.stage.Place(ctx, tree.Tree, overwrite)
	}
	r.warnOfReassignedNumbers(accountsBefore)
	return nil
}

// keepsExisting reports whether replacing files would mix two ages of the data without consent.
func (r *restore) keepsExisting() bool { return r.incomplete && !r.permit.GetKeepGoing() }

// sendOutcome ends the stream of a restore that has run. One with failures ends with an error and not
// with a state, since the caller takes every state for success.
func (r *restore) sendOutcome() error {
	outcome := &snapshotv1.Progress{
		Files: r.report.Files, Bytes: r.report.Bytes, TotalBytes: r.fetched.TotalBytes, Skipped: r.report.Skipped,
		Reason: joinWarnings(r.report.Warnings()),
	}
	if len(r.report.Failed) == 0 {
		outcome.State = member.OK
		return r.send(outcome)
	}

	const failuresInMessage = 50
	paths := slices.Sorted(maps.Keys(r.report.Failed))
	for some := range slices.Chunk(paths, failuresInMessage) {
		piece := proto.CloneOf(outcome)
		for _, path := range some {
			piece.Failures = append(piece.Failures, &snapshotv1.Failure{Path: restic.ReportedPath(path), Reason: restic.ReportedPath(r.report.Failed[path])})
		}
		if err := r.send(piece); err != nil {
			return err
		}
	}
	return r.errFailed(paths)
}

// joinWarnings gives each warning a line. The name of a file cannot begin another.
func joinWarnings(warnings []string) string {
	for i := range warnings {
		warnings[i] = strings.ReplaceAll(restic.ReportedPath(warnings[i]), "\n", "?")
	}
	return strings.Join(warnings, ";\n")
}

// errFailed sums up the failures of a restore.
func (r *restore) errFailed(paths []string) error {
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

	if r.keepsExisting() && (r.permit.GetOverwrite() || r.report.Skipped > 0) {
		message += "; no existing file was replaced, so that files of two ages are not mixed"
		hint = "--overwrite with --keep-going to replace them all the same, or " + hint
	}
	return fault.New(kind, "%s", message).Try("%s", hint)
}

// isDiskFull recognises a full disk in the text of an error, on Linux and on Windows.
func isDiskFull(reason string) bool {
	reason = strings.ToLower(reason)
	return strings.Contains(reason, "no space left") || strings.Contains(reason, "not enough space") || strings.Contains(reason, "quota exceeded")
}
