package manage

import (
	"context"

	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/document"
	"warren/node/records"
)

// PlansAffectedBy lists the plans that select a site which is being renamed, each with a function
// that updates the plan.
//
// Two kinds of plan get no such function, and are left to a person. One has stopped because its
// author is no longer an admin, and signing it would start it again. The other would select more
// machines under the new name.
func (s Service) PlansAffectedBy(ctx context.Context, r records.Rename) (dependents []records.Dependent, _ error) {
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
