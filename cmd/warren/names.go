package main

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/node/client"
	"warren/node/fault"
)

type namesJSON struct {
	Domain string `json:"domain"`
	// Resolver is `resolved`, `hosts`, `off`, `userspace` or `failed`.
	Resolver string `json:"resolver"`
	// Server is the address and port that systemd-resolved asks, if `resolver` is `resolved`.
	Server string     `json:"server"`
	Names  []nameJSON `json:"names"`
}

type nameJSON struct {
	Name string `json:"name"`
	// Kind is `device`, `client` or `host`.
	Kind string `json:"kind"`
	// Addresses has IPv6 first, and is empty for a host that no route covers.
	Addresses []string `json:"addresses"`
}

func newNames(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "names [NAME]",
		Short: "List the mesh's DNS names, or look one up",
		Long: `List the DNS names of the mesh's devices and adopted hosts, or look up one name
or address. It also says how other programs on this machine resolve them.`,
		Example:           "  warren names\n  warren names printer.paris\n  warren names 198.18.0.20",
		Args:              upTo(1),
		ValidArgsFunction: a.completeArgs(devices),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if len(args) == 1 && args[0] == "" {
				return fault.New(fault.Invalid, "NAME is empty").Try("warren names")
			}
			r, err := c.Names.List(ctx, &gatewayv1.ListNamesRequest{Name: cmp.Or(args...)})
			if err != nil {
				return err
			}
			out := namesJSON{Domain: r.GetDomain(), Resolver: r.GetResolver(), Server: r.GetServer(), Names: []nameJSON{}}
			var rows [][]string
			for _, n := range r.GetNames() {
				out.Names = append(out.Names, nameJSON{n.GetName(), n.GetKind(), nonNil(n.GetAddresses())})
				rows = append(rows, []string{n.GetName(), n.GetKind(), cmp.Or(strings.Join(n.GetAddresses(), " "), "none: no route covers it")})
			}
			if a.json {
				// JSON of names.
				return a.printJSON(out)
			}
			if err := a.table([]string{"NAME", "KIND", "ADDRESSES"}, rows); err != nil {
				return err
			}
			a.say("%s", resolverWords(out.Resolver))
			return nil
		}),
	}
}

func resolverWords(resolver string) string {
	const only = "Names work only in warren's own commands here: "
	switch resolver {
	case "resolved":
		return "This machine resolves them through systemd-resolved."
	case "hosts":
		return "This machine resolves them through /etc/hosts."
	case "userspace":
		return only + "the node runs in userspace mode."
	case "off":
		return only + "they are turned off."
	}
	return only + "warren status says why."
}
