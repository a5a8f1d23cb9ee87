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

// copiesWait is how long a status waits for a controller to say where its backups are.
const copiesWait = time.Second

// controllerBackup says where the backups of the controllers are. Controllers and admins' machines know
// them all. A holder knows its own, also when no controller is left to ask.
func (s *Snapshots) controllerBackup(ctx context.Context) (whereabouts string, problems []problem.Problem) {
	own := s.held.List()
	if list := s.listCopies(ctx); list != nil {
		whereabouts, problems = status.Assess(list, time.Now())
	} else if own.Newest != "" {
		problems = status.AssessOwn(own.Newest, time.Now())
	}

	if own.Newest != "" {
		held := "this machine holds a backup of the controller, which the recovery key opens: " + filepath.Join(own.Dir, own.Newest)
		whereabouts = strings.TrimPrefix(whereabouts+"; "+held, "; ")
	}
	if own.BeforeRestore != "" {
		aside := "the last backup from before the controller's restore is in " + filepath.Join(own.Dir, holder.AsideFolder)
		whereabouts = strings.TrimPrefix(whereabouts+"; "+aside, "; ")
	}
	return whereabouts, problems
}

// listCopies returns nil if this machine may not know, or no controller of this version answers.
func (s *Snapshots) listCopies(ctx context.Context) (list *snapshotv1.ListResponse) {
	h := &s.member.Host
	ctx, cancel := context.WithTimeout(ctx, copiesWait)
	defer cancel()

	switch log := s.member.Trust(); {
	case s.status != nil && log.IsController(h.Machine.ID) && !h.Machine.Shown().Hides():
		list, _ = s.status.Copies(ctx, &snapshotv1.Nothing{}) // it never fails
	case signed.IsAdminMachine(h.Machine.ID, log) && h.Controllers.Reachable():
		// Other problems report a controller that is down or older.
		list, _ = controller.Client(h.Controllers, snapshotv1connect.NewStatusServiceClient).Copies(ctx, &snapshotv1.Nothing{})
	}
	return list
}
