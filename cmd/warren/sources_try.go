package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/node/client"
	"warren/node/fault"
)

type sourceTestJSON struct {
	Name string `json:"name"`
	// OK means that the device is online.
	OK bool `json:"ok"`
	// State is `online`, `offline` or `unknown`, and `reason` says why it is not online.
	State    string             `json:"state"`
	Reason   string             `json:"reason"`
	Poller   string             `json:"poller"`
	Class    string             `json:"class"`
	Findings []string           `json:"findings"`
	Series   []polledSeriesJSON `json:"series"`
}

type polledSeriesJSON struct {
	Name   string            `json:"name"`
	Labels map[string]string `json:"labels"`
	// Value is a number as text, since it may be `NaN`.
	Value string `json:"value"`
}

func newSourcesTest(a *app) *cobra.Command {
	var values bool
	cmd := &cobra.Command{
		Use:   "test NAME",
		Short: "Poll a source once, and say what was found",
		Long: `Have one of its pollers poll a source now. It prints what was found, or why the
device did not answer as it should; the exit code is then 6. Nothing is stored.`,
		Example:           "  warren sources test core-switch\n  warren sources test core-switch --series",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(sourceNames),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			return a.trySource(ctx, c, args[0], &agentlessv1.TryRequest{What: &agentlessv1.TryRequest_Name{Name: args[0]}}, values)
		}),
	}
	cmd.Flags().BoolVar(&values, "series", false, "also print every series with its value")
	return cmd
}

func (a *app) trySource(ctx context.Context, c *client.Local, name string, req *agentlessv1.TryRequest, values bool) error {
	if a.interactive() && !a.json {
		a.say("Polling %s ...", printable(name))
	}
	r, err := c.Sources.Try(ctx, req)
	if err != nil {
		return err
	}
	poll := r.GetPoll()
	out := sourceTestJSON{
		Name: name, OK: poll.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE, Reason: poll.GetReason(), Poller: r.GetPoller(),
		State: strings.ToLower(strings.TrimPrefix(poll.GetState().String(), "POLL_STATE_")), Class: poll.GetInventory().GetClass(),
		Findings: nonNil(poll.GetFindings()), Series: []polledSeriesJSON{},
	}
	var lines []string
	if out.OK && poll.GetInventory() == nil {
		lines = append(lines, fmt.Sprintf("%s is online, and answers %s.", name, out.Poller))
	} else if out.OK {
		lines = append(lines, fmt.Sprintf("%s is online. %s has read %d series.", name, out.Poller, len(poll.GetSeries())))
	}
	for _, finding := range out.Findings {
		lines = append(lines, "  "+printable(finding))
	}
	for _, s := range poll.GetSeries() {
		one := polledSeriesJSON{s.GetName(), map[string]string{}, strconv.FormatFloat(s.GetValue(), 'f', -1, 64)}
		var pairs []string
		for i, l := 1, s.GetLabels(); i < len(l); i += 2 {
			one.Labels[l[i-1]] = l[i]
			pairs = append(pairs, fmt.Sprintf("%s=%q", l[i-1], l[i]))
		}
		out.Series = append(out.Series, one)
		if values {
			lines = append(lines, printable(strings.TrimSuffix(one.Name+"{"+strings.Join(pairs, ",")+"}", "{}")+" "+one.Value))
		}
	}
	if a.json {
		// JSON of sources test, sources add --test: This is also printed if the device is not online.
		err = a.printJSON(out)
	} else {
		err = writeLines(a.out, lines)
	}
	if err != nil || out.OK {
		return err
	}
	hint := "again after checking the device and warren sources show " + name
	if req.GetDraft() != nil {
		hint = "again after checking the device and the flags"
	}
	return fault.New(fault.Unavailable, "%s could not poll %s: %s", out.Poller, name, printable(out.Reason)).Try("%s", hint)
}
