package main

import (
	"context"

	"github.com/spf13/cobra"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/node/client"
)

func newGatewayForgetKey(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "forget-key HOST",
		Short: "Forget the SSH key that you accepted for a host in the console",
		Long: `Forget the SSH key that you accepted for an adopted host in the console, which
then asks you to confirm the new one. warren shell uses your own known_hosts
file instead: there, use ssh-keygen -R.`,
		Example:           "  warren gateway forget-key nas.paris",
		Args:              exactArgs("HOST"),
		ValidArgsFunction: a.withHosts(nil),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			host, err := adoptedHost(ctx, c, args[0])
			if err != nil {
				return err
			}
			switch r, err := c.Hosts.ForgetKey(ctx, &gatewayv1.ForgetHostKeyRequest{Host: host.GetHost()}); {
			case err != nil:
				return err
			case a.json:
				// JSON of gateway forget-key: `fingerprint` is empty if there was no key.
				return a.printJSON(map[string]string{"host": r.GetHost(), "fingerprint": r.GetFingerprint()})
			case r.GetFingerprint() == "":
				a.say("The console has no key for %s. To make ssh forget one: ssh-keygen -R %s", r.GetHost(), host.GetDnsName())
			default:
				a.say("Forgot the key %s of %s.", r.GetFingerprint(), r.GetHost())
			}
			return nil
		}),
	}
}
