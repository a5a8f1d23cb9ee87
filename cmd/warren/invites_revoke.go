package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

// sayLongLink says what a link of over seven days means, and what to do if it leaks.
func (a *app) sayLongLink(id string) {
	a.say("")
	a.say("Its machines are monitored, but get no jobs and open no connections until you confirm them: %s approve --all --invite %s", a.self(), id)
	a.say("Whoever has the link can read the trust log and the policy, which name all machines and customers. A link with --lasting reveals neither.")
	a.say("If it leaks: %s invites revoke %s --machines --keep-confirmed", a.self(), id)
}

type revokedInviteJSON struct {
	ID string `json:"id"`
	// State is `revoked`. With `--dry-run` it is the state that the invite has in [invites](#invites).
	State string `json:"state"`
	// Revoked and `dry_run` are there exactly if you give `--machines`. The list has the machines of the
	// invite that are revoked with it.
	Revoked []endedItemJSON `json:"revoked,omitzero"`
	DryRun  *bool           `json:"dry_run,omitempty"`
}

// inviteRevocation is one call of invites revoke.
type inviteRevocation struct {
	*app
	machines, keepConfirmed, dry bool
}

func newInvitesRevoke(a *app) *cobra.Command {
	r := &inviteRevocation{app: a}
	cmd := &cobra.Command{
		Use:   "revoke ID",
		Short: "Cancel an invite, so that its link no longer works",
		Long: `Cancel an invite, so that its link no longer works. Admins can cancel any
invite, and every technician their own.

The machines that have joined with it stay, unless an admin gives --machines.
The command then cancels the invite, lists its machines and asks before it
revokes them for good.`,
		Example: "  warren invites revoke 1a2b3c4d5e6f7a8b\n  warren invites revoke 1a2b3c4d5e6f7a8b --machines --keep-confirmed",
		Args:    exactArgs("ID"),
		RunE:    a.asking(r.run),
	}
	f := cmd.Flags()
	f.BoolVar(&r.machines, "machines", false, "also revoke the machines that it has let in")
	f.BoolVar(&r.keepConfirmed, "keep-confirmed", false, "with --machines: revoke only the unconfirmed ones")
	f.BoolVar(&r.dry, "dry-run", false, "show what would be revoked, change nothing")
	return cmd
}

func (r *inviteRevocation) run(ctx context.Context, c *client.Local, args []string) error {
	if r.keepConfirmed && !r.machines {
		return fault.New(fault.Invalid, "--keep-confirmed goes with --machines").Try("again with --machines")
	}
	if r.machines && helper(ctx, c) != "" {
		return fault.New(fault.Denied, "only an admin revokes the machines of an invite").Try("again without --machines, or ask an admin")
	}
	id, state, err := r.cancel(ctx, c, args[0])
	if err != nil {
		return err
	}
	out := revokedInviteJSON{ID: id, State: state}
	if r.machines {
		revoked, err := r.revokeMachines(ctx, c, id)
		if err != nil {
			return err
		}
		out.Revoked = endedItemsJSON(revoked)
		out.DryRun = new(r.dry)
	}
	if r.json {
		// JSON of invites revoke.
		return r.printJSON(out)
	}
	return nil
}

// cancel revokes the invite that word names, unless this is a dry run. It gives its whole ID and its state.
func (r *inviteRevocation) cancel(ctx context.Context, c *client.Local, word string) (id, state string, _ error) {
	if !r.dry {
		revoked, err := c.Invites.Revoke(ctx, &warrenv1.RevokeInviteRequest{Id: word})
		if err == nil && !r.json {
			r.say("Revoked invite %s.", revoked.GetId())
		}
		return revoked.GetId(), "revoked", err
	}
	list, err := c.Invites.List(ctx, &warrenv1.ListInvitesRequest{})
	if err != nil {
		return "", "", err
	}
	found := slices.DeleteFunc(list.GetInvites(), func(i *warrenv1.InviteInfo) bool { return !strings.HasPrefix(i.GetId(), strings.ToLower(word)) })
	if len(found) != 1 {
		return "", "", fault.New(fault.NotFound, "%d invites match %.40q", len(found), word).Try("warren invites, then use the full ID")
	}
	r.say("Would revoke invite %s.", found[0].GetId())
	return found[0].GetId(), found[0].GetState(), nil
}

func (r *inviteRevocation) revokeMachines(ctx context.Context, c *client.Local, id string) ([]*endedItem, error) {
	selector := "invite:" + id
	if r.keepConfirmed {
		selector = "unconfirmed:" + id
	}
	revoked, err := r.revokeShown(ctx, c, selector, "the invite "+id+" was revoked", r.dry)
	if fault.KindOf(err) == fault.NotFound {
		r.say("No such machine of the invite is in the mesh.")
		return nil, nil
	}
	return revoked.GetItems(), err
}
