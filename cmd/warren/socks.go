package main

import (
	"context"

	"github.com/spf13/cobra"

	"warren/node/client"
	"warren/node/forwards"
)

func newSocks(a *app) *cobra.Command {
	o := forwardOptions{kind: forwards.SOCKS}
	cmd := &cobra.Command{
		Use:   "socks DEVICE [BIND:]PORT",
		Short: "Run a SOCKS5 proxy that connects from a device",
		Long: `Run a SOCKS5 proxy on this machine, like ssh -D. The device resolves names and
makes the connections. The proxy has no password, and listens on localhost
unless you give BIND. It runs until you press Ctrl-C.`,
		Example: "  warren socks office 1080\n  curl --proxy socks5h://localhost:1080 http://printer.lan/",
		Args:    exactArgs("DEVICE", "[BIND:]PORT"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			return a.forward(ctx, c, o, args[0], args[1:])
		}),
	}
	o.addFlags(cmd)
	return cmd
}
