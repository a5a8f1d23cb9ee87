package main

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"warren/feature/sessions/forwards"
	"warren/internal/shellword"
	"warren/node/client"
	"warren/node/fault"
)

func newSocks(a *app) *cobra.Command {
	o := forwardOptions{kind: forwards.SOCKS}
	cmd := &cobra.Command{
		Use:   "socks DEVICE [BIND:]PORT",
		Short: "Run a SOCKS5 proxy that connects from a device",
		Long: `Run a SOCKS5 proxy on this machine, like ssh -D. The device resolves names and
makes the connections. The proxy has no password, and listens on localhost
unless you give BIND. It runs until you press Ctrl-C.`,
		Example:           "  warren socks office 1080\n  curl --proxy socks5h://localhost:1080 http://printer.lan/",
		Args:              socksArgs,
		ValidArgsFunction: a.withHosts(a.completeArgs(devices)),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			return a.forward(ctx, c, o, args[0], args[1:])
		}),
	}
	o.addFlags(cmd)
	return cmd
}

// socksArgs tells a port without a device from a device without a port.
func socksArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 1 {
		port := args[0][strings.Index(args[0], ":")+1:]
		if _, err := strconv.ParseUint(port, 10, 16); err == nil {
			return fault.New(fault.Invalid, "DEVICE is missing").Try("warren socks DEVICE %s", shellword.Quote(args[0]))
		}
	}
	return exactArgs("DEVICE", "[BIND:]PORT")(cmd, args)
}
