package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/node/client"
	"warren/node/fault"
)

type wakeJSON struct {
	Host string `json:"host"`
	MAC  string `json:"mac"`
	// Gateways lists those that have sent a packet.
	Gateways []string `json:"gateways"`
	// Answered is false unless you waited for the host.
	Answered bool `json:"answered"`
}

func newGatewayWake(a *app) *cobra.Command {
	var wait bool
	var timeout time.Duration
	var reason string
	cmd := &cobra.Command{
		Use:   "wake HOST",
		Short: "Wake an adopted host with Wake-on-LAN",
		Long: `Have the gateways of a host's site send a Wake-on-LAN packet. They use the MAC
address given to gateway adopt, or else the one that they last saw the host
with. Any verb that the policy grants you on the host lets you wake it.`,
		Example:           "  warren gateway wake nas.paris\n  warren gateway wake nas.paris --wait && warren shell nas.paris",
		Args:              exactArgs("HOST"),
		ValidArgsFunction: a.withHosts(nil),
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		if err := checkReason(reason); err != nil {
			return err
		}
		if timeout <= 0 {
			return fault.New(fault.Invalid, "--timeout must be longer than zero").Try("--timeout 5m")
		}
		host, err := adoptedHost(ctx, c, args[0])
		if err != nil {
			return err
		}
		sent, err := c.Hosts.Wake(ctx, &gatewayv1.WakeRequest{Host: host.GetHost(), Reason: strings.ToValidUTF8(reason, "?")})
		if err != nil {
			return err
		}
		out := wakeJSON{Host: sent.GetHost(), MAC: sent.GetMac(), Gateways: sent.GetGateways()}
		if !a.json {
			fmt.Fprintf(a.out, "Sent a Wake-on-LAN packet to %s (%s) from %s.\n", out.Host, out.MAC, strings.Join(out.Gateways, ", "))
		}
		if wait || cmd.Flags().Changed("timeout") {
			if err := a.awaitHost(ctx, c, out.Host, timeout); err != nil {
				return err
			}
			out.Answered = true
		}
		if a.json {
			// JSON of gateway wake.
			return a.printJSON(out)
		}
		return nil
	})
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the host answers")
	cmd.Flags().DurationVar(&timeout, "timeout", 2*time.Minute, "how long to wait; implies --wait")
	cmd.Flags().StringVar(&reason, "reason", "", "why you need it, for the audit log")
	return cmd
}

func (a *app) awaitHost(ctx context.Context, c *client.Local, host string, timeout time.Duration) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := client.Reconnect(ctx, 0, func(ctx context.Context) error { return reachable(ctx, c, host) })
	switch {
	case err != nil && ctx.Err() != nil:
		return fault.New(fault.Unavailable, "%s has not answered within %s", host, timeout).Try("a longer --timeout, or enable Wake-on-LAN in its firmware")
	case err == nil && !a.json:
		fmt.Fprintf(a.out, "%s answered after %.0f s.\n", host, time.Since(began).Seconds())
	}
	return err
}

// adoptedHost is the host that word has to name.
func adoptedHost(ctx context.Context, c *client.Local, word string) (*gatewayv1.FindHostResponse, error) {
	host, err := c.Hosts.Find(ctx, &gatewayv1.FindHostRequest{Host: strings.ToValidUTF8(word, "?")})
	if err == nil && host.GetHost() == "" {
		err = client.NoHost(word)
	}
	return host, err
}
