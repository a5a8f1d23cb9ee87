package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/node/client"
	"warren/node/fault"
)

type sourceJSON struct {
	Name   string `json:"name"`
	Kind   string `json:"kind"`
	Target string `json:"target"`
	// State is `online`, `offline` or `unknown`, and `reason` says why it is not online.
	State  string `json:"state"`
	Reason string `json:"reason"`
	// Poller polls the source now, and is empty where none does.
	Poller string `json:"poller"`
	// Pollers are all that may poll it.
	Pollers []string `json:"pollers"`
	Devices uint32   `json:"devices"`
	// States counts its devices under `online`, `offline` and `unknown`. It also has `stopped` where somebody
	// has stopped virtual machines.
	States   map[string]uint32 `json:"states"`
	Site     string            `json:"site"`
	Customer string            `json:"customer"`
	Tags     []string          `json:"tags"`
	// Every is a duration such as `1m`.
	Every    string            `json:"every"`
	Options  map[string]string `json:"options"`
	Secret   bool              `json:"has_secret"`
	Polled   string            `json:"polled"`
	Author   string            `json:"author"`
	Saved    string            `json:"saved"`
	Revision uint64            `json:"revision"`
	Warnings []string          `json:"warnings"`
}

// changedSourceJSON is what add, set and remove print.
type changedSourceJSON struct {
	sourceJSON
	DryRun bool `json:"dry_run"`
	// Unchanged is true if [`--replace`](automation.md#setup-that-can-be-repeated) has signed nothing.
	Unchanged bool `json:"unchanged,omitempty"`
}

func sourceOf(status *agentlessv1.SourceStatus) sourceJSON {
	s := status.GetSource()
	return sourceJSON{
		Name: s.GetName(), Kind: s.GetKind(), Target: s.GetTarget(), State: status.GetState(), Reason: status.GetReason(),
		Poller: status.GetPoller(), Pollers: nonNil(status.GetPollers()), Devices: status.GetDevices(), States: statesOf(status),
		Site: s.GetSite(), Customer: s.GetCustomer(), Tags: nonNil(s.GetTags()), Every: spanWords(time.Duration(s.GetEveryMs()) * time.Millisecond),
		Options: maps.Collect(maps.All(s.GetOptions())), Secret: s.GetSecret() != nil, Polled: stamp(millis(status.GetPolled())),
		Author: status.GetAuthor(), Saved: stamp(millis(status.GetTime())), Revision: status.GetRevision(), Warnings: nonNil(status.GetWarnings()),
	}
}

// statesOf counts a source's devices by their state.
func statesOf(status *agentlessv1.SourceStatus) map[string]uint32 {
	states := map[string]uint32{"online": 0, "offline": 0, "unknown": 0}
	maps.Copy(states, status.GetStates())
	if !hasDeviceSet(status.GetSource().GetKind()) {
		states[status.GetState()] = 1
	}
	return states
}

// hasDeviceSet reports whether each source of a kind is a broker or an account with a device set.
func hasDeviceSet(kind string) bool { return client.SourceKind(kind).GetMany() }

func findSource(ctx context.Context, c *client.Local, name string) (*agentlessv1.SourceStatus, error) {
	if name == "" {
		return nil, fault.New(fault.Invalid, "the name of the source is empty").Try("warren sources")
	}
	r, err := c.Sources.List(ctx, &agentlessv1.ListRequest{Name: name})
	if err != nil {
		return nil, err
	}
	return r.GetSources()[0], nil
}

func sourceNames(ctx context.Context, c *client.Local) (names []string) {
	r, _ := c.Sources.List(ctx, &agentlessv1.ListRequest{})
	for _, s := range r.GetSources() {
		names = append(names, s.GetSource().GetName())
	}
	return names
}

func newSources(a *app) *cobra.Command {
	var host string
	cmd := &cobra.Command{
		Use:   "sources",
		Short: "List what is polled without an agent",
		Long: `List the sources: the switches, printers, servers, services, MQTT brokers and clouds
that gateways or other members poll. Their devices are in "warren devices", with
charts and alerts like any machine. Admins see every source, others those that the
policy names.`,
		Example: "  warren sources\n  warren sources add snmp core-switch 10.1.0.2 --site Paris --secret-file community.txt",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Sources.List(ctx, &agentlessv1.ListRequest{Host: host})
			if err != nil {
				return err
			}
			out := []sourceJSON{}
			rows := [][]string{}
			for _, status := range r.GetSources() {
				s := sourceOf(status)
				out = append(out, s)
				rows = append(rows, []string{s.Name, s.Kind, s.Target, s.State, cmp.Or(s.Poller, "-"), strconv.Itoa(int(s.Devices)), strings.TrimSuffix(strings.Join(append(s.Warnings, s.Reason), "; "), "; ")})
			}
			switch {
			case a.json:
				// JSON of sources.
				return a.printJSON(out)
			case len(rows) == 0:
				a.say("No sources that you may see. To find devices: warren discover\nTo add one: warren sources add KIND NAME TARGET")
				return nil
			}
			return writeLines(a.out, sourcesTable(rows, columns(a.out)))
		}),
	}
	cmd.Flags().StringVar(&host, "host", "", "only the sources at the address of this adopted host")
	_ = cmd.RegisterFlagCompletionFunc("host", a.withHosts(nil)) // the flag is there
	cmd.AddCommand(newSourcesAdd(a), newSourcesTest(a), newSourcesShow(a), newSourcesSet(a), newSourcesRemove(a), newSourcesKinds(a), newSourcesProfiles(a))
	return cmd
}

// sourcesTable puts the notes below the table where they would leave no room for the rest.
func sourcesTable(rows [][]string, columns int) []string {
	const gap, note = 2, 6
	rows = append([][]string{{"NAME", "KIND", "TARGET", "STATE", "POLLER", "DEVICES", "NOTE"}}, rows...)
	if slices.Equal(fit(rows, columns, gap), fit(rows, 0, gap)) {
		return layOut(rows, columns)
	}
	var notes []string
	for _, row := range rows[1:] {
		if row[note] != "" {
			notes = slices.Concat(notes, []string{""}, wrap(printable(row[0]+": "+row[note]), columns))
		}
	}
	dropColumn(rows, note)
	return append(layOut(rows, columns), notes...)
}

func newSourcesShow(a *app) *cobra.Command {
	return &cobra.Command{
		Use:               "show NAME",
		Short:             "Show a source's settings and state",
		Example:           "  warren sources show core-switch",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(sourceNames),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			status, err := findSource(ctx, c, args[0])
			if err != nil {
				return err
			}
			s := sourceOf(status)
			if a.json {
				// JSON of sources show.
				return a.printJSON(s)
			}
			pollers := strings.Join(s.Pollers, ", ")
			polled := "never"
			if len(status.GetSource().GetPollers()) == 0 {
				pollers = cmp.Or(pollers, "none") + " (the site's gateways)"
			}
			if status.GetPolled() != 0 {
				polled = clock(millis(status.GetPolled()))
			}
			if s.Poller != "" {
				polled += " by " + s.Poller
			}
			rows := [][]string{
				{"name", s.Name},
				{"kind", s.Kind},
				{"target", s.Target},
				{"state", s.State},
				{"reason", s.Reason},
				{"polled", polled},
				{"every", s.Every},
				{"pollers", pollers},
				{"site", s.Site},
				{"customer", s.Customer},
				{"tags", strings.Join(s.Tags, ", ")},
			}
			if hasDeviceSet(s.Kind) {
				stopped := onlyIf(s.States["stopped"] > 0, fmt.Sprintf(" %d stopped,", s.States["stopped"]))
				counts := fmt.Sprintf("%d: %d online, %d offline,%s %d unknown", s.Devices, s.States["online"], s.States["offline"], stopped, s.States["unknown"])
				rows = slices.Insert(rows, 5, []string{"devices", counts})
			}
			for _, name := range slices.Sorted(maps.Keys(s.Options)) {
				rows = append(rows, []string{"--" + name, fmt.Sprintf("%.200s", strings.ReplaceAll(s.Options[name], "\n", ", "))})
			}
			if s.Secret {
				rows = append(rows, []string{"secret", "sealed to the pollers"})
			}
			rows = append(rows, []string{"signed", fmt.Sprintf("%s by %s", clock(millis(status.GetTime())), s.Author)}, []string{"warning", strings.Join(s.Warnings, "; ")})
			rows = slices.DeleteFunc(rows, func(row []string) bool { return row[1] == "" })
			return a.table(rows[0], rows[1:])
		}),
	}
}

func newSourcesRemove(a *app) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Stop polling a source",
		Long: `Remove a source. Its devices leave the lists and charts, and its alerts end. A new
source of the same name starts without history; "warren sources set" keeps it.`,
		Example:           "  warren sources remove old-printer",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(sourceNames),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			var s sourceJSON
			return a.removing(dry, func(dry bool) (string, error) {
				status, err := c.Sources.Remove(ctx, &agentlessv1.RemoveRequest{Name: args[0], DryRun: dry})
				s = sourceOf(status)
				what := fmt.Sprintf("the source %s (%s %s)", s.Name, s.Kind, printable(s.Target))
				if hasDeviceSet(s.Kind) {
					return fmt.Sprintf("%s, its devices (%d) and their history", what, s.Devices), err
				}
				return what + " and its history", err
			}, func() any {
				// JSON of sources remove.
				return changedSourceJSON{sourceJSON: s, DryRun: dry}
			})
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would be removed, remove nothing")
	return cmd
}
