package main

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/outline"
	"warren/node/client"
	"warren/node/fault"
)

type receiverJSON struct {
	Name        string   `json:"name"`
	Kind        string   `json:"kind"`
	OK          bool     `json:"ok"`
	Error       string   `json:"error"`
	LastAttempt string   `json:"last_attempt"`
	LastSuccess string   `json:"last_success"`
	DeadRoutes  []string `json:"dead_routes"`
}

func receiverSettings(a *app) settingsFile {
	return settingsFile{
		app: a, kind: client.Receivers, verb: "alerts notify", what: "receivers", afterReset: "Nobody is notified of alerts after that.",
		note:    a.sayCustomersReceivers,
		outline: func(text, _ string) outline.Outline { return client.OutlineOfReceivers([]byte(text)) },
	}
}

// sayCustomersReceivers shows an admin the files that managers have written, which count beside the mesh's.
func (a *app) sayCustomersReceivers(ctx context.Context, c *client.Local) {
	if helper(ctx, c) != "" {
		return
	}
	files, _ := c.Documents.List(ctx, &fleetv1.ListDocumentsRequest{Kind: client.CustomerReceivers}) // it is only a note
	for _, file := range files.GetDocuments() {
		a.say("note: the customer %s also has receivers of its own, last changed by %s:", file.GetName(), printable(file.GetAuthor()))
		a.sayEach(mapped(strings.Split(strings.TrimSpace(string(file.GetBody())), "\n"), printable))
	}
}

func newAlertsNotify(a *app) *cobra.Command {
	return receiverSettings(a).addTo(&cobra.Command{
		Use:   "notify",
		Short: "Show, change and test who is notified of alerts",
		Long: `Show, change and test who is notified of alerts. Receivers and routes are one
YAML file; the smallest is:

  receivers:
    - name: desk
      webhook: http://127.0.0.1:9000/
  routes:
    - to: [desk]

A receiver has a name and one of mail, webhook, teams, url and desk, and may have
language, console and tickets. A route may have severity, site, customer, alert,
days, hours, timezone and after. Mail needs a server, which smtp sets.

Only the controllers can read its passwords and tokens. show prints placeholders
for them, and a file that has those keeps the secrets when it is applied.`,
		Example: "  warren alerts notify apply receivers.yaml\n  warren alerts notify test desk",
	}, newNotifyAdd(a), newNotifyRemove(a), newNotifySMTP(a), newNotifyTest(a), newNotifyStatus(a))
}

func newNotifyTest(a *app) *cobra.Command {
	return &cobra.Command{
		Use:               "test [RECEIVER]",
		Short:             "Send a test notification to one receiver, or to all",
		Example:           "  warren alerts notify test\n  warren alerts notify test desk",
		Args:              upTo(1),
		ValidArgsFunction: a.completing(receiverNames),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			r, err := c.Notify.Test(ctx, &fleetv1.TestReceiversRequest{Receiver: cmp.Or(args...)})
			if err != nil {
				return err
			}
			if err := a.printReceivers(r); err != nil {
				return err
			}
			for _, one := range r.GetReceivers() {
				if one.GetError() != "" {
					return fault.New(fault.Unavailable, "the test did not reach %s: %s", one.GetName(), printable(one.GetError())).
						Try("check its address and credentials; it is a controller that sends")
				}
			}
			return nil
		}),
	}
}

func newNotifyStatus(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "status",
		Short:   "Show how the last notification to each receiver went",
		Example: "  warren alerts notify status",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Notify.ListReceivers(ctx, &fleetv1.ListReceiversRequest{})
			if err != nil {
				return err
			}
			if len(r.GetReceivers()) == 0 && !a.json && helper(ctx, c) != "" {
				a.say("There are no receivers that you may see. An admin sees them all.")
				return nil
			}
			return a.printReceivers(r)
		}),
	}
}

func (a *app) printReceivers(r *fleetv1.ReceiverList) error {
	out := []receiverJSON{}
	var rows [][]string
	for _, one := range r.GetReceivers() {
		at := millis(one.GetLastAttempt())
		result := "delivered"
		if at.IsZero() {
			result = "nothing sent yet"
		}
		result = cmp.Or(one.GetError(), result)
		for _, reason := range one.GetDeadRoutes() {
			result += "; a route can never match: " + reason
		}
		out = append(out, receiverJSON{
			one.GetName(), one.GetKind(), one.GetError() == "", one.GetError(), stamp(at), stamp(millis(one.GetLastSuccess())), nonNil(one.GetDeadRoutes()),
		})
		rows = append(rows, []string{one.GetName(), one.GetKind(), dash(clock(at)), result})
	}
	if a.json {
		// JSON of alerts notify status, alerts notify test.
		return a.printJSON(out)
	}
	if len(rows) == 0 {
		a.say("There are no receivers yet. For an example: warren alerts notify --help")
		return nil
	}
	return a.table([]string{"RECEIVER", "KIND", "TIME", "RESULT"}, rows)
}

func receiverNames(ctx context.Context, c *client.Local) (names []string) {
	r, _ := c.Notify.ListReceivers(ctx, &fleetv1.ListReceiversRequest{})
	for _, one := range r.GetReceivers() {
		names = append(names, printable(one.GetName()))
	}
	return names
}
