package snapshots

import (
	"context"
	"path/filepath"
	"strings"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	"warren/feature/snapshots/holder"
	"warren/feature/snapshots/signed"
	"warren/feature/snapshots/status"
	"warren/node/controller"
	"warren/node/problem"
)

// listCopiesTimeout is how long the node's status waits for a controller to list the controllers'
// backups.
const listCopiesTimeout = time.Second

// describeControllerBackups returns, for the node's status, a sentence that says where the backups
// of the controllers are, and any problems with those backups. Controllers and admins' machines
// know all the locations. A member that holds such a backup reports it even when no controller
// answers.
func (s *Snapshots) describeControllerBackups(ctx context.Context) (summary string, problems []problem.Problem) {
	local := s.heldBackups.List()
	if list := s.listCopies(ctx); list != nil {
		summary, problems = status.AssessCopies(list, time.Now())
	} else if local.Newest != "" {
		problems = status.AssessHeldCopy(local.Newest, time.Now())
	}

	if local.Newest != "" {
		heldNote := "this machine holds a backup of the controller, which the recovery key opens: " + filepath.Join(local.Dir, local.Newest)
		summary = strings.TrimPrefix(summary+"; "+heldNote, "; ")
	}
	if local.BeforeRestore != "" {
		asideNote := "the last backup from before the controller's restore is in " + filepath.Join(local.Dir, holder.AsideFolder)
		summary = strings.TrimPrefix(summary+"; "+asideNote, "; ")
	}

	return summary, problems
}

// listCopies returns the list of the controllers' backups, which the API calls copies. It returns
// nil if this machine may not see the list, or if no controller that supports the call answers.
func (s *Snapshots) listCopies(ctx context.Context) (list *snapshotv1.ListResponse) {
	h := &s.member.Host
	ctx, cancel := context.WithTimeout(ctx, listCopiesTimeout)
	defer cancel()

	switch log := s.member.Trust(); {
	// A controller answers for itself, unless the records that it may show are filtered (Hides).
	case s.status != nil && log.IsController(h.Machine.ID) && !h.Machine.Shown().Hides():
		list, _ = s.status.Copies(ctx, &snapshotv1.Nothing{}) // it never fails
	case signed.IsAdminMachine(h.Machine.ID, log) && h.Controllers.Reachable():
		// The error is ignored, because the status already reports a controller that is down or
		// outdated.
		list, _ = controller.Client(h.Controllers, snapshotv1connect.NewStatusServiceClient).Copies(ctx, &snapshotv1.Nothing{})
	}
	return list
}
