package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/node/client"
)

type siteJSON struct {
	Name     string        `json:"name"`
	Label    string        `json:"label"`
	Domain   string        `json:"domain"`
	Members  uint32        `json:"members"`
	Gateways []gatewayJSON `json:"gateways"`
	Routes   []routeJSON   `json:"routes"`
	Hosts    []hostJSON    `json:"hosts"`
	// Exit is null for a site without an exit.
	Exit *siteExitJSON `json:"exit"`
}

type gatewayJSON struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// State is `ready`, `no-lan`, `offline`, `no-access`, `expired` or `unknown`.
	State   string `json:"state"`
	Serving bool   `json:"serving"`
	// Mode is `kernel` or `userspace`, and is empty if the gateway has not answered.
	Mode          string `json:"mode"`
	PublicAddress string `json:"public_address"`
	// Path is the kind of path to the gateway, as [peers](#peers) has it in `path.kind`. It is empty on the
	// gateway itself, and if the gateway has not answered.
	Path     string        `json:"path"`
	RTT      float64       `json:"rtt_ms"`
	Troubles []troubleJSON `json:"troubles"`
}

type troubleJSON struct {
	Code    string `json:"code"`
	Summary string `json:"summary"`
	Hint    string `json:"hint"`
}

type siteExitJSON struct {
	Name string   `json:"name"`
	Tags []string `json:"tags"`
}

// inSiteJSON says where a listed route or host is.
type inSiteJSON struct {
	Site     string   `json:"site"`
	Label    string   `json:"label"`
	Gateways []string `json:"gateways"`
}

func inSite(s *gatewayv1.Site) inSiteJSON {
	return inSiteJSON{s.GetName(), s.GetLabel(), gatewayNames(s)}
}

func siteOf(s *gatewayv1.Site) siteJSON {
	out := siteJSON{
		Name: s.GetName(), Label: s.GetLabel(), Domain: s.GetDomain(), Members: s.GetMembers(),
		Gateways: gatewaysOf(s), Routes: mapped(s.GetRoutes(), routeOf), Hosts: mapped(s.GetHosts(), hostOf),
	}
	if e := s.GetExit(); e != nil {
		out.Exit = &siteExitJSON{e.GetName(), nonNil(e.GetTags())}
	}
	return out
}

func gatewaysOf(s *gatewayv1.Site) []gatewayJSON {
	serving := mapped(s.GetRoutes(), (*gatewayv1.Route).GetServedBy)
	return mapped(s.GetGateways(), func(g *gatewayv1.Gateway) gatewayJSON {
		return gatewayJSON{
			ID: g.GetId(), Name: g.GetName(), State: g.GetState(), Serving: slices.Contains(serving, g.GetName()),
			Mode: g.GetMode(), PublicAddress: g.GetPublicAddress(), Path: g.GetPath(), RTT: g.GetRttMs(),
			Troubles: mapped(g.GetTroubles(), func(t *gatewayv1.Trouble) troubleJSON { return troubleJSON{t.GetCode(), t.GetSummary(), t.GetHint()} }),
		}
	})
}

func (g gatewayJSON) stateWords() string {
	switch {
	case g.State == "ready" && g.Serving:
		return "serving"
	case g.State == "no-lan":
		return "LAN unreachable"
	}
	return strings.ReplaceAll(g.State, "-", " ")
}

func newGatewaySites(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sites [SITE]",
		Short: "List sites, their gateways and which one serves",
		Long: `List the sites with the state of their gateways, or show one site with its routes
and hosts. The command asks the gateways, and works without a controller.`,
		Example:           "  warren gateway sites\n  warren gateway sites paris",
		Args:              upTo(1),
		ValidArgsFunction: a.completeFromSites(siteLabel),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			r, err := c.Sites.List(ctx, &gatewayv1.ListSitesRequest{Site: strings.Join(args, "")})
			sites := r.GetSites()
			switch {
			case err != nil:
				return err
			case a.json:
				// JSON of gateway sites: It is a list also for one site.
				return a.printJSON(mapped(sites, siteOf))
			case len(sites) == 0:
				a.say("No sites yet. Start with: warren device set DEVICE --gateway --site SITE")
				return nil
			}
			defer a.sayTroubles(sites)
			if len(args) > 0 {
				return a.printSite(sites[0])
			}
			return a.table([]string{"SITE", "LABEL", "GATEWAYS", "ROUTES", "HOSTS", "MEMBERS", "EXIT"}, dashed(mapped(sites, siteRow)))
		}),
	}
	cmd.AddCommand(newSitesRename(a))
	return cmd
}

func siteRow(s *gatewayv1.Site) []string {
	gateways := mapped(gatewaysOf(s), func(g gatewayJSON) string { return g.Name + " (" + g.stateWords() + ")" })
	return []string{
		s.GetName(), s.GetLabel(), strings.Join(gateways, ", "),
		fmt.Sprint(len(s.GetRoutes())), fmt.Sprint(len(s.GetHosts())), fmt.Sprint(s.GetMembers()), s.GetExit().GetName(),
	}
}

func (a *app) printSite(s *gatewayv1.Site) error {
	fmt.Fprintf(a.out, "%s (%s), %s%s\n\n", printable(s.GetName()), s.GetDomain(), count(uint64(s.GetMembers()), "member"),
		onlyIf(s.GetExit() != nil, ", exit "+s.GetExit().GetName()))
	rows := mapped(gatewaysOf(s), func(g gatewayJSON) []string {
		return []string{g.Name, g.stateWords(), g.Mode, g.PublicAddress, g.Path, onlyIf(g.RTT > 0, fmt.Sprintf("%.1f ms", g.RTT))}
	})
	if len(rows) == 0 {
		a.say("No gateway. Choose one with: warren device set DEVICE --gateway --site %q", s.GetName())
	} else if err := a.table([]string{"GATEWAY", "STATE", "MODE", "PUBLIC ADDRESS", "PATH", "RTT"}, dashed(rows)); err != nil {
		return err
	}
	fmt.Fprintln(a.out)
	if err := a.printRoutes([]*gatewayv1.Site{s}); err != nil {
		return err
	}
	fmt.Fprintln(a.out)
	return a.printHosts([]*gatewayv1.Site{s})
}

func (a *app) sayTroubles(sites []*gatewayv1.Site) {
	for _, s := range sites {
		for _, g := range s.GetGateways() {
			for _, t := range g.GetTroubles() {
				a.say("warning: %s reports: %s", g.GetName(), printable(t.GetSummary()+onlyIf(t.GetHint() != "", "; try there: "+t.GetHint())))
			}
		}
	}
}

func newSitesRename(a *app) *cobra.Command {
	req := &gatewayv1.EditSiteRequest{}
	cmd := &cobra.Command{
		Use:   "rename OLD NEW",
		Short: "Rename a site",
		Long: `Rename a site in its own record, and in the members, sources, mandates, backup
plans and settings of monitoring that name it. It is refused while a job, a grant
or a search would lose the site. Addresses and open connections stay as they are.
The DNS names of its hosts get the new label, and the old ones stop working. Only
admins can rename sites.`,
		Example:           `  warren gateway sites rename paris "Paris Nord"`,
		Args:              exactArgs("OLD", "NEW"),
		ValidArgsFunction: a.completeFromSites(siteLabel),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			req.Site = args[0]
			req.Edit = &gatewayv1.EditSiteRequest_Rename{Rename: args[1]}
			return a.askAndEdit(ctx, c, req, fmt.Sprintf("Rename site %q to %q, and change the DNS names of its hosts?", args[0], args[1]), "Renamed it to")
		}),
	}
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "check the new name, change nothing")
	return cmd
}
