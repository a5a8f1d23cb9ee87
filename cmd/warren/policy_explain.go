package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
)

type grantLineJSON struct {
	Line uint32 `json:"line"`
	Text string `json:"text"`
}

type explainJSON struct {
	Allowed bool            `json:"allowed"`
	Grants  []grantLineJSON `json:"grants"`
	Reasons []string        `json:"reasons"`
	// Missing is a grant that would allow it, or empty if none could.
	Missing string `json:"missing"`
}

func newPolicyExplain(a *app) *cobra.Command {
	var user string
	sources := both(technicians, devices, after("group:", groups), after("tag:", tags), oneOf("role:admin"))
	targets := both(devices, after("tag:", tags), oneOf("role:controller", "role:gateway", "role:device", "role:technician"))
	verbs := oneOf("shell", "view", "control", "files", "forward", "run", "ping", "register:read", "register:write", "tcp:22", "udp:53", "icmp")
	cmd := &cobra.Command{
		Use:   "explain SRC DST VERB",
		Short: "Explain why something is allowed or denied",
		Long: `Explain whether SRC may use VERB on DST, and which grant allows it or is
missing.

SRC is a technician, a device, group:NAME or role:admin. DST is a device, an
exit, a source or role:NAME. Either may also be tag:NAME, customer:CODE,
site:NAME, a route, a host such as printer.paris, or an address in a route. VERB
is a verb such as shell, or a kind of packet: tcp:443, udp:53, icmp. For a
customer or '*' it may also be register:read or register:write. The exit
code is 0 whether the answer is yes or no.`,
		Example: "  warren policy explain anna kiosk-1 shell --user root\n  warren policy explain tag:web db-1 tcp:5432\n  warren policy explain anna printer.paris tcp:631",
		Args:    exactArgs("SRC", "DST", "VERB"),
		ValidArgsFunction: func(cmd *cobra.Command, given []string, typed string) ([]string, cobra.ShellCompDirective) {
			all, directive := a.completeArgs(sources, targets, verbs)(cmd, given, typed)
			if len(given) < 2 {
				all = append(all, a.customerSelectors(cmd)...)
			}
			return all, directive
		},
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			r, err := c.Meaning.Explain(ctx, &warrenv1.ExplainRequest{Src: args[0], Dst: args[1], Verb: args[2], User: user})
			if err != nil {
				return err
			}
			if a.json {
				out := explainJSON{Allowed: r.GetAllowed(), Grants: []grantLineJSON{}, Reasons: nonNil(r.GetReasons()), Missing: r.GetMissing()}
				for _, g := range r.GetGrants() {
					out.Grants = append(out.Grants, grantLineJSON{g.GetLine(), g.GetText()})
				}
				// JSON of policy explain.
				return a.printJSON(out)
			}
			if _, err = fmt.Fprint(a.out, explanation(r)); err != nil {
				return err
			}
			me, err := currentUser()
			assumesOtherUser := user == "" && err == nil && me != args[0]
			if assumesOtherUser && client.TakesUser(args[2]) && !strings.ContainsAny(args[0], ":*") {
				a.say("This is for the user %s on the machine. Your commands use your own user name, %s, unless you give --user.", args[0], me)
			}
			return nil
		}),
	}
	cmd.Flags().StringVar(&user, "user", "", "user on DST (default: the technician's own name)")
	return cmd
}

// customerSelectors are "customer:CODE" for each customer, for completion.
func (a *app) customerSelectors(cmd *cobra.Command) []string {
	codes, _ := a.completeCustomer(cmd, nil, "")
	return mapped(codes, func(code string) string { return "customer:" + code })
}

// explanation is an answer for people: the word, why, and the grants.
func explanation(r *warrenv1.ExplainResponse) string {
	var b strings.Builder
	word := "denied "
	if r.GetAllowed() {
		word = "allowed"
	}
	for i, reason := range r.GetReasons() {
		if i > 0 {
			word = "       "
		}
		fmt.Fprintf(&b, "%s  %s\n", word, printable(reason))
	}
	for _, g := range r.GetGrants() {
		fmt.Fprintf(&b, "\nline %d\n  %s\n", g.GetLine(), printable(g.GetText()))
	}
	if r.GetMissing() != "" {
		fmt.Fprintf(&b, "\nthis grant would allow it\n  %s\n", printable(r.GetMissing()))
	}
	return b.String()
}
