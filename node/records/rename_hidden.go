package records

import (
	"context"
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/view"
)

// A manager renames machines, but may read neither the schedules and the alert rules nor all searches
// and jobs. So a controller looks through those, and says only whether any is in the way.

// RenameService implements the service of that name on a controller.
type RenameService struct {
	Roster func() *fleet.Roster
	View   *view.Cache
	// Dependents lists all dependents of a machine's rename, whoever may see them.
	Dependents func(context.Context, Rename) ([]Dependent, error)
}

// Check implements RenameService. Both names have to be the manager's to use, so that the answers
// tell nothing of other customers' machines.
func (s RenameService) Check(ctx context.Context, req *warrenv1.CheckRenameRequest) (*warrenv1.CheckRenameResponse, error) {
	log := s.View.Now().Log
	d, known := log.DeviceByName(req.GetDevice())
	customer := identity.CustomerCode(d.Customer)
	caller, _ := log.TechnicianByName(s.Roster().Scope(rpc.RequestHeader(ctx)).Name)
	allows := func(m trust.Mandate) bool { return m.Customer == customer && m.CheckName(req.GetName()) == nil }
	if !known || !identity.ValidName(req.GetName()) || !slices.ContainsFunc(log.Mandates(caller.Key), allows) {
		return nil, fault.New(fault.Denied, "the controller knows of no mandate by which you can rename %.70q to %.70q", req.GetDevice(), req.GetName()).
			Try("again in a moment, or ask an admin")
	}

	dependents, err := s.Dependents(ctx, Rename{Old: []string{d.Name}, New: req.GetName(), Customer: customer})
	if err != nil {
		return nil, err
	}
	if len(dependents) > 0 {
		return nil, fault.New(fault.Conflict, "%q cannot be renamed, because a saved search, job, schedule or alert rule that is hidden from you names it", d.Name).
			Try("ask an admin to rename it").Says(fault.NamedByHidden, d.Name)
	}
	return &warrenv1.CheckRenameResponse{}, nil
}

// checkHiddenDependents has a controller check a manager's renames.
func (e *Editor) checkHiddenDependents(ctx context.Context, renames []Rename) error {
	for _, r := range renames {
		if r.IsSite {
			continue // only admins can sign that
		}
		service := controller.Client(e.Documents.Controllers, warrenv1connect.NewRenameServiceClient)
		_, err := service.Check(ctx, &warrenv1.CheckRenameRequest{Device: r.Old[0], Name: r.New})
		if err != nil && fault.Of(err).Reason == controller.TooOld {
			return fault.New(fault.Unavailable, "the controllers are too old to tell whether anything that is hidden from you names %q", r.Old[0]).
				Try("ask an admin to rename it, or to upgrade a controller").Says(fault.ControllersOutdated)
		} else if err != nil {
			return err
		}
	}
	return nil
}
