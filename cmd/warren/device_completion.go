package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
)

func countableFields(*warrenv1.NamesResponse) (out []string) {
	for _, f := range client.SearchFields() {
		if f.GetCountable() {
			out = append(out, f.GetPath())
		}
	}
	return out
}

// completeField completes the field that an expression ends in.
func completeField(typed string) (out []string) {
	before := strings.TrimRight(typed, "abcdefghijklmnopqrstuvwxyz_.")
	for _, f := range client.SearchFields() {
		if whole := before + "device." + f.GetPath(); strings.HasPrefix(whole, typed) {
			out = append(out, cobra.CompletionWithDesc(whole, f.GetHelp()))
		}
	}
	return out
}

// completeQuery completes the argument at place with fields and saved searches.
func (a *app) completeQuery(place int) cobra.CompletionFunc {
	return func(cmd *cobra.Command, given []string, typed string) (out []string, _ cobra.ShellCompDirective) {
		if len(given) == place {
			out = completeField(typed)
		}
		if len(given) == 0 && !strings.Contains(typed, ".") {
			out = append(out, askBriefly(cmd.Context(), a, savedSearchNames)...)
		}
		return out, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	}
}

// completeSelector completes any word of a SELECTOR.
func (a *app) completeSelector(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
	if strings.Contains(typed, "device.") {
		return completeField(typed), cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	}
	names := both(devices, after("tag:", tags))(a.names(cmd.Context()))
	names = append(names, askBriefly(cmd.Context(), a, sitesAndCustomers)...)
	return append(names, askBriefly(cmd.Context(), a, savedSearchNames)...), cobra.ShellCompDirectiveNoFileComp
}

func sitesAndCustomers(ctx context.Context, c *client.Local) (out []string) {
	for _, field := range []string{"site", "customer"} {
		for _, one := range countedBy(ctx, c, field).GetCounts() {
			if one.GetValue() != "" {
				out = append(out, field+":"+printable(one.GetValue()))
			}
		}
	}
	return out
}

// countedBy counts the members by a field of their records; nil where that fails.
func countedBy(ctx context.Context, c *client.Local, field string) *fleetv1.SearchResponse {
	r, _ := c.Search.Search(ctx, &fleetv1.SearchRequest{Query: "!device.revoked", CountBy: field, RecordsOnly: true})
	return r
}

func savedSearchNames(ctx context.Context, c *client.Local) (out []string) {
	r, _ := c.Search.SavedSearches(ctx, &fleetv1.SavedSearchesRequest{})
	for _, s := range r.GetSearches() {
		out = append(out, s.GetName())
	}
	return out
}
