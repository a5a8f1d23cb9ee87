package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

type silenceJSON struct {
	// ID is empty with `alerts maintenance --dry-run`.
	ID string `json:"id"`
	// Kind is `acknowledgement`, `silence` or `maintenance`.
	Kind string `json:"kind"`
	// Alert is the alert's ID, and is empty for a maintenance window.
	Alert     string   `json:"alert"`
	AlertName string   `json:"alert_name"`
	Targets   []string `json:"targets"`
	Author    string   `json:"author"`
	Start     string   `json:"start"`
	// End is empty for an acknowledgement that lasts until the alert resolves.
	End    string `json:"end"`
	Reason string `json:"reason"`
	// Every is the schedule of a recurring window, whose `start` and `end` are those of the present or next
	// time.
	Every string `json:"every,omitempty"`
	// Zone is the time zone of a recurring window.
	Zone string `json:"zone,omitempty"`
}

// silenceTerms are the flags that acknowledgements, silences and windows share.
type silenceTerms struct {
	length span
	reason string
}

func (t *silenceTerms) addTo(cmd *cobra.Command, byDefault string) *cobra.Command {
	cmd.Flags().Var(&t.length, "for", "how long it lasts")
	cmd.Flags().Lookup("for").DefValue = byDefault
	cmd.Flags().StringVar(&t.reason, "reason", "", "a note for your colleagues")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Flags().Changed("for") && time.Duration(t.length) < time.Second {
			return fault.New(fault.Invalid, "--for must be at least a second").Try("--for 2h")
		}
		return nil
	}
	return cmd
}

func (t *silenceTerms) milliseconds() int64 { return time.Duration(t.length).Milliseconds() }

func newAlertsAck(a *app) *cobra.Command {
	var terms silenceTerms
	return terms.addTo(&cobra.Command{
		Use:   "ack ID",
		Short: "Acknowledge an alert",
		Long: `Acknowledge an alert: your colleagues see that you are dealing with it, and it
is not escalated. The first few characters of the id are enough.`,
		Example:           "  warren alerts ack 3f9a12c4 --reason 'new disk ordered'",
		Args:              exactArgs("ID"),
		ValidArgsFunction: a.completing(alertIDs),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			e, err := c.Silences.Acknowledge(ctx, &fleetv1.SilenceAlertRequest{Alert: args[0], DurationMs: terms.milliseconds(), Reason: terms.reason})
			if err != nil {
				return err
			}
			return a.printSilence(e, "Acknowledged %s until %s.", silenced(e), silenceEnd(e))
		}),
	}, "until the alert resolves")
}

func newAlertsSilence(a *app) *cobra.Command {
	var terms silenceTerms
	return terms.addTo(&cobra.Command{
		Use:               "silence ID",
		Short:             "Stop the notifications of one alert for a while",
		Example:           "  warren alerts silence 3f9a12c4 --for 3d --reason 'disk arrives on Monday'",
		Args:              exactArgs("ID"),
		ValidArgsFunction: a.completing(alertIDs),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			e, err := c.Silences.Silence(ctx, &fleetv1.SilenceAlertRequest{Alert: args[0], DurationMs: terms.milliseconds(), Reason: terms.reason})
			if err != nil {
				return err
			}
			return a.printSilence(e, "Silenced %s until %s.\nTo end it earlier: %s alerts silences end %s", silenced(e), silenceEnd(e), a.self(), e.GetId())
		}),
	}, "2h")
}

func newAlertsMaintenance(a *app) *cobra.Command {
	var terms silenceTerms
	var dry bool
	var at, every, zone string
	cmd := &cobra.Command{
		Use:   "maintenance SELECTOR...",
		Short: "Hold back all alerts of some machines for a while",
		Long: `Set a maintenance window: no alert of these machines starts to fire, and nobody
is notified of those that are firing. A selector is a device, tag:T, site:S,
customer:C, a saved search or a CEL expression. With --every the window recurs
until it is ended.`,
		Example:           "  warren alerts maintenance web-1 --for 30m\n  warren alerts maintenance site:Bern --at 22:00 --for 4h --reason 'power cut'\n  warren alerts maintenance customer:acme --every '0 22 * * sun' --for 2h --zone Europe/Berlin",
		Args:              upTo(math.MaxInt, "SELECTOR"),
		ValidArgsFunction: a.withAgentless(a.completeSelector, true),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			req, err := windowTimes(at, every, zone)
			if err != nil {
				return err
			}
			req.Selector = args
			req.DurationMs = terms.milliseconds()
			req.Reason = terms.reason
			req.DryRun = dry
			e, err := c.Silences.Maintenance(ctx, req)
			if err != nil {
				return err
			}
			a.sayLeftOut(ctx, c, args)
			a.sayCustomersOf(ctx, c, args...)
			window := fmt.Sprintf("%s from %s until %s%s", silenced(e), clock(millis(e.GetStart())), silenceEnd(e), prefixed(", and ", recurrence(e)))
			if dry {
				return a.printSilence(e, "There would be maintenance of %s.", window)
			}
			return a.printSilence(e, "Maintenance of %s.\nTo end it earlier: %s alerts silences end %s", window, a.self(), e.GetId())
		}),
	}
	cmd.Flags().StringVar(&at, "at", "", "when it begins: 22:00, '2027-01-09 22:00' or RFC 3339 (default now)")
	cmd.Flags().StringVar(&every, "every", "", "recur on this `schedule`, as jobs do: '0 22 * * sun', daily")
	cmd.Flags().StringVar(&zone, "zone", "", "time zone of --at and --every (default: this machine's)")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would happen, change nothing")
	return terms.addTo(cmd, "2h")
}

// windowTimes reads the flags that say when a window is open.
func windowTimes(at, every, zone string) (_ *fleetv1.MaintenanceRequest, err error) {
	req := &fleetv1.MaintenanceRequest{Zone: zone}
	now := time.Now()
	if zone != "" {
		in, err := time.LoadLocation(zone)
		if err != nil || zone == "Local" {
			return nil, badFlag("zone", zone, "a time zone that is known here").Try("a name such as Europe/Berlin or UTC")
		}
		now = now.In(in)
	} else {
		req.Zone = localZone()
		if every != "" && req.GetZone() == "" {
			return nil, fault.New(fault.Invalid, "the name of this machine's time zone is not known").Try("--zone Europe/Berlin, or another")
		}
	}
	if req.Every, err = cronOf(every); err != nil {
		return nil, err
	}
	req.Start, err = windowStart(at, now)
	return req, err
}

// localZone is the IANA name of this machine's time zone, or empty where it cannot be told.
func localZone() string {
	name, set := os.LookupEnv("TZ")
	if !set {
		link, _ := os.Readlink("/etc/localtime") // not every system has one
		_, name, _ = strings.Cut(link, "zoneinfo/")
	}
	name = strings.TrimPrefix(name, ":")
	if _, err := time.LoadLocation(name); err == nil && name != "" && name != "Local" {
		return name
	}
	abbreviation, _ := time.Now().Zone()
	return onlyIf(abbreviation == "UTC", "UTC")
}

// recurrence says how a window recurs, if it does.
func recurrence(e *fleetv1.SilenceEntry) string {
	return onlyIf(e.GetEvery() != "", printable("on the schedule "+e.GetEvery()+" in "+e.GetZone()))
}

// windowStart reads a time in now's zone as Unix milliseconds; none is 0. A time of
// day is the next one, the current minute included.
func windowStart(text string, now time.Time) (int64, error) {
	if text == "" {
		return 0, nil
	}
	if t, err := time.Parse("15:04", text); err == nil {
		start := time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), 0, 0, now.Location())
		if start.Before(now.Truncate(time.Minute)) {
			start = start.AddDate(0, 0, 1)
		}
		return start.UnixMilli(), nil
	}
	if t, ok := parseTime(text, now.Location()); ok {
		return max(1, t.UnixMilli()), nil
	}
	return 0, fault.New(fault.Invalid, "--at %q is not a time", text).Try("--at 22:00, or --at '%s'", now.AddDate(0, 0, 1).Format("2006-01-02 15:04"))
}

// parseTime reads a time with a date. A date alone is its midnight, and a time without an offset
// is in zone.
func parseTime(text string, zone *time.Location) (time.Time, bool) {
	for _, layout := range []string{time.RFC3339, time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, text, zone); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

func newAlertsSilences(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "silences",
		Short:   "List silences, acknowledgements and maintenance windows",
		Example: "  warren alerts silences\n  warren alerts silences end 7c01e5",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Silences.List(ctx, &fleetv1.ListSilencesRequest{})
			if err != nil {
				return err
			}
			out := []silenceJSON{}
			var rows [][]string
			for _, e := range r.GetSilences() {
				out = append(out, silenceOf(e))
				rows = append(rows, []string{e.GetId(), e.GetKind(), silenced(e), clock(millis(e.GetStart())), silenceEnd(e), e.GetAuthor(), dash(commas(e.GetReason(), recurrence(e)))})
			}
			if a.json {
				// JSON of alerts silences.
				return a.printJSON(out)
			}
			if len(rows) == 0 {
				a.say("Nothing is silenced.")
				return nil
			}
			return a.table([]string{"ID", "KIND", "OF", "FROM", "UNTIL", "BY", "REASON"}, rows)
		}),
	}
	cmd.AddCommand(&cobra.Command{
		Use:               "end ID",
		Short:             "End a silence, an acknowledgement or a maintenance window",
		Example:           "  warren alerts silences end 7c01e5",
		Args:              exactArgs("ID"),
		ValidArgsFunction: a.completing(silenceIDs),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			e, err := c.Silences.End(ctx, &fleetv1.EndSilenceRequest{Id: args[0]})
			if err != nil {
				return err
			}
			return a.printSilence(e, "Ended the %s of %s.", e.GetKind(), silenced(e))
		}),
	})
	return cmd
}

func silenceIDs(ctx context.Context, c *client.Local) (ids []string) {
	r, _ := c.Silences.List(ctx, &fleetv1.ListSilencesRequest{})
	for _, e := range r.GetSilences() {
		ids = append(ids, cobra.CompletionWithDesc(e.GetId(), silenced(e)))
	}
	return ids
}

func (a *app) printSilence(e *fleetv1.SilenceEntry, format string, args ...any) error {
	if a.json {
		// JSON of alerts silence, alerts ack, alerts maintenance, alerts silences end.
		return a.printJSON(silenceOf(e))
	}
	a.say(format, args...)
	return nil
}

func silenceOf(e *fleetv1.SilenceEntry) silenceJSON {
	return silenceJSON{
		ID: e.GetId(), Kind: e.GetKind(), Alert: e.GetAlert(), AlertName: e.GetAlertName(), Targets: nonNil(e.GetTargets()),
		Author: e.GetAuthor(), Start: stamp(millis(e.GetStart())), End: stamp(millis(e.GetEnd())), Reason: e.GetReason(),
		Every: e.GetEvery(), Zone: e.GetZone(),
	}
}

// silenced says what an entry covers: "DiskFull on web-1".
func silenced(e *fleetv1.SilenceEntry) string {
	const most = 3
	targets := e.GetTargets()
	alert := cmp.Or(e.GetAlertName(), e.GetAlert())
	where := strings.Join(targets[:min(most, len(targets))], ", ")
	if len(targets) > most {
		where += fmt.Sprintf(" and %d more", len(targets)-most)
	}
	if alert != "" && where != "" {
		alert += " on "
	}
	return printable(alert + where)
}

func silenceEnd(e *fleetv1.SilenceEntry) string {
	return cmp.Or(clock(millis(e.GetEnd())), "it resolves")
}
