package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	automationv1 "warren/api/warren/automation/v1"
	"warren/feature/automation/assistant"
	"warren/feature/automation/calls"
	"warren/node/client"
)

func newAPI(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "api",
		Short: "Let other software read, and propose jobs",
		Long: `Let other software read, and propose jobs, over HTTP or as an assistant's MCP
server. Both are served by the node of a service account, which can never open a
session or sign a job. Without a subcommand this lists the tokens.

To set one up, an admin invites, approves and grants:

  warren invite --role technician --service-account
  warren approve billing
  warren technicians grant billing --on customer:acme --monitor read

On its machine:

  warren join --name billing LINK
  warren up --api 127.0.0.1:7781
  warren api tokens add first`,
		Example: "  warren api tokens add billing --until 90d\n  warren api schema > openapi.json\n  warren api mcp",
		Args:    noArgs,
		RunE:    a.asking(a.listTokens),
	}
	cmd.AddCommand(newAPITokens(a), newAPISchema(a), newAPIMCP(a))
	return cmd
}

func newAPISchema(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "schema",
		Short:   "Print the OpenAPI file of the HTTP API",
		Long:    `Print the OpenAPI 3.1 file of the HTTP API. It needs no node.`,
		Example: "  warren api schema > openapi.json",
		Args:    noArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := io.WriteString(a.out, calls.OpenAPI)
			return err
		},
	}
}

func newAPIMCP(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "mcp",
		Short: "Serve an assistant on standard input and output",
		Long: `Serve an assistant with the Model Context Protocol, on standard input and output.
The assistant's program starts this command. It needs the running node of a
service account, and no token. The assistant can read what that account may, and
propose jobs. What it reads reaches whoever operates its model.`,
		Example: "  warren --state /srv/assistant api mcp",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			if _, err := c.Tokens.List(ctx, &automationv1.ListTokensRequest{}); err != nil { // it refuses a person's node
				return err
			}
			return assistant.Serve(ctx, c.AnyService, version, a.in, a.out)
		}),
	}
}

type tokenJSON struct {
	Name     string `json:"name"`
	Created  string `json:"created"`
	Until    string `json:"until"`
	LastUsed string `json:"last_used"`
	// Token is the secret, which only `api tokens add` prints.
	Token string `json:"token,omitempty"`
}

func tokenOf(t *automationv1.Token) tokenJSON {
	return tokenJSON{t.GetName(), stamp(millis(t.GetCreated())), stamp(millis(t.GetUntil())), stamp(millis(t.GetLastUsed())), t.GetSecret()}
}

func newAPITokens(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "tokens",
		Short: "List the tokens of this service account",
		Long: `List the tokens of this service account. Each has all of the account's rights.
To rotate one, add another, give that to the program, and remove the old one.`,
		Example: "  warren api tokens\n  warren api tokens add billing-2027",
		Args:    noArgs,
		RunE:    a.asking(a.listTokens),
	}
	cmd.AddCommand(newAPITokensAdd(a), newAPITokensRemove(a))
	return cmd
}

func (a *app) listTokens(ctx context.Context, c *client.Local, _ []string) error {
	r, err := c.Tokens.List(ctx, &automationv1.ListTokensRequest{})
	if err != nil {
		return err
	}
	if a.json {
		// JSON of api tokens, api.
		return a.printJSON(nonNil(mapped(r.GetTokens(), tokenOf)))
	}

	defer a.sayWhereAPIListens(r.GetAddress())
	if len(r.GetTokens()) == 0 {
		a.say("There are no tokens. Add one with: %s api tokens add NAME", a.self())
		return nil
	}
	return a.table([]string{"NAME", "CREATED", "UNTIL", "LAST USED"}, mapped(r.GetTokens(), func(t *automationv1.Token) []string {
		until := millis(t.GetUntil())
		lastUsed := "never"
		if t.GetLastUsed() != 0 {
			lastUsed = clock(millis(t.GetLastUsed()))
		}
		return []string{t.GetName(), clock(millis(t.GetCreated())), onlyIf(until.Before(time.Now()), "expired ") + clock(until), lastUsed}
	}))
}

func (a *app) sayWhereAPIListens(address string) {
	if address == "" {
		a.say("This node serves no HTTP API. Start it with --api 127.0.0.1:7781, or set api in warren.yaml.")
		return
	}
	a.say(`To try a token: curl -H "Authorization: Bearer $TOKEN" -d '{}' http://%s/warren.fleet.v1.SearchService/Search`, address)
}

func newAPITokensAdd(a *app) *cobra.Command {
	var until string
	cmd := &cobra.Command{
		Use:     "add NAME",
		Short:   "Add a token, and print it",
		Long:    `Add a token, and print it this once. The node keeps only its hash.`,
		Example: "  TOKEN=$(warren api tokens add billing)\n  warren api tokens add auditor --until 2027-03-31",
		Args:    exactArgs("NAME"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			end, err := futureOf("until", until)
			if err != nil {
				return err
			}
			t, err := c.Tokens.Add(ctx, &automationv1.AddTokenRequest{Name: validText(args[0]), Until: end})
			if err != nil {
				return err
			}
			if a.json {
				// JSON of api tokens add.
				return a.printJSON(tokenOf(t))
			}

			a.say("This token works until %s, and is not shown again.", clock(millis(t.GetUntil())))
			if r, err := c.Tokens.List(ctx, &automationv1.ListTokensRequest{}); err == nil {
				defer a.sayWhereAPIListens(r.GetAddress())
			}
			_, err = fmt.Fprintln(a.out, t.GetSecret())
			return err
		}),
	}
	cmd.Flags().StringVar(&until, "until", "365d", "when it ends: a length such as 90d, or a date")
	return cmd
}

func newAPITokensRemove(a *app) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:     "remove NAME",
		Short:   "Remove a token",
		Long:    `Remove a token. Its next call is refused.`,
		Example: "  warren api tokens remove billing",
		Args:    exactArgs("NAME"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			req := &automationv1.RemoveTokenRequest{Name: validText(args[0]), DryRun: true}
			t, err := c.Tokens.Remove(ctx, req)
			if err == nil && !dry {
				err = a.confirm("Remove the token " + t.GetName() + "? Programs that use it stop working.")
			}
			if err == nil && !dry {
				req.DryRun = false
				t, err = c.Tokens.Remove(ctx, req)
			}

			switch {
			case err != nil:
				return err
			case a.json:
				// JSON of api tokens remove.
				return a.printJSON(tokenOf(t))
			case dry:
				a.say("Would remove the token %s.", t.GetName())
			default:
				a.say("Removed the token %s.", t.GetName())
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show the token, change nothing")
	return cmd
}
