package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/node/client"
	"warren/node/fault"
)

type exitChoiceJSON struct {
	Site     string   `json:"site"`
	Name     string   `json:"name"`
	Tags     []string `json:"tags"`
	Gateways []string `json:"gateways"`
	// Used means that this machine uses the exit.
	Used bool `json:"used"`
	// Refusal says why this machine cannot use the exit, and is empty if it can.
	Refusal string `json:"refusal"`
}

func exitChoiceOf(e *gatewayv1.ExitChoice) exitChoiceJSON {
	return exitChoiceJSON{e.GetSite(), e.GetName(), nonNil(e.GetTags()), nonNil(e.GetGateways()), e.GetUsed(), e.GetRefusal()}
}

func newGatewayExit(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "exit",
		Short: "Reach the internet through a site",
		Long: `List the sites that offer an exit to the internet, and show which one this machine
uses. An admin enables an exit, the policy says who may use it, and each machine
chooses for itself.`,
		Example: "  warren gateway exit\n  warren gateway exit enable --site paris\n  sudo warren gateway exit use paris",
		Args:    noArgs,
		RunE:    a.asking(a.listExits),
	}
	list := &cobra.Command{Use: "list", Short: "List the exits", Example: "  warren gateway exit list", Args: noArgs, RunE: cmd.RunE}
	cmd.AddCommand(list, newExitEnable(a), newExitDisable(a), newExitUse(a), newExitOff(a))
	return cmd
}

func (a *app) listExits(ctx context.Context, c *client.Local, _ []string) error {
	r, err := c.Routing.ListExits(ctx, &gatewayv1.ListExitsRequest{})
	exits := mapped(r.GetExits(), exitChoiceOf)
	switch {
	case err != nil:
		return err
	case a.json:
		// JSON of gateway exit, gateway exit list.
		return a.printJSON(exits)
	case len(exits) == 0:
		a.say("No exits yet. Enable one with: warren gateway exit enable --site SITE")
		return nil
	}
	return a.table([]string{"SITE", "NAME", "TAGS", "GATEWAYS", "IN USE", "NOTE"}, dashed(mapped(exits, func(e exitChoiceJSON) []string {
		return []string{e.Site, e.Name, strings.Join(e.Tags, ","), strings.Join(e.Gateways, ","), onlyIf(e.Used, "yes"), e.Refusal}
	})))
}

func newExitEnable(a *app) *cobra.Command {
	exit := &gatewayv1.Exit{}
	req := &gatewayv1.EditSiteRequest{Edit: &gatewayv1.EditSiteRequest_EnableExit{EnableExit: exit}}
	cmd := &cobra.Command{
		Use:   "enable",
		Short: "Let the gateways of a site carry traffic to the internet",
		Long: `Make the gateways of a site an exit to the internet. Nobody can use it until a grant
in the policy has its name or one of its tags; "*" does not include it. Only admins
can enable an exit.`,
		Example: "  warren gateway exit enable --site paris\n  warren gateway exit enable --site lyon --tag europe",
		Args:    noArgs,
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		exit.Tags, req.ClearTags = bareTags(exit.GetTags()), cmd.Flags().Changed("tag")
		r, err := c.Sites.Edit(ctx, req)
		if err != nil {
			return err
		}
		signed := r.GetSite().GetExit()
		if a.json {
			// JSON of gateway exit enable.
			return a.printJSON(struct {
				Name string   `json:"name"`
				Tags []string `json:"tags"`
				siteEditJSON
			}{signed.GetName(), nonNil(signed.GetTags()), siteEditOf(req, r)})
		}
		a.sayOutcome(req, r, "Enabled the exit "+signed.GetName()+" at")
		return nil
	})
	siteFlags(a, cmd, req)
	cmd.Flags().StringVar(&exit.Name, "name", "", "its name in the policy (default SITE-exit)")
	cmd.Flags().StringSliceVar(&exit.Tags, "tag", nil, "its tags in the policy")
	return cmd
}

func newExitDisable(a *app) *cobra.Command {
	req := &gatewayv1.EditSiteRequest{Edit: &gatewayv1.EditSiteRequest_DisableExit{DisableExit: true}}
	cmd := &cobra.Command{
		Use:   "disable",
		Short: "Close the exit of a site",
		Long: `Close the exit of a site. Machines that use it have no internet until they run
warren gateway exit off. They stay reachable through the mesh.`,
		Example: "  warren gateway exit disable --site paris",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			return a.askAndEdit(ctx, c, req, "Disable the exit, and cut its users off from the internet?", "Disabled the exit of")
		}),
	}
	siteFlags(a, cmd, req)
	return cmd
}

func newExitUse(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "use SITE",
		Short: "Send this machine's internet traffic through a site",
		Long: `Send this machine's internet traffic through the exit of a site, also after a
restart. The local network, open connections and connections that come in keep
their way. While the exit is down, the machine has no internet. The node has to
run in kernel mode.`,
		Example: "  sudo warren gateway exit use paris",
		Args:    upTo(1, "SITE"),
		ValidArgsFunction: a.completeFromSites(func(s *gatewayv1.Site) []string {
			if s.GetExit() == nil {
				return nil
			}
			return siteLabel(s)
		}),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if args[0] == "" {
				return fault.New(fault.Invalid, "SITE is empty").Try("warren gateway exit, to list the exits")
			}
			return a.useExit(ctx, c, args[0])
		}),
	}
}

func newExitOff(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "off",
		Short:   "Use this machine's own uplink again",
		Example: "  sudo warren gateway exit off",
		Args:    noArgs,
		RunE:    a.asking(func(ctx context.Context, c *client.Local, _ []string) error { return a.useExit(ctx, c, "") }),
	}
}

func (a *app) useExit(ctx context.Context, c *client.Local, site string) error {
	switch r, err := c.Routing.UseExit(ctx, &gatewayv1.UseExitRequest{Site: site}); {
	case err != nil:
		return err
	case a.json:
		// JSON of gateway exit use, gateway exit off: After `off`, the keys other than `changed` are empty or
		// false.
		return a.printJSON(struct {
			exitChoiceJSON
			Changed bool `json:"changed"`
		}{exitChoiceOf(r.GetExit()), r.GetChanged()})
	case site != "":
		a.say("This machine's internet traffic goes through %s. To stop: %s gateway exit off", printable(r.GetExit().GetSite()), a.self())
	case r.GetChanged():
		a.say("This machine uses its own uplink again.")
	default:
		a.say("Nothing to change: this machine uses no exit.")
	}
	return nil
}
