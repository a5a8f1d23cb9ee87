package manage

import (
	"context"

	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/document"
	"warren/node/records"
)

// PlansAt lists the plans that select a renamed site. One that has stopped with its author cannot follow,
// since signing it would start it again.
func (s Service) PlansAt(ctx context.Context, r records.Rename) (dependents []records.Dependent, _ error) {
	if !r.IsSite {
		return nil, nil
	}

	plans, err := s.Host.Documents.List(ctx, document.BackupPlan)
	for _, v := range plans {
		plan := &snapshotv1.Plan{}
		if proto.Unmarshal(v.GetBody(), plan) != nil {
			continue
		}
		sites, changed := r.InSites(plan.GetScope().GetSites())
		if !changed {
			continue
		}

		plan.Scope.Sites = sites
		d := records.Dependent{What: records.Describe("backup plan", v.GetName())}
		if s.Host.Documents.IsByAdmin(v) && !r.SelectsMore() {
			d.Follow = func(ctx context.Context) error {
				defer s.SyncNow(ctx)
				return s.Host.Documents.SigningWith(v, plan)(ctx)
			}
		}
		dependents = append(dependents, d)
	}
	return dependents, err
}
