package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

func newNotifyAdd(a *app) *cobra.Command {
	var secretFile, language, console string
	var dry, tickets bool
	var replace, keep *bool
	kinds := []string{"mail", "webhook", "teams", "url", "desk"}
	conditions := map[string]*[]string{}
	cmd := &cobra.Command{
		Use:   "add KIND NAME [ADDRESS...]",
		Short: "Add a receiver, with a route to it",
		Long: `Add a receiver to the file in force, with a route to it. KIND is mail, webhook,
teams, or url for a chat or push service. Mail takes addresses, and needs the
file's smtp section. The URL of the others is a secret, so it is asked for or read
from --secret-file. Without conditions the receiver gets every alert, of every
customer, which you confirm on a terminal.

The kind desk takes no address: it opens a ticket of the help desk for each
alert. Any other receiver with --tickets gets the desk's tickets in place of
alerts. Mail and chat get new tickets, replies and missed deadlines from now on.

A manager adds mail receivers to their customer's own file. Lists show these as
CODE:NAME, and they get only that customer's alerts or tickets.`,
		Example: `  warren alerts notify add mail acme-it it@acme.example --customer acme --language de
  warren alerts notify add mail helpdesk help@example.com --tickets
  warren alerts notify add webhook tickets --secret-file url.txt --severity critical`,
		Args: upTo(100, "KIND", "NAME"),
		ValidArgsFunction: func(_ *cobra.Command, given []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(given) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return kinds, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
			kind := args[0]
			name := args[1]
			to := []byte(strings.Join(args[2:], "\n"))
			switch {
			case !slices.Contains(kinds, kind):
				return fault.New(fault.Invalid, "there are no receivers of the kind %q", kind).Try("mail, webhook, teams or url, or desk")
			case tickets && (kind == "desk" || len(*conditions["site"])+len(*conditions["severity"])+len(*conditions["alert"]) > 0):
				return fault.New(fault.Invalid, "--tickets is for a webhook, mail or chat, and tickets are selected by customer only").
					Try("warren alerts notify add mail %s ADDRESS --tickets", name)
			case kind == "desk" && (len(to) > 0 || secretFile != ""):
				return fault.New(fault.Invalid, "the desk has no address").Try("warren alerts notify add desk %s", name)
			case kind == "desk":
				to = []byte("true")
			case kind == "mail" && len(to) == 0:
				return fault.New(fault.Invalid, "ADDRESS is missing").Try("warren alerts notify add mail %s ann@example.com", name)
			case kind == "mail":
			case len(to) > 0, secretFile == "" && !a.interactive():
				return fault.New(fault.Invalid, "the URL is a secret, so it is read from a file or asked for").Try("--secret-file FILE")
			case secretFile != "":
				to, err = a.readURL(secretFile)
			default:
				fmt.Fprint(a.err, "URL: ")
				to, err = a.unseen()
				fmt.Fprintln(a.err)
			}
			if err != nil {
				return err
			}
			route := map[string]string{"to": name}
			for key, values := range conditions {
				route[key] = strings.Join(*values, "\n")
				if slices.Contains(*values, "") {
					return fault.New(fault.Invalid, "--%s is empty", key).Try("a value, or leave it out to match all")
				}
			}
			if isForAll := route["customer"] == "" && route["site"] == ""; isForAll && kind != "desk" {
				if err := a.confirmAllCustomers(ctx, c, name, dry); err != nil {
					return err
				}
			}
			receiver := map[string]string{"name": name, kind: string(to), "language": language, "console": console}
			if tickets {
				receiver["tickets"] = "true"
			}
			edits := []*fleetv1.ReceiversItem{{Section: "receivers", Fields: receiver}, {Section: "routes", Fields: route}}
			if *replace {
				return a.sendReceiverEdits(ctx, c, &fleetv1.EditReceiversRequest{Edits: edits, DryRun: dry, Replace: true, Keep: *keep}, "the receiver "+name, "set")
			}
			return a.editReceivers(ctx, c, dry, "the receiver "+name, "add", edits...)
		}),
	}
	f := cmd.Flags()
	for _, key := range []string{"customer", "site", "severity", "alert"} {
		conditions[key] = f.StringArray(key, nil, "only alerts of this "+strings.Replace(key, "alert", "rule", 1)+"; may be repeated")
	}
	f.StringVar(&secretFile, "secret-file", "", "read the URL from this `file`, or from standard input for -")
	f.BoolVar(&tickets, "tickets", false, "send the help desk's tickets in place of alerts")
	replace = addReplaceFlag(cmd, "replace the receiver of this name, and its route")
	keep = addKeepFlag(cmd)
	f.StringVar(&language, "language", "", "of its messages: en or de (default en)")
	f.StringVar(&console, "console", "", "link its messages to the console at this `address`, such as https://anna.help.example.org")
	f.BoolVar(&dry, "dry-run", false, "print the file as it would be, change nothing")
	_ = cmd.RegisterFlagCompletionFunc("customer", a.completeCustomer) // the flag is there
	a.completeFlag(cmd, "severity", oneOf("critical", "warning", "info"))
	a.completeFlag(cmd, "language", oneOf("en", "de"))
	_ = cmd.RegisterFlagCompletionFunc("alert", func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return a.completing(thresholdRules)(cmd, nil, typed)
	}) // the flag is there
	return cmd
}

// confirmAllCustomers tells an admin whose mesh has customers that a receiver is for all of them,
// and asks if there is a terminal. A manager's receiver is for one customer anyway.
func (a *app) confirmAllCustomers(ctx context.Context, c *client.Local, receiver string, dry bool) error {
	if helper(ctx, c) != "" {
		return nil
	}
	all, err := c.Customers.List(ctx, &customerv1.ListCustomersRequest{})
	if err != nil || len(all.GetCustomers()) == 0 {
		return err
	}

	a.say("note: %s is told about every customer. For one customer's receiver, add --customer CODE.", printable(receiver))
	if dry || !a.interactive() {
		return nil
	}
	return a.confirm("Add it for all customers?")
}

func newNotifyRemove(a *app) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:               "remove RECEIVER",
		Short:             "Remove a receiver, with its secrets and its routes",
		Example:           "  warren alerts notify remove tickets",
		Args:              exactArgs("RECEIVER"),
		ValidArgsFunction: a.completing(receiverNames),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if args[0] == "" {
				return fault.New(fault.Invalid, "the receiver's name is empty").Try("warren alerts notify status")
			}
			if !dry {
				if err := a.confirmAsManager(ctx, c, fmt.Sprintf("Remove the receiver %q, with its secrets and its routes?", args[0])); err != nil {
					return err
				}
			}
			return a.editReceivers(ctx, c, dry, "the receiver "+args[0], "remove", &fleetv1.ReceiversItem{Section: "receivers", Id: args[0], Remove: true})
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "print the file as it would be, change nothing")
	return cmd
}

func newNotifySMTP(a *app) *cobra.Command {
	var secretFile string
	var dry bool
	cmd := &cobra.Command{
		Use:   "smtp",
		Short: "Set the mail server, and the Reply-To and footer of ticket mail",
		Long: `Change the smtp section of the receivers file. What no flag names stays as it
is, and an empty value removes a setting. The mail that tells a requester of an
answer to their ticket has the Reply-To and the footer.`,
		Example: `  warren alerts notify smtp --server mail.example.com:587 --from warren@example.com
  warren alerts notify smtp --reply-to help@example.com --footer 'Example IT, 555 0100'`,
		Args: noArgs,
	}
	usages := map[string]string{
		"server":   "the server's host and port, such as mail.example.com:587",
		"from":     "the sender's address",
		"username": "log in as this user, with the password from --secret-file",
		"reply-to": "the address to which requesters reply",
		"footer":   "the text below each mail to a requester",
	}
	f := cmd.Flags()
	for name, usage := range usages {
		f.String(name, "", usage)
	}
	f.StringVar(&secretFile, "secret-file", "", "read the password from this `file`, or from standard input for -")
	f.BoolVar(&dry, "dry-run", false, "print the file as it would be, change nothing")

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		fields := map[string]string{}
		for name := range usages {
			if f.Changed(name) {
				fields["smtp."+strings.ReplaceAll(name, "-", "_")] = f.Lookup(name).Value.String()
			}
		}
		if username, isGiven := fields["smtp.username"]; isGiven && username == "" {
			fields["smtp.password"] = ""
		}
		if secretFile != "" {
			password, err := a.readSecretLine(secretFile, "the password")
			if err != nil {
				return err
			}
			fields["smtp.password"] = string(password)
		}

		if len(fields) == 0 {
			return fault.New(fault.Invalid, "no setting is given").Try("warren alerts notify smtp --help")
		}
		return a.editReceivers(ctx, c, dry, "the mail settings", "set", &fleetv1.ReceiversItem{Fields: fields})
	})
	return cmd
}

func (a *app) editReceivers(ctx context.Context, c *client.Local, dry bool, what, verb string, edits ...*fleetv1.ReceiversItem) error {
	return a.sendReceiverEdits(ctx, c, &fleetv1.EditReceiversRequest{Edits: edits, DryRun: dry}, what, verb)
}

func (a *app) sendReceiverEdits(ctx context.Context, c *client.Local, req *fleetv1.EditReceiversRequest, what, verb string) error {
	dry := req.GetDryRun()
	r, err := c.Receivers.Edit(ctx, req)
	if err != nil {
		return inFile("the receivers file", err)
	}
	if a.json {
		// JSON of alerts notify add, alerts notify remove, alerts notify smtp.
		return a.printJSON(struct {
			Revision uint64 `json:"revision"`
			// Text is the receivers file after the change.
			Text   string   `json:"text"`
			Notes  []string `json:"notes"`
			DryRun bool     `json:"dry_run"`
			// Unchanged means that [`--replace`](automation.md#setup-that-can-be-repeated) had nothing to
			// sign.
			Unchanged bool `json:"unchanged,omitempty"`
		}{r.GetRevision(), r.GetText(), nonNil(r.GetWarnings()), dry, r.GetUnchanged()})
	}
	checked := client.Checked{Warnings: r.GetWarnings()}
	if req.GetReplace() {
		checked.Summary = receiverSettings(a).listChanges(ctx, c, r.GetBefore(), r.GetText())
	}
	receiverSettings(a).sayChecked(checked)
	if dry {
		a.say("Would %s %s. The file would be:", verb, printable(what))
		_, err = fmt.Fprint(a.out, r.GetText())
		return err
	}
	if r.GetUnchanged() {
		a.say("Nothing changes: revision %d stays in force.", r.GetRevision())
		return nil
	}
	a.say("%s %s (revision %d).", map[string]string{"add": "Added", "remove": "Removed", "set": "Set"}[verb], printable(what), r.GetRevision())
	return nil
}
