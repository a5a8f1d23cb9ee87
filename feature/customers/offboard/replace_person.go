package offboard

import (
	"context"
	"encoding/hex"
	"fmt"

	customerv1 "warren/api/warren/customer/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/node/directory"
	"warren/node/fault"
)

// replacePerson approves a waiting technician under the name of an earlier one, and revokes the
// earlier one if necessary. Everything that is tied to the name passes to the new technician.
// Everything that is tied to the old key does not.
func (r *replacement) replacePerson(ctx context.Context, req *customerv1.ReplaceRequest) (*customerv1.Replacement, error) {
	old, err := r.findOldPerson(req.GetOld())
	if err != nil {
		return nil, err
	}
	oldID := hex.EncodeToString(old.Key)
	out := &customerv1.Replacement{Successor: r.claim.GetId(), Old: oldID, Name: r.claim.GetName(), Person: old.Name}

	if err := r.planRevocationOf(ctx, old); err != nil {
		return nil, err
	}
	note := fmt.Sprintf("is approved, and its technician becomes %s, with the grants, groups and tickets of that name", old.Name)
	r.plan.addItem(&item{Kind: "claim", Name: r.claim.GetName(), Id: r.claim.GetId(), Note: note}, func(ctx context.Context) error {
		approved, err := r.needs.Invites.Approve(ctx, &warrenv1.ApproveRequest{Id: r.claim.GetId(), Shown: r.claim.GetShown(), Replaces: old.Name})
		out.Addresses = approved.GetAddresses()
		out.Name = approved.GetName()
		return err
	})
	r.plan.keepItem(&item{Kind: "key", Name: old.Name, Id: oldID, Note: fmt.Sprintf(
		"mandates and secrets have to be given again; for standing work: warren technicians remove %.16s --take-over", oldID)})

	if err := r.plan.checkShown(req.GetShown()); err != nil {
		return nil, err
	}
	if !req.GetDryRun() {
		if err := r.runActions(ctx, len(r.plan.items)); err != nil {
			return nil, err
		}
	}

	out.Items = r.plan.items
	out.Left = r.plan.kept
	out.Shown = r.plan.digest()
	return out, nil
}

// findOldPerson finds the technician to be replaced, by name, by ID, or by the machine that they
// work from. It fails if the claim may not replace that technician.
func (r *replacement) findOldPerson(nameOrID string) (trust.Technician, error) {
	log := r.trustLog()
	old, found := r.findTechnician(nameOrID)
	if d, err := directory.Find(log.Unfiltered(), nameOrID); !found && err == nil {
		old, found = log.TechnicianOfNode(d.ID)
	}

	switch {
	case !found:
		return old, fault.New(fault.NotFound, "%s joins with a technician, and %.70q is neither a technician nor the machine of one", r.claim.GetName(), nameOrID).Try("warren technicians").
			Says(fault.NoSuchName, nameOrID)
	case log.NameOrID(old) != old.Name:
		return old, fault.New(fault.Conflict, "the name %s has been handed over already", old.Name).Try("--replaces %s, to replace whoever has it now", old.Name).
			Says(fault.DoneAlready)
	case old.Node == r.caller.Self && !old.Revoked:
		return old, fault.New(fault.Invalid, "you cannot approve your own replacement").Try("again on another admin's machine").Says(fault.OwnRequest)
	}

	if err := old.CheckSuccessor(r.claim.GetServiceAccount()); err != nil {
		return old, fault.New(fault.Invalid, "%w", err).Try("warren approve without --replaces")
	}
	return old, nil
}

// planRevocationOf plans to revoke a technician as "warren revoke" would, unless they are revoked
// already.
func (r *replacement) planRevocationOf(ctx context.Context, old trust.Technician) error {
	if old.Revoked {
		return nil
	}
	req := &warrenv1.RevokeRequest{Target: old.Name, Technician: true, Reason: "replaced by " + r.claim.GetId(), DryRun: true}
	preview, err := r.needs.Nodes.Revoke(ctx, req)
	if err != nil {
		return err
	}

	note := "is revoked for good"
	req.DryRun = false
	if machine := preview.GetMachine(); machine.GetStays() != "" {
		req.KeepMachine = true
		r.plan.keepItem(&item{Kind: "machine", Name: machine.GetName(), Id: machine.GetId(), Note: "stays in the mesh (" + machine.GetStays() + ")"})
	} else if machine != nil {
		note += ", with the machine " + machine.GetName()
	}

	r.plan.addItem(&item{Kind: "technician", Name: old.Name, Id: preview.GetId(), Note: note}, func(ctx context.Context) error {
		_, err := r.needs.Nodes.Revoke(ctx, req)
		return err
	})
	return nil
}
