package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

type listedJSON struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Voter     bool   `json:"voter"`
	Leader    bool   `json:"leader"`
	Reachable bool   `json:"reachable"`
}

func controllerOut(c *warrenv1.ListedController) listedJSON {
	return listedJSON{
		ID: c.GetId(), Name: c.GetName(), Voter: c.GetVoter(), Leader: c.GetLeader(), Reachable: c.GetReachable(),
	}
}

func newControllers(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "controllers",
		Short: "List the controllers",
		Long: `List the controllers. They store what all machines agree on. A change needs more
than half of the voters: with three voters one may fail, with five two.

To add a controller, create a link with warren invite --role controller. Once
the machine has joined, make it a voter with warren controllers add.`,
		Example: "  warren controllers\n  warren controllers add hq-2\n  warren controllers remove hq-1",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Controllers.List(ctx, &warrenv1.ListControllersRequest{})
			if err != nil {
				return err
			}
			out := []listedJSON{}
			var rows [][]string
			for _, one := range r.GetControllers() {
				out = append(out, controllerOut(one))
				rows = append(rows, []string{printable(one.GetName()), controllerState(one), onlineWord(one.GetReachable()), fmt.Sprintf("%.8s", one.GetId())})
			}
			if a.json {
				// JSON of controllers.
				return a.printJSON(out)
			}
			return a.table([]string{"NAME", "STATE", "ONLINE", "ID"}, rows)
		}),
	}
	cmd.AddCommand(newControllersAdd(a), newControllersRemove(a), newControllersRecover(a), newControllersFind(a), newControllersGiveUp(a))
	return cmd
}

func controllerState(c *warrenv1.ListedController) string {
	switch {
	case c.GetLeader():
		return "leader"
	case c.GetVoter():
		return "voter"
	}
	return "non-voter"
}

func newControllersAdd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "add NODE",
		Short: "Make a controller a voter",
		Long: `Make a machine that joined with the role controller a voter. The command returns
once the machine has caught up.`,
		Example:           "  warren controllers add hq-2",
		Args:              exactArgs("NODE"),
		ValidArgsFunction: a.completeArgs(devices),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			r, err := c.Controllers.Add(ctx, &warrenv1.AddControllerRequest{Node: args[0]})
			if err != nil {
				return err
			}
			if a.json {
				// JSON of controllers add.
				return a.printJSON(controllerOut(r.GetController()))
			}
			a.say("%s is now a voter.", printable(r.GetController().GetName()))
			a.sayVoters(r.GetVoters())
			return nil
		}),
	}
}

// sayVoters says what a number of voters can stand.
func (a *app) sayVoters(n uint32) {
	switch {
	case n == 1:
		a.say("There is one voter: while it is down, nothing can be changed.")
	case n == 2:
		a.say("There are two voters: while either is down, nothing can be changed. Add a third.")
	default:
		a.say("There are %d voters: the mesh can lose %d of them.", n, (n-1)/2)
	}
}

func newControllersRemove(a *app) *cobra.Command {
	var reason string
	var dry bool
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a controller for good",
		Long: `Remove a controller for good, whether or not it is running. To replace a failed
one, add the new one first. The machine stays in the mesh; warren revoke removes
it from there too.`,
		Example:           "  warren controllers remove hq-1\n  warren controllers remove hq-1 --reason 'disk failed' --yes",
		Args:              exactArgs("NODE"),
		ValidArgsFunction: a.completeArgs(devices),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			req := &warrenv1.RemoveControllerRequest{Node: args[0], Reason: reason, DryRun: true}
			r, err := c.Controllers.Remove(ctx, req)
			if err != nil {
				return err
			}
			name := printable(r.GetController().GetName())
			a.sayWhoMayBeStranded(ctx, c, name)
			if !dry {
				if err := a.confirm(fmt.Sprintf("Remove controller %s for good? That leaves %s.", name, count(uint64(r.GetVoters()), "voter"))); err != nil {
					return err
				}
				req.DryRun = false
				if r, err = c.Controllers.Remove(ctx, req); err != nil {
					return err
				}
			}
			if a.json {
				// JSON of controllers remove.
				return a.printJSON(struct {
					ID   string `json:"id"`
					Name string `json:"name"`
					// Voters is how many voters are left.
					Voters uint32 `json:"voters"`
					DryRun bool   `json:"dry_run"`
				}{r.GetController().GetId(), r.GetController().GetName(), r.GetVoters(), dry})
			}
			word := "is no longer a controller"
			if dry {
				word = "would no longer be a controller"
			}
			a.say("%s %s.", name, word)
			a.sayVoters(r.GetVoters())
			a.warnOfExposedSecrets(ctx, c)
			return nil
		}),
	}
	cmd.Flags().StringVar(&reason, "reason", "removed", "reason, recorded in the log that all members hold")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would happen, change nothing")
	return cmd
}

// sayWhoMayBeStranded names the machines and links that may know no other controller than the one that goes.
func (a *app) sayWhoMayBeStranded(ctx context.Context, c *client.Local, controller string) {
	ctx, cancel := context.WithTimeout(ctx, standingWait)
	defer cancel()
	machines, machinesErr := c.Node.Devices(ctx, &warrenv1.DevicesRequest{})
	invites, invitesErr := c.Invites.List(ctx, &warrenv1.ListInvitesRequest{})
	if err := cmp.Or(machinesErr, invitesErr); err != nil {
		a.say("It is not known which machines and links depend on %s: %s", controller, printable(fault.Of(err).Message))
	}

	var away, links []string
	for _, d := range machines.GetDevices() {
		if !d.GetOnline() && !d.GetRevoked() && slices.Contains([]string{"device", "gateway", "technician"}, d.GetRole()) {
			away = append(away, d.GetName())
		}
	}
	for _, invite := range invites.GetInvites() {
		if invite.GetState() == "open" {
			links = append(links, invite.GetId())
		}
	}

	if len(away) > 0 {
		a.say("These machines are not online, and may know only %s: %s. Give its address to another controller, which they then verify and follow.", controller, printable(fault.FirstNames(away)))
	}
	if len(links) > 0 {
		a.say("Links and installers that name no other controller stop working. Replace those of these open invites: %s.", fault.FirstNames(links))
	}
}
