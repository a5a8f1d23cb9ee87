package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	customerv1 "warren/api/warren/customer/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

// replacedJSON begins with the keys of a plain approval.
type replacedJSON struct {
	ID         string   `json:"id"`
	Name       string   `json:"name"`
	Addresses  []string `json:"addresses"`
	Person     string   `json:"person"`
	NeedsGrant bool     `json:"needs_grant"`
	Until      string   `json:"until"`
	// Replaces is the old machine's ID, or the old technician's key.
	Replaces string `json:"replaces"`
	DryRun   bool   `json:"dry_run"`
	// Items has the steps of the replacement, and then what is not handed over. An item's `kind` is as in
	// [customers offboard](#customers-offboard), or a further one such as `record` or `key`. Its `note` is a
	// remark in English.
	Items []standingJSON `json:"items"`
}

// approveReplacing shows what a new machine takes over from an old one, asks, and has the node do that.
func (a *app) approveReplacing(ctx context.Context, c *client.Local, successor, old string, dry bool) error {
	claim, err := findClaim(ctx, c.Invites.Pending, successor)
	if err != nil && fault.KindOf(err) != fault.NotFound { // the successor may be a member already
		return err
	}
	req := &customerv1.ReplaceRequest{Successor: cmp.Or(claim.GetId(), validText(successor)), ClaimShown: claim.GetShown(), Old: validText(old), DryRun: true}
	preview, err := c.Offboarding.Replace(ctx, req)
	if err != nil {
		return err
	}

	a.sayItems(fmt.Sprintf("%.8s takes the place of %s (%.8s):", preview.GetSuccessor(), printable(cmp.Or(preview.GetPerson(), preview.GetName())), preview.GetOld()), preview.GetItems())
	a.sayItems("These are not handed over:", preview.GetLeft())
	if d, _ := c.Node.Device(ctx, &warrenv1.DeviceRequest{Device: preview.GetOld()}); d.GetDevice().GetOnline() {
		a.say("warning: the old machine is online, and will be shut out. Check that you have named the right one.")
	}
	if preview.GetPerson() != "" && len(preview.GetItems()) > 0 {
		a.saySecretsKnownTo(ctx, c, preview.GetPerson())
	}
	if dry || len(preview.GetItems()) == 0 {
		return a.finishReplacement(preview, dry)
	}

	a.sayOnlyPoller(ctx, c, preview.GetName())
	question := "Replace it?"
	if claim != nil && !a.yes {
		if claim.GetPerson() != "" {
			claim.Person = preview.GetPerson()
			if i := indexOfWarning(claim, fault.RevokedNamesake); i >= 0 {
				claim.Warnings = slices.Delete(claim.Warnings, i, i+1)
			}
		}
		a.printClaim(claim)
		question = onlyIf(!claim.GetUnconfirmed(), "The new machine's screen has to show the same six words. ") + question
	}
	if err := a.confirm(question); err != nil {
		return err
	}

	req.Successor = preview.GetSuccessor()
	req.Old = preview.GetOld()
	req.Shown = preview.GetShown()
	req.DryRun = false
	done, err := c.Offboarding.Replace(ctx, req)
	if err == nil {
		err = a.finishReplacement(done, false)
	}
	if err != nil {
		a.say("The replacement is not complete. To go on with it: %s approve %.8s --replaces %.8s", a.self(), req.GetSuccessor(), req.GetOld())
	}
	return err
}

func (a *app) sayItems(heading string, items []*endedItem) {
	if len(items) > 0 {
		a.say("%s", heading)
		a.sayEach(layOut(mapped(items, func(it *endedItem) []string { return []string{it.GetKind(), it.GetName(), it.GetNote()} }), 0))
	}
}

// finishReplacement prints the outcome. It returns an error if an item has failed.
func (a *app) finishReplacement(r *customerv1.Replacement, dry bool) (failure error) {
	out := replacedJSON{ID: r.GetSuccessor(), Name: r.GetName(), Addresses: nonNil(r.GetAddresses()), Person: r.GetPerson(), Replaces: r.GetOld(), DryRun: dry, Items: []standingJSON{}}
	items := append(r.GetItems(), r.GetLeft()...)
	for i, one := range endedItemsJSON(items) {
		out.Items = append(out.Items, standingJSON{one, items[i].GetTaken()})
		if reason := items[i].GetError(); reason != "" {
			a.say("Left as it was: %s", printable(one.Kind+" "+one.Name+": "+reason))
			failure = fault.New(fault.Conflict, "%s has not taken everything over", r.GetName()).Try("again")
		}
	}

	switch {
	case a.json:
		// JSON of approve --replaces: The keys up to `until` are those of a plain [approval](#approve), but
		// `needs_grant` is always false and `until` is always empty.
		return cmp.Or(a.printJSON(out), failure)
	case len(r.GetItems()) == 0:
		a.say("%s (%.8s) is a member, and has nothing more to take over from %.8s.", printable(r.GetName()), r.GetSuccessor(), r.GetOld())
	case dry:
		a.say("Nothing was changed.")
	case r.GetPerson() != "":
		a.say("%s now works from %s (%.8s).", printable(r.GetPerson()), printable(r.GetName()), r.GetSuccessor())
	default:
		a.say("%s is now the machine %.8s.", printable(r.GetName()), r.GetSuccessor())
	}
	return failure
}

// indexOfWarning returns the index of a claim's warning with that code, or -1.
func indexOfWarning(p *warrenv1.PendingClaim, code fault.Code) int {
	return slices.IndexFunc(p.GetSaid(), func(s *warrenv1.Said) bool { return s.GetCode() == string(code) })
}
