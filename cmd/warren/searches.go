package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

type savedSearchJSON struct {
	Name   string `json:"name"`
	Query  string `json:"query"`
	Author string `json:"author"`
	Saved  string `json:"saved"`
	// Customer is the code of [the customer that the search belongs to](scripts.md#scripts-of-one-customer), `*`
	// for a shared search, or empty.
	Customer string `json:"customer"`
	// Alert is the severity of the [search's alerts](alerts.md#saved-searches), or empty.
	Alert string `json:"alert"`
}

func savedSearchOf(s *fleetv1.SavedSearch) savedSearchJSON {
	return savedSearchJSON{s.GetName(), s.GetQuery(), s.GetAuthor(), stamp(millis(s.GetTime())), s.GetCustomer(), s.GetAlert()}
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
				// JSON of searches.
				return a.printJSON(out)
			case len(out) == 0:
				a.say("No saved searches. To add one: warren searches save NAME QUERY")
				return nil
			}
			rows = withCustomers(rows, mapped(r.GetSearches(), (*fleetv1.SavedSearch).GetCustomer))
			rows = withAlerts(rows, r.GetSearches())
			defer a.warnOfEarlierQueries(r.GetSearches())
			return a.table(rows[0], rows[1:])
		}),
	}
	cmd.AddCommand(newSearchesSave(a), newSearchesSet(a), newSearchesRemove(a))
	return cmd
}

// withAlerts adds a last column to a table with its header, if any search raises alerts.
func withAlerts(rows [][]string, searches []*fleetv1.SavedSearch) [][]string {
	severities := mapped(searches, (*fleetv1.SavedSearch).GetAlert)
	if cmp.Or(severities...) == "" {
		return rows
	}
	for i, severity := range append([]string{"ALERT"}, severities...) {
		rows[i] = append(rows[i], dash(severity))
	}
	return rows
}

func (a *app) warnOfEarlierQueries(searches []*fleetv1.SavedSearch) {
	for _, s := range searches {
		if s.GetAlertQuery() != "" {
			a.say("warning: the alert of %s goes by its earlier query, %s; to use the present one: %s searches set %[1]s --alert %[4]s",
				s.GetName(), printable(s.GetAlertQuery()), a.self(), printable(s.GetAlert()))
		}
	}
}

// alertFlag adds --alert to a command. The function gives the severity, which is empty for "off", or
// nil if the flag was not given.
func (a *app) alertFlag(cmd *cobra.Command) func() (*string, error) {
	words := []string{"critical", "warning", "info", "off"}
	word := cmd.Flags().String("alert", "", "raise an alert of this `severity` for each device that matches: critical, warning, info or off")
	a.completeFlag(cmd, "alert", oneOf(words...))
	return func() (*string, error) {
		switch {
		case !cmd.Flags().Changed("alert"):
			return nil, nil
		case !slices.Contains(words, *word):
			return nil, badFlag("alert", *word, "critical, warning, info or off").Try("--alert warning")
		case *word == "off":
			return new(""), nil
		}
		return word, nil
	}
}

func newSearchesSave(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "save NAME QUERY",
		Short: "Save a search under a name",
		Long: `Save a CEL expression or free text under a name. Only you and admins can replace
or remove it. Other technicians can use it; those who see only some customers can
if it is shared, or belongs to one of these.

With --alert, which is for admins and managers, each device that matches raises an
alert with the search's name. A customer's search alerts only for that customer's
devices. The alert ends when the device is known not to match any more.`,
		Example: `  warren searches save low-disk 'device.disk.free < 10 * GB'
  warren searches save has-telnet '"telnetd" in device.packages' --alert warning`,
		Args:              exactArgs("NAME", "QUERY"),
		ValidArgsFunction: a.completeQuery(1),
	}
	customer := a.customerFlags(cmd)
	alert := a.alertFlag(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		code, customerErr := customer()
		severity, alertErr := alert()
		if err := cmp.Or(customerErr, alertErr); err != nil {
			return err
		}
		return a.saveSearch(ctx, c, &fleetv1.SaveSearchRequest{Name: args[0], Query: args[1], Customer: code, Alert: severity})
	})
	return cmd
}

func newSearchesSet(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "set NAME [--customer CODE | --shared] [--alert SEVERITY]",
		Short:             "Give a saved search to a customer, share it, or make it alert",
		Example:           "  warren searches set low-disk --shared\n  warren searches set low-disk --alert warning",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(savedSearchNames),
	}
	customer := a.customerFlags(cmd)
	alert := a.alertFlag(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		code, customerErr := customer()
		severity, alertErr := alert()
		if err := cmp.Or(customerErr, alertErr); err != nil {
			return err
		}
		if code == nil && severity == nil {
			return fault.New(fault.Invalid, "there is nothing to change").Try("--customer CODE, --shared or --alert SEVERITY")
		}

		all, err := c.Search.SavedSearches(ctx, &fleetv1.SavedSearchesRequest{})
		if err != nil {
			return err
		}
		for _, s := range all.GetSearches() {
			if s.GetName() == args[0] {
				return a.saveSearch(ctx, c, &fleetv1.SaveSearchRequest{Name: s.GetName(), Query: s.GetQuery(), Customer: code, Alert: severity, IfRevision: &s.Revision})
			}
		}
		return fault.New(fault.NotFound, "there is no search %.70q", args[0]).Try("warren searches")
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
		// JSON of searches save, searches set.
		return a.printJSON(savedSearchOf(s))
	}
	for _, old := range before.GetSearches() {
		if old.GetName() == s.GetName() && old.GetQuery() != s.GetQuery() {
			a.say("This replaces the search %s, which was: %s", old.GetName(), printable(old.GetQuery()))
		}
	}
	if s.GetAlert() != "" {
		a.say("Each device that matches raises the alert %s, with the severity %s.", s.GetName(), s.GetAlert())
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
				// JSON of searches remove.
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
