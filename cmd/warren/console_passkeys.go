package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	browserv1 "warren/api/warren/browser/v1"
	"warren/node/client"
)

func newConsolePair(a *app) *cobra.Command {
	var request browserv1.PairRequest
	cmd := &cobra.Command{
		Use:   "pair NAME",
		Short: "Let a phone sign in with a passkey",
		Long: `Print a link and its QR code, with which one phone makes a passkey within five
minutes. That phone can then see, acknowledge and silence alerts, answer tickets,
open terminals and give quick support, as this machine's technician.

This machine needs a public name with its CAA record first: see warren console
publish. It has to be running whenever the phone is used.`,
		Example: "  warren console pair annas-phone",
		Args:    exactArgs("NAME"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			request.Name = args[0]
			pairing, err := c.Passkeys.Pair(ctx, &request)
			if err != nil {
				return err
			}
			if a.json {
				// JSON of console pair.
				return a.printJSON(map[string]any{"link": pairing.GetLink(), "expires": fine(millis(pairing.GetExpires())), "warnings": nonNil(pairing.GetWarnings())})
			}
			if err := printQR(a.err, pairing.GetLink()); err != nil {
				return err
			}
			a.sayEach(pairing.GetWarnings())
			a.say("Scan the code with the phone, or open this link there. It works once, for five minutes.")
			_, err = fmt.Fprintln(a.out, pairing.GetLink())
			return err
		}),
	}
	cmd.Flags().BoolVar(&request.TrustIngress, "trust-ingress", false, "pair without a CAA record, although the ingress could then forge the page")
	return cmd
}

type passkeyJSON struct {
	Name     string `json:"name"`
	Host     string `json:"host"`
	Paired   string `json:"paired"`
	LastUsed string `json:"last_used"`
	// Synced says whether the passkey's provider may copy it to other devices, and is null while that is
	// unknown.
	Synced *bool `json:"synced"`
}

func newConsolePasskeys(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "passkeys",
		Short:   "List the phones that can sign in",
		Long:    "List the passkeys that were paired on this machine. Each works only under the\npublic name for which it was made.",
		Example: "  warren console passkeys\n  warren console passkeys remove annas-phone",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			list, err := c.Passkeys.List(ctx, &browserv1.ListPasskeysRequest{})
			if err != nil {
				return err
			}
			if a.json {
				// JSON of console passkeys.
				return a.printJSON(nonNil(mapped(list.GetPasskeys(), func(p *browserv1.Passkey) passkeyJSON {
					return passkeyJSON{p.GetName(), p.GetHost(), fine(millis(p.GetPaired())), fine(millis(p.GetLastUsed())), p.Synced}
				})))
			}
			if len(list.GetPasskeys()) == 0 {
				a.say("There is no passkey. warren console pair NAME adds one.")
				return nil
			}
			return a.table([]string{"NAME", "HOST", "PAIRED", "LAST SIGN-IN", "SYNCED"}, mapped(list.GetPasskeys(), func(p *browserv1.Passkey) []string {
				synced := "no"
				if p.Synced == nil {
					synced = "unknown"
				} else if p.GetSynced() {
					synced = "yes"
				}
				return []string{p.GetName(), p.GetHost(), clock(millis(p.GetPaired())), clock(millis(p.GetLastUsed())), synced}
			}))
		}),
	}
	cmd.AddCommand(&cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a passkey, and sign its tabs out",
		Long: `Remove a passkey. Its tabs are signed out at once, and its terminals are
disconnected. Their programs run on until you end them: see warren shell --list.`,
		Example: "  warren console passkeys remove annas-phone",
		Args:    exactArgs("NAME"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if _, err := c.Passkeys.Remove(ctx, &browserv1.RemovePasskeyRequest{Name: args[0]}); err != nil {
				return err
			}
			if a.json {
				// JSON of console passkeys remove: `state` is `removed`.
				return a.printJSON(map[string]string{"name": args[0], "state": "removed"})
			}
			a.say("Removed the passkey %s.", args[0])
			return nil
		}),
	})
	return cmd
}
