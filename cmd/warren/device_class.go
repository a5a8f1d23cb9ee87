package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

// classList is how a command lists the devices of one class.
type classList struct {
	// first is the command that adds the first of them.
	class, noun, first string
	// spare are the columns that a narrow terminal does without, in that order.
	heading, spare []string
	// row gets the names of linked members by NodeID.
	row func(hit *fleetv1.SearchHit, members map[string]string) []string
}

// listsClass has cmd list or count the devices of a class that its arguments select.
func (a *app) listsClass(cmd *cobra.Command, l classList) {
	var countBy string
	cmd.Args, cmd.ValidArgsFunction = cobra.ArbitraryArgs, a.completeClass(l.class)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, selector []string) error {
		r, err := c.Search.Search(ctx, &fleetv1.SearchRequest{Query: classQuery(l.class), Selector: selector, CountBy: countBy, Json: a.json})
		if err != nil {
			return err
		}
		if why := r.GetNoAgentless(); why != "" && r.GetTotal() == 0 {
			return fault.New(fault.Unavailable, "%s", printable(strings.TrimSuffix(why, "."))).Try("warren status")
		} else if why != "" {
			defer a.say("%s", printable(why))
		}
		defer a.warnOfQueries(selector...)
		switch {
		case a.json && countBy == "":
			return a.printDevicesJSON(r.GetHits())
		case a.json || countBy != "" && r.GetTotal() > 0:
			return a.printDeviceCounts(countBy, r.GetCounts())
		case r.GetTotal() > 0:
			members := linkedMembers(ctx, c, r.GetHits())
			rows := [][]string{}
			for _, hit := range r.GetHits() {
				rows = append(rows, l.row(hit, members))
			}
			table, without := narrowed(append([][]string{l.heading}, dashed(rows)...), l.spare, columns(a.out))
			if len(without) > 0 {
				defer a.say("The terminal is too narrow for %s.", strings.Join(without, " and "))
			}
			return a.table(table[0], table[1:])
		case len(selector) > 0:
			a.say("No %s matches.", l.noun)
		default:
			a.say("There is no %s that you may see. An admin adds them with: %s", l.noun, l.first)
		}
		return nil
	})
	cmd.Flags().StringVar(&countBy, "count-by", "", "count by a field; warren devices --fields lists them")
	a.completeFlag(cmd, "count-by", countableFields)
}

// narrowed drops spare columns from a table with a heading until it fits a width, unless that is 0.
func narrowed(table [][]string, spare []string, width int) (_ [][]string, without []string) {
	const gap = 2
	for _, name := range spare {
		if width == 0 || slices.Equal(fit(table, width, gap), fit(table, 0, gap)) {
			break
		}
		column := slices.Index(table[0], name)
		for i, row := range table {
			table[i] = slices.Concat(row[:column], row[column+1:])
		}
		without = append(without, name)
	}
	return table, without
}

func classQuery(class string) string { return fmt.Sprintf("device.class == %q", class) }

// linkedMembers returns the members' names by NodeID, if any of hits is linked with one.
func linkedMembers(ctx context.Context, c *client.Local, hits []*fleetv1.SearchHit) map[string]string {
	if !slices.ContainsFunc(hits, func(hit *fleetv1.SearchHit) bool { return hit.GetRecord().GetAgentless().GetMember() != "" }) {
		return nil
	}
	names := map[string]string{}
	r, _ := c.Search.Search(ctx, &fleetv1.SearchRequest{MembersOnly: true, RecordsOnly: true}) // the list is of use without them
	for _, hit := range r.GetHits() {
		names[hit.GetRecord().GetId()] = hit.GetRecord().GetName()
	}
	return names
}

// maxCompleted bounds the devices without an agent that a completion offers.
const maxCompleted = 500

// completeClass completes any word of a SELECTOR over the devices of a class.
func (a *app) completeClass(class string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		if strings.Contains(typed, "device.") {
			return completeField(typed), cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		}
		return askBriefly(cmd.Context(), a, func(ctx context.Context, c *client.Local) []string {
			return slices.Concat(
				namesMatching(ctx, c, classQuery(class), typed), countedValues(ctx, c, classQuery(class), "source.name", ""), countedValues(ctx, c, classQuery(class), "tags", "tag:"),
				countedValues(ctx, c, classQuery(class), "site", "site:"), countedValues(ctx, c, classQuery(class), "customer", "customer:"), savedSearchNames(ctx, c))
		}), cobra.ShellCompDirectiveNoFileComp
	}
}

// namesMatching returns the first names that begin with typed, of the devices that match an expression.
// Where there are more it adds typed, or a shell would complete what only the first have in common.
func namesMatching(ctx context.Context, c *client.Local, query, typed string) (out []string) {
	if typed != "" {
		query += fmt.Sprintf(" && device.name.startsWith(%q)", typed)
	}
	r, _ := c.Search.Search(ctx, &fleetv1.SearchRequest{Query: query, RecordsOnly: true, Limit: maxCompleted})
	for _, hit := range r.GetHits() {
		out = append(out, printable(hit.GetRecord().GetName()))
	}
	if r.GetTotal() > maxCompleted && typed != "" {
		out = append(out, typed)
	}
	return out
}

// countedValues gives, each behind prefix, the values that a field has among the devices that match query.
func countedValues(ctx context.Context, c *client.Local, query, field, prefix string) (out []string) {
	r, _ := c.Search.Search(ctx, &fleetv1.SearchRequest{Query: query, CountBy: field, RecordsOnly: true})
	for _, one := range r.GetCounts() {
		if one.GetValue() != "" {
			out = append(out, prefix+printable(one.GetValue()))
		}
	}
	return out
}
