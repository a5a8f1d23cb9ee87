package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/internal/retry"
	"warren/node/client"
	"warren/node/fault"
)

type wakeResultJSON struct {
	Device string `json:"device"`
	// State is `online`, `sent`, `no-neighbour`, `failed`, or `planned` with `--dry-run`.
	State string `json:"state"`
	// Via is the machine that sends the packet, or the poller of a server without an agent.
	Via  string   `json:"via"`
	MACs []string `json:"macs"`
	// Job is the ID of the job that sends it.
	Job    string `json:"job"`
	Reason string `json:"reason"`
	Hint   string `json:"hint"`
	// Done says what was sent to a server without an agent.
	Done string `json:"done,omitempty"`
}

func newWake(a *app) *cobra.Command {
	var req jobv1.WakeRequest
	var wait bool
	timeout := span(2 * time.Minute)
	cmd := &cobra.Command{
		Use:   "wake SELECTOR...",
		Short: "Switch machines on with Wake-on-LAN",
		Long: `Have another machine in the same LAN send a Wake-on-LAN packet to each machine of
a selector that is offline. The LAN and the MAC address are those of its last
inventory. The sender is a machine that is online, has an address in the same
subnet, is at the same site or behind the same public address, and lets you run
jobs as root. Sending is a job there, so it is in the audit log.

A server without an agent (a redfish or ipmi source) is switched on through its
management controller. It is included by name, or with --agentless. --wait does
not wait for it, since nothing tells when it has booted. A virtual machine is
started in the same way, through its provider.

For any other host that does not run warren, use warren gateway wake.`,
		Example:           "  warren wake tag:classroom\n  warren wake desk-7 --wait && warren desktop desk-7",
		Args:              upTo(1<<16, "SELECTOR"),
		ValidArgsFunction: a.completeSelector,
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		if err := checkReason(req.Reason); err != nil {
			return err
		}
		if timeout <= 0 {
			return fault.New(fault.Invalid, "--timeout must be longer than zero").Try("--timeout 5m")
		}
		a.warnOfQueries(args...)
		req.Selector, req.Reason = mapped(args, validText), validText(req.Reason)
		res, err := c.Wake.Wake(ctx, &req)
		if err != nil {
			return err
		}
		if req.GetDryRun() {
			a.sayCustomersOf(ctx, c, req.GetSelector()...)
		}
		if wait || cmd.Flags().Changed("timeout") {
			if err := a.awaitWoken(ctx, c, res.GetResults(), time.Duration(timeout)); err != nil {
				return err
			}
		}
		return a.printWoken(res.GetResults())
	})
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the machines are online")
	cmd.Flags().Var(&timeout, "timeout", "how long to wait; implies --wait")
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason, recorded in the audit log")
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "show who would send, send nothing")
	addAgentless(cmd, &req.Agentless)
	return cmd
}

// awaitWoken makes each machine that was sent a packet online or failed.
func (a *app) awaitWoken(ctx context.Context, c *client.Local, results []*jobv1.WakeResult, timeout time.Duration) error {
	asleep := map[string]*jobv1.WakeResult{}
	for _, r := range results {
		switch {
		case r.GetState() != jobv1.WakeState_WAKE_STATE_SENT:
		case r.GetAgentless():
			a.say("warning: not waiting for %s, which has no agent to say that it has booted", r.GetDevice())
		default:
			asleep[r.GetNode()] = r
		}
	}
	if len(asleep) > 0 && !a.json {
		a.say("Sent. Waiting up to %s for %s.", timeout, count(uint64(len(asleep)), "machine"))
	}
	for end := time.Now().Add(timeout); len(asleep) > 0 && time.Now().Before(end); {
		if !retry.Pause(ctx, time.Second) {
			return ctx.Err()
		}
		online, err := c.Search.Search(ctx, &fleetv1.SearchRequest{Query: "device.online", RecordsOnly: true, WithoutMany: true})
		if err != nil {
			return err
		}
		for _, hit := range online.GetHits() {
			if r := asleep[hit.GetRecord().GetId()]; r != nil {
				r.State = jobv1.WakeState_WAKE_STATE_ONLINE
				delete(asleep, r.GetNode())
			}
		}
	}
	for _, r := range asleep {
		r.State = jobv1.WakeState_WAKE_STATE_FAILED
		r.Reason = fmt.Sprintf("it has not come online within %s", timeout)
		r.Hint = "a longer --timeout, or enable Wake-on-LAN in its firmware"
	}
	return nil
}

// printWoken fails unless every machine is online or was sent a packet.
func (a *app) printWoken(results []*jobv1.WakeResult) (err error) {
	all := []wakeResultJSON{}
	rows := [][]string{}
	for _, r := range results {
		state := enumWord(r.GetState().String(), "WAKE_STATE_")
		all = append(all, wakeResultJSON{r.GetDevice(), state, r.GetVia(), nonNil(r.GetMacs()), r.GetJob(), r.GetReason(), r.GetHint(), r.GetDone()})
		detail := cmp.Or(r.GetDone(), strings.Join(r.GetMacs(), ", "))
		if r.GetReason() != "" {
			detail = r.GetReason() + "; try: " + r.GetHint()
		}
		rows = append(rows, []string{r.GetDevice(), state, dash(r.GetVia()), detail})
	}
	if len(results) > crowd && slices.ContainsFunc(results, (*jobv1.WakeResult).GetAgentless) {
		rows = joinRows(rows)
	}
	failed := slices.IndexFunc(results, func(r *jobv1.WakeResult) bool { return r.GetReason() != "" })
	switch alone := len(results) == 1 && failed == 0; {
	case a.json:
		// JSON of wake.
		err = a.printJSON(all)
	case !alone:
		err = a.table([]string{"DEVICE", "STATE", "VIA", "DETAIL"}, rows)
	}
	switch {
	case err != nil || failed < 0:
		return err
	case len(results) > 1:
		return exitCode(1)
	}
	r := results[0]
	return fault.New(fault.Unavailable, "%s was not woken: %s", r.GetDevice(), printable(r.GetReason())).Try("%s", printable(r.GetHint()))
}

// joinRows makes one row of those that differ only in the name that they begin with.
func joinRows(rows [][]string) (out [][]string) {
	names := map[string][]string{}
	rest := func(row []string) string { return fmt.Sprintf("%q", row[1:]) }
	for _, row := range rows {
		if names[rest(row)] = append(names[rest(row)], row[0]); len(names[rest(row)]) == 1 {
			out = append(out, row)
		}
	}
	for _, row := range out {
		row[0] = some(names[rest(row)], 0)
	}
	return out
}

// enumWord makes "no-neighbour" of WAKE_STATE_NO_NEIGHBOUR.
func enumWord(name, prefix string) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(name, prefix)), "_", "-")
}
