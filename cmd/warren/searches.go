package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
)

type savedSearchJSON struct {
	Name     string `json:"name"`
	Query    string `json:"query"`
	Author   string `json:"author"`
	Saved    string `json:"saved"`
	Customer string `json:"customer"`
}

func savedSearchOf(s *fleetv1.SavedSearch) savedSearchJSON {
	return savedSearchJSON{s.GetName(), s.GetQuery(), s.GetAuthor(), stamp(millis(s.GetTime())), s.GetCustomer()}
}

func newSearches(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "searches",
		Short: "List saved searches",
		Long: `List saved searches. The name of one stands for the machines that match it at
that moment, in "warren devices" and wherever a command takes a SELECTOR.`,
		Example: "  warren searches\n  warren devices low-disk",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Search.SavedSearches(ctx, &fleetv1.SavedSearchesRequest{})
			if err != nil {
				return err
			}
			out := []savedSearchJSON{}
			rows := [][]string{{"NAME", "AUTHOR", "QUERY"}}
			for _, s := range r.GetSearches() {
				out = append(out, savedSearchOf(s))
				rows = append(rows, []string{s.GetName(), s.GetAuthor(), s.GetQuery()})
			}
			switch {
			case a.json:
				return a.printJSON(out)
			case len(out) == 0:
				a.say("No saved searches. To add one: warren searches save NAME QUERY")
				return nil
			}
			rows = withCustomers(rows, mapped(r.GetSearches(), (*fleetv1.SavedSearch).GetCustomer))
			return a.table(rows[0], rows[1:])
		}),
	}
	cmd.AddCommand(newSearchesSave(a), newSearchesSet(a), newSearchesRemove(a))
	return cmd
}

func newSearchesSave(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "save NAME QUERY",
		Short: "Save a search under a name",
		Long: `Save a CEL expression or free text under a name. Only you and admins can replace
or remove it. Other technicians can use it; those who see only some customers can
if it is shared, or belongs to one of these.`,
		Example:           "  warren searches save low-disk 'device.disk.free < 10 * GB'",
		Args:              exactArgs("NAME", "QUERY"),
		ValidArgsFunction: a.completeQuery(1),
	}
	customer := a.customerFlags(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		code, err := customer()
		if err != nil {
			return err
		}
		return a.saveSearch(ctx, c, &fleetv1.SaveSearchRequest{Name: args[0], Query: args[1], Customer: code})
	})
	return cmd
}

func (a *app) saveSearch(ctx context.Context, c *client.Local, req *fleetv1.SaveSearchRequest) error {
	before, _ := c.Search.SavedSearches(ctx, &fleetv1.SavedSearchesRequest{}) // saving tells what is wrong
	s, err := c.Search.SaveSearch(ctx, req)
	if err != nil {
		return err
	}
	a.warnOfQueries(s.GetQuery())
	if a.json {
		return a.printJSON(savedSearchOf(s))
	}
	for _, old := range before.GetSearches() {
		if old.GetName() == s.GetName() && old.GetQuery() != s.GetQuery() {
			a.say("This replaces the search %s, which was: %s", old.GetName(), printable(old.GetQuery()))
		}
	}
	a.say("Saved. To list its machines: warren devices %s", s.GetName())
	return nil
}

func newSearchesRemove(a *app) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:               "remove NAME",
		Short:             "Remove a saved search",
		Example:           "  warren searches remove low-disk",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(savedSearchNames),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			var s *fleetv1.SavedSearch
			return a.removing(dry, func(dry bool) (what string, err error) {
				s, err = c.Search.RemoveSearch(ctx, &fleetv1.RemoveSearchRequest{Name: args[0], DryRun: dry})
				return fmt.Sprintf("the search %s (%s)", s.GetName(), printable(s.GetQuery())), err
			}, func() any {
				return struct {
					savedSearchJSON
					DryRun bool `json:"dry_run"`
				}{savedSearchOf(s), dry}
			})
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would be removed, remove nothing")
	return cmd
}
