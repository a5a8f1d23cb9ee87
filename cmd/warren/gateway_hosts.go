package main

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/node/client"
	"warren/node/fault"
)

type hostJSON struct {
	Name string `json:"name"`
	// Address is the host's address in its LAN.
	Address string `json:"address"`
	// Virtual is the host's virtual address, and is empty if no route holds `address`.
	Virtual string   `json:"virtual"`
	DNSName string   `json:"dns_name"`
	Tags    []string `json:"tags"`
	MAC     string   `json:"mac"`
	SSHPort uint32   `json:"ssh_port"`
	WebPort uint32   `json:"web_port"`
	VNCPort uint32   `json:"vnc_port"`
	// Verbs are those that you may use on the host, such as `forward`.
	Verbs []string `json:"verbs"`
}

func hostOf(h *gatewayv1.Host) hostJSON {
	return hostJSON{
		Name: h.GetName(), Address: h.GetAddress(), Virtual: h.GetVirtual(), DNSName: h.GetDnsName(), Tags: nonNil(h.GetTags()),
		MAC: h.GetMac(), SSHPort: h.GetSshPort(), WebPort: h.GetWebPort(), VNCPort: h.GetVncPort(), Verbs: nonNil(h.GetVerbs()),
	}
}

func newGatewayAdopt(a *app) *cobra.Command {
	host := &gatewayv1.Host{}
	req := &gatewayv1.EditSiteRequest{Edit: &gatewayv1.EditSiteRequest_Adopt{Adopt: host}}
	cmd := &cobra.Command{
		Use:   "adopt NAME ADDRESS",
		Short: "Name a LAN host, to reach it by SSH, web and VNC",
		Long: `Give a name to a host that cannot run warren. shell, desktop and forward then reach
it through a gateway of its site, as far as the policy allows. ADDRESS is its
address in the LAN, or its virtual one.

Adopting a name again changes its address and what the flags set. Only admins can
adopt hosts.`,
		Example: `  warren gateway adopt printer 192.168.1.20 --site paris --tag printer
  warren gateway adopt nas 192.168.1.5 --mac 00:11:22:aa:bb:cc --web-port 5000`,
		Args:              exactArgs("NAME", "ADDRESS"),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	f := cmd.Flags()
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		if addr, err := netip.ParseAddr(args[0]); err == nil {
			return fault.New(fault.Invalid, "the host's name comes before its address").Try("warren gateway adopt NAME %s", addr)
		}
		host.Name = args[0]
		host.Address = args[1]
		host.Tags = bareTags(host.GetTags())
		req.ClearTags = f.Changed("tag")
		before, err := c.Sites.List(ctx, &gatewayv1.ListSitesRequest{RecordsOnly: true})
		if err != nil {
			return err
		}
		r, err := c.Sites.Edit(ctx, req)
		if err != nil {
			return err
		}
		return a.printAdopted(req, r, before.GetSites())
	})
	siteFlags(a, cmd, req)
	f.StringSliceVar(&host.Tags, "tag", nil, "its tags in the policy")
	f.StringVar(&host.Mac, "mac", "", "its MAC address, for Wake-on-LAN")
	f.Uint32Var(&host.SshPort, "ssh-port", 0, "`port` of its SSH server (default 22)")
	f.Uint32Var(&host.WebPort, "web-port", 0, "`port` of its web pages (default 80)")
	f.Uint32Var(&host.VncPort, "vnc-port", 0, "`port` of its VNC server (default 5900)")
	return cmd
}

// hostCalled is empty where the site has no such host.
func hostCalled(site *gatewayv1.Site, name string) hostJSON {
	for _, h := range site.GetHosts() {
		if h.GetName() == name {
			return hostOf(h)
		}
	}
	return hostJSON{}
}

func (a *app) printAdopted(req *gatewayv1.EditSiteRequest, r *gatewayv1.EditSiteResponse, before []*gatewayv1.Site) error {
	host := hostCalled(r.GetSite(), req.GetAdopt().GetName())
	if a.json {
		// JSON of gateway adopt.
		return a.printJSON(struct {
			hostJSON
			siteEditJSON
		}{host, siteEditOf(req, r)})
	}
	err := a.table([]string{"HOST", "ADDRESS", "VIRTUAL"}, [][]string{{host.DNSName, host.Address, dash(host.Virtual)}})
	for _, site := range before {
		if old := hostCalled(site, host.Name).Address; site.GetLabel() == r.GetSite().GetLabel() && old != "" && old != host.Address {
			a.say("Address of %s.%s: %s -> %s", host.Name, site.GetLabel(), old, host.Address)
		}
	}
	a.sayOutcome(req, r, "Saved in")
	if host.Virtual == "" {
		a.say("No route of the site holds %s, so only warren's own commands reach it.", host.Address)
	}
	return err
}

func newGatewayHosts(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "hosts",
		Short:   "List and remove adopted LAN hosts",
		Long:    "List the hosts that were adopted with warren gateway adopt, and what you may do on each.",
		Example: "  warren gateway hosts\n  warren gateway hosts remove printer.paris",
	}
	a.listsSites(cmd, "List adopted LAN hosts", true, a.printHosts)
	cmd.AddCommand(newHostsRemove(a))
	return cmd
}

func (a *app) printHosts(sites []*gatewayv1.Site) error {
	type listed struct {
		inSiteJSON
		hostJSON
	}
	out := []listed{}
	rows := [][]string{}
	for _, s := range sites {
		for _, h := range s.GetHosts() {
			out = append(out, listed{inSite(s), hostOf(h)})
			rows = append(rows, []string{
				h.GetName() + "." + s.GetLabel(), h.GetAddress(), h.GetVirtual(), strings.Join(h.GetTags(), ","), h.GetMac(), strings.Join(h.GetVerbs(), ","),
			})
		}
	}
	switch {
	case a.json:
		// JSON of gateway hosts, gateway hosts list.
		return a.printJSON(out)
	case len(rows) == 0:
		a.say("No hosts yet. Add one with: warren gateway adopt NAME ADDRESS")
		return nil
	}
	return a.table([]string{"HOST", "ADDRESS", "VIRTUAL", "TAGS", "MAC", "YOU MAY"}, dashed(rows))
}

func newHostsRemove(a *app) *cobra.Command {
	req := &gatewayv1.EditSiteRequest{}
	cmd := &cobra.Command{
		Use:   "remove HOST",
		Short: "Remove an adopted host",
		Long: `Remove a host's name and tags. The command shows who loses access, then asks. A
grant on its route still lets packets reach its address.`,
		Example: "  warren gateway hosts remove printer.paris",
		Args:    exactArgs("HOST"),
		ValidArgsFunction: a.completeFromSites(func(s *gatewayv1.Site) []string {
			return mapped(s.GetHosts(), func(h *gatewayv1.Host) string { return h.GetName() + "." + s.GetLabel() })
		}),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			req.Edit = &gatewayv1.EditSiteRequest_RemoveHost{RemoveHost: args[0]}
			return a.askAndEdit(ctx, c, req, fmt.Sprintf("Remove the host %s?", args[0]), "Removed from")
		}),
	}
	siteFlags(a, cmd, req)
	return cmd
}
