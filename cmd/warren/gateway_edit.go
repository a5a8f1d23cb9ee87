package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/node/client"
)

// siteEditJSON is what every command prints that changes a site. Behind is kept for programs that read it.
type siteEditJSON struct {
	Site    string `json:"site"`
	Label   string `json:"label"`
	DryRun  bool   `json:"dry_run"`
	Changed bool   `json:"changed"`
	// Access says in sentences who gains or loses what.
	Access []string `json:"access"`
	// SuggestedGrant is a line for the policy, if no grant names what you added.
	SuggestedGrant string `json:"suggested_grant"`
	// Behind is always empty.
	Behind []string `json:"behind"`
}

func siteEditOf(req *gatewayv1.EditSiteRequest, r *gatewayv1.EditSiteResponse) siteEditJSON {
	return siteEditJSON{
		Site: r.GetSite().GetName(), Label: r.GetSite().GetLabel(), DryRun: req.GetDryRun(), Changed: r.GetChanged(),
		Access: nonNil(r.GetAccess()), SuggestedGrant: r.GetSuggestedGrant(), Behind: []string{},
	}
}

// siteFlags adds --site, --gateway and --dry-run.
func siteFlags(a *app, cmd *cobra.Command, req *gatewayv1.EditSiteRequest) {
	siteFlag(a, cmd, &req.Site, "the site (default: the only one that fits)")
	cmd.Flags().StringVar(&req.Gateway, "gateway", "", "choose the site by one of its gateways")
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "show what would change, change nothing")
	_ = cmd.RegisterFlagCompletionFunc("gateway", a.completeFromSites(gatewayNames)) // the flag exists
}

func siteFlag(a *app, cmd *cobra.Command, site *string, usage string) {
	cmd.Flags().StringVar(site, "site", "", usage)
	_ = cmd.RegisterFlagCompletionFunc("site", a.completeFromSites(siteLabel)) // the flag exists
}

func siteLabel(s *gatewayv1.Site) []string { return []string{s.GetLabel()} }

func gatewayNames(s *gatewayv1.Site) []string {
	return mapped(s.GetGateways(), (*gatewayv1.Gateway).GetName)
}

func (a *app) completeFromSites(words func(*gatewayv1.Site) []string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		return askBriefly(cmd.Context(), a, func(ctx context.Context, c *client.Local) (out []string) {
			r, _ := c.Sites.List(ctx, &gatewayv1.ListSitesRequest{RecordsOnly: true})
			for _, s := range r.GetSites() {
				out = append(out, words(s)...)
			}
			return out
		}), cobra.ShellCompDirectiveNoFileComp
	}
}

// bareTags takes tags as the policy writes them too.
func bareTags(tags []string) []string {
	return mapped(tags, func(t string) string { return strings.TrimPrefix(strings.TrimSpace(t), "tag:") })
}

// editSite has an edit signed. With a question it first shows who loses access, and asks.
func (a *app) editSite(ctx context.Context, c *client.Local, req *gatewayv1.EditSiteRequest, question string) (*gatewayv1.EditSiteResponse, error) {
	if question == "" || req.GetDryRun() || a.yes {
		return c.Sites.Edit(ctx, req)
	}
	req = proto.CloneOf(req)
	req.DryRun = true
	preview, err := c.Sites.Edit(ctx, req)
	if err != nil || !preview.GetChanged() {
		return preview, err
	}
	for _, line := range preview.GetAccess() {
		a.say("%s", printable(line))
	}
	if err := a.confirm(question); err != nil {
		return nil, err
	}
	req.DryRun = false
	r, err := c.Sites.Edit(ctx, req)
	if err == nil && !a.json && slices.Equal(r.GetAccess(), preview.GetAccess()) {
		r.Access = nil // it is on the screen
	}
	return r, err
}

// sayEdited tells who gains or loses access, and what is left to do.
func (a *app) sayEdited(r *gatewayv1.EditSiteResponse) {
	for _, line := range r.GetAccess() {
		a.say("%s", printable(line))
	}
	if grant := r.GetSuggestedGrant(); grant != "" {
		a.say("Nobody can reach it until a grant in the policy names it, for example:\n  %s", grant)
		a.say(`Next: warren policy show > policy.hujson, add it to "grants", then warren policy apply policy.hujson`)
	}
}

// sayOutcome ends a command that changes a site.
func (a *app) sayOutcome(req *gatewayv1.EditSiteRequest, r *gatewayv1.EditSiteResponse, done string) {
	site := printable(r.GetSite().GetName())
	switch {
	case !r.GetChanged():
		a.say("Nothing to change: site %s already has these settings.", site)
	case req.GetDryRun():
		a.say("Dry run for site %s: nothing was changed.", site)
	default:
		a.say("%s site %s.", done, site)
	}
	a.sayEdited(r)
}

// askAndEdit runs an edit that needs consent and has no output of its own.
func (a *app) askAndEdit(ctx context.Context, c *client.Local, req *gatewayv1.EditSiteRequest, question, done string) error {
	r, err := a.editSite(ctx, c, req, question)
	if err != nil {
		return err
	}
	if a.json {
		// JSON of gateway sites rename, gateway routes remove, gateway hosts remove, gateway exit disable.
		return a.printJSON(siteEditOf(req, r))
	}
	a.sayOutcome(req, r, done)
	return nil
}

// listsSites makes cmd, and "list" below it, print a part of the sites.
func (a *app) listsSites(cmd *cobra.Command, short string, recordsOnly bool, show func([]*gatewayv1.Site) error) {
	list := &cobra.Command{Use: "list", Short: short, Example: "  warren gateway " + cmd.Name() + " list --site paris"}
	for _, cmd := range []*cobra.Command{cmd, list} {
		req := &gatewayv1.ListSitesRequest{RecordsOnly: recordsOnly}
		siteFlag(a, cmd, &req.Site, "only those of this site")
		cmd.Args = noArgs
		cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Sites.List(ctx, req)
			if err != nil {
				return err
			}
			return show(r.GetSites())
		})
	}
	cmd.AddCommand(list)
}
