package main

import (
	"context"
	"strings"

	customerv1 "warren/api/warren/customer/v1"
	"warren/internal/shellword"
	"warren/node/client"
)

type revokedGroupJSON struct {
	Selector string `json:"selector"`
	DryRun   bool   `json:"dry_run"`
	// Outcome is `entered` if the controllers have recorded the revocation, `spreading` if none answered, and
	// empty with `--dry-run`.
	Outcome string `json:"outcome"`
	// Revoked and `left` have items like `ended` and `left` of [customers offboard](#customers-offboard),
	// which explains `kind` and `note`.
	Revoked []endedItemJSON `json:"revoked"`
	Left    []endedItemJSON `json:"left"`
}

// namesGroup tells a tag, a site or a customer from a name or an address.
func namesGroup(word string) bool {
	kind, _, found := strings.Cut(word, ":")
	isGroupKind := kind == "tag" || kind == "site" || kind == "customer"
	return found && isGroupKind
}

// revokeGroup is warren revoke for a tag, a site or a customer.
func (a *app) revokeGroup(ctx context.Context, c *client.Local, selector, reason string, dry bool) error {
	r, err := a.revokeShown(ctx, c, selector, reason, dry)
	if err != nil || !a.json {
		return err
	}
	// JSON of revoke: This second object is printed instead of the first if you name a group: `tag:T`,
	// `site:S` or `customer:C`.
	return a.printJSON(revokedGroupJSON{selector, dry, r.GetOutcome(), endedItemsJSON(r.GetItems()), endedItemsJSON(r.GetLeft())})
}

// revokeShown shows the members of a group, asks, and revokes those that it has shown.
func (a *app) revokeShown(ctx context.Context, c *client.Local, selector, reason string, dry bool) (*customerv1.Offboarding, error) {
	req := &customerv1.RevokeGroupRequest{Selector: selector, Reason: reason, DryRun: true}
	r, err := c.Offboarding.Revoke(ctx, req)
	if err != nil {
		return nil, err
	}
	if err := a.showEnding(r); err != nil {
		return nil, err
	}
	if code, ok := strings.CutPrefix(selector, "customer:"); ok {
		a.say("Their invites, jobs and sources stay. To export and end everything: %s customers offboard %s", a.self(), shellword.Quote(printable(code)))
	}
	if !a.yes {
		a.sayWhatStopsWithGroup(ctx, c, r)
	}
	what := strings.Join(mapped(byKind(r.GetItems()), func(row []string) string { return row[1] + " " + row[0] }), ", ")
	if dry {
		a.say("Would revoke %s.", what)
	} else {
		if err := a.confirm("Revoke " + what + " for good?"); err != nil {
			return nil, err
		}
		req.DryRun = false
		req.Shown = r.GetShown()
		if r, err = c.Offboarding.Revoke(ctx, req); err != nil {
			return nil, err
		}
		a.say("Revoked %s.", what)
	}
	if r.GetOutcome() == "spreading" {
		a.say("No controller answers. The revocations apply on this machine and are spreading from machine to machine; the controllers record them when they are back.")
	}
	if a.yes { // a revocation that is decided does not wait for the controllers' answers
		a.sayWhatStopsWithGroup(ctx, c, r)
	}
	return r, nil
}

func (a *app) sayWhatStopsWithGroup(ctx context.Context, c *client.Local, group *customerv1.Offboarding) {
	names := mapped(itemsOfKind(group, "technician"), (*endedItem).GetName)
	for _, name := range names {
		a.sayWhatStops(ctx, c, name, names...)
	}
}
