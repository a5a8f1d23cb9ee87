package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/node/client"
)

type routeJSON struct {
	// Prefix is the LAN's own prefix, and `virtual` the one that is unique in the mesh.
	Prefix  string   `json:"prefix"`
	Virtual string   `json:"virtual"`
	Name    string   `json:"name"`
	Tags    []string `json:"tags"`
	Probes  []string `json:"probes"`
	// SharedWith names the other sites whose LANs overlap this one.
	SharedWith []string `json:"shared_with"`
	// ServedBy names the gateway that serves the route, and is empty if none does.
	ServedBy string `json:"served_by"`
	// Granted is true if a grant names the route.
	Granted bool `json:"granted"`
}

func routeOf(r *gatewayv1.Route) routeJSON {
	return routeJSON{
		Prefix: r.GetPrefix(), Virtual: r.GetVirtual(), Name: r.GetName(), Tags: nonNil(r.GetTags()), Probes: nonNil(r.GetProbes()),
		SharedWith: nonNil(r.GetSharedWith()), ServedBy: r.GetServedBy(), Granted: r.GetGranted(),
	}
}

func newGatewayRoutes(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "routes",
		Short: "List, add and remove the LANs behind gateways",
		Long: `List the subnet routes of all sites. Each LAN has its own prefix and a virtual one
that is unique in the mesh. The virtual prefix always works; the LAN's own works
while no other site has the same addresses.`,
		Example: "  warren gateway routes\n  warren gateway routes add 192.168.1.0/24 --site paris",
	}
	a.listsSites(cmd, "List the LANs behind gateways", false, a.printRoutes)
	cmd.AddCommand(newRoutesAdd(a), newRoutesRemove(a))
	return cmd
}

func (a *app) printRoutes(sites []*gatewayv1.Site) error {
	type listed struct {
		inSiteJSON
		routeJSON
	}
	out := []listed{}
	rows := [][]string{}
	for _, s := range sites {
		for _, r := range s.GetRoutes() {
			out = append(out, listed{inSite(s), routeOf(r)})
			rows = append(rows, []string{s.GetName(), r.GetPrefix(), r.GetVirtual(), r.GetName(), strings.Join(r.GetTags(), ","), r.GetServedBy(), routeNote(s, r)})
		}
	}
	switch {
	case a.json:
		// JSON of gateway routes, gateway routes list.
		return a.printJSON(out)
	case len(rows) == 0:
		a.say("No routes yet. Add one with: warren gateway routes add CIDR --site SITE")
		return nil
	}
	return a.table([]string{"SITE", "PREFIX", "VIRTUAL", "NAME", "TAGS", "SERVED BY", "NOTE"}, dashed(rows))
}

func routeNote(s *gatewayv1.Site, r *gatewayv1.Route) string {
	return cmp.Or(onlyIf(len(s.GetGateways()) == 0, "no gateway"), onlyIf(!r.GetGranted(), "no grant"), onlyIf(len(r.GetSharedWith()) > 0, "virtual only"))
}

func newRoutesAdd(a *app) *cobra.Command {
	route := &gatewayv1.Route{}
	req := &gatewayv1.EditSiteRequest{Edit: &gatewayv1.EditSiteRequest_AddRoute{AddRoute: route}}
	cmd := &cobra.Command{
		Use:   "add CIDR...",
		Short: "Connect a LAN through the gateways of its site",
		Long: `Add subnet routes to a site, and print the virtual prefix of each. All gateways of
the site serve them. Nobody can use a route until a grant in the policy has its
name or one of its tags; "*" does not include it.

Adding a route again changes only what the flags set; --tag "" and --probe ""
remove the old values. Only admins can add routes.`,
		Example: `  warren gateway routes add 192.168.1.0/24 --site paris
  warren gateway routes add 10.20.0.0/16 fd00:20::/64 --site lyon --tag office`,
		Args:              upTo(math.MaxInt, "CIDR"),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	f := cmd.Flags()
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		args = commaSeparated(args)
		route.Prefix = args[0]
		req.MorePrefixes = args[1:]
		route.Tags = bareTags(route.GetTags())
		req.ClearTags, req.ClearProbes = f.Changed("tag"), f.Changed("probe")
		r, err := c.Sites.Edit(ctx, req)
		if err != nil {
			return err
		}
		return a.printAddedRoutes(req, r, args)
	})
	siteFlags(a, cmd, req)
	f.StringVar(&route.Name, "name", "", "its name in the policy (default SITE-lan)")
	f.StringSliceVar(&route.Tags, "tag", nil, "its tags in the policy")
	f.StringVar(&route.Virtual, "virtual", "", "its virtual prefix (default: the next free one)")
	f.StringSliceVar(&route.Probes, "probe", nil, "LAN addresses of which a gateway must reach one to serve it")
	return cmd
}

func commaSeparated(args []string) []string { return strings.Split(strings.Join(args, ","), ",") }

func (a *app) printAddedRoutes(req *gatewayv1.EditSiteRequest, r *gatewayv1.EditSiteResponse, asked []string) error {
	routes := map[string]*gatewayv1.Route{}
	for _, route := range r.GetSite().GetRoutes() {
		routes[route.GetPrefix()] = route
	}
	added := mapped(asked, func(text string) routeJSON {
		p, _ := netip.ParsePrefix(strings.TrimSpace(text)) // the node has accepted it
		return routeOf(routes[p.String()])
	})
	if a.json {
		// JSON of gateway routes add: The keys from `prefix` to `granted` are those of the first route.
		// `served_by` is always empty here.
		return a.printJSON(struct {
			routeJSON
			siteEditJSON
			// Routes has all routes that were added.
			Routes []routeJSON `json:"routes"`
		}{added[0], siteEditOf(req, r), added})
	}
	err := a.table([]string{"PREFIX", "VIRTUAL", "NAME"}, mapped(added, func(r routeJSON) []string { return []string{r.Prefix, r.Virtual, r.Name} }))
	a.sayOutcome(req, r, "Saved in")
	for _, route := range added {
		if len(route.SharedWith) > 0 {
			a.say("%s is also in use at %s. Only names and virtual addresses reach these LANs.", route.Prefix, printable(some(route.SharedWith, 0)))
		}
	}
	return err
}

func newRoutesRemove(a *app) *cobra.Command {
	req := &gatewayv1.EditSiteRequest{}
	cmd := &cobra.Command{
		Use:   "remove CIDR...",
		Short: "Disconnect a LAN",
		Long: `Remove subnet routes from a site. CIDR is a LAN's own prefix or its virtual one.
The command shows who loses access, then asks. Adopted hosts stay, and a later
route can get the same virtual prefix.`,
		Example: "  warren gateway routes remove 192.168.1.0/24 --site paris",
		Args:    upTo(math.MaxInt, "CIDR"),
		ValidArgsFunction: a.completeFromSites(func(s *gatewayv1.Site) []string {
			return mapped(s.GetRoutes(), (*gatewayv1.Route).GetPrefix)
		}),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			args = commaSeparated(args)
			req.Edit = &gatewayv1.EditSiteRequest_RemoveRoute{RemoveRoute: args[0]}
			req.MorePrefixes = args[1:]
			return a.askAndEdit(ctx, c, req, fmt.Sprintf("Remove %s?", some(args, 0)), "Removed from")
		}),
	}
	siteFlags(a, cmd, req)
	return cmd
}
