package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

// actFlags holds the flags of every command that acts on machines.
type actFlags struct {
	// A command sets these itself. stored makes a job for the controllers whatever the
	// flags say; destructive asks however few the machines are.
	stored, destructive bool
	trigger             *jobv1.Trigger
	check               *jobv1.Check
	infrastructureLast  bool
	// provide, if set, gives the controllers what the job needs, before that is created.
	provide func(context.Context, *client.Local) error
	// explain, if set, says what the job would change on its targets, before anybody is asked.
	explain func(ctx context.Context, c *client.Local, targets []*jobv1.Result)
	// observe, if set, is given the results of a job for which the command has waited.
	observe func([]*jobv1.Result)
	// library is the script that act has to fetch.
	library *jobv1.ScriptRequest

	user, reason          string
	canary, stopAt        string
	rings                 []string
	parallel, retry       uint32
	timeout, pause        span
	dry, group, agentless bool
	propose, replace      bool

	name, at, every, window, zone, expires string
	whenOnline, continuous                 bool

	undo      string
	undoAfter span

	set *pflag.FlagSet
}

// retryPause is between two attempts on one machine, in seconds.
const retryPause = 5

func (f *actFlags) add(cmd *cobra.Command) {
	s := cmd.Flags()
	f.set = s
	s.StringVarP(&f.user, "user", "u", "", "user on the machines (default: the script's, else your user name here; root for an action)")
	s.Uint32Var(&f.parallel, "parallel", 0, "at most `N` machines at a time (default all)")
	s.Var(&f.timeout, "timeout", "end it on a machine after this long (default 1h)")
	s.StringVar(&f.canary, "canary", "", "start with `N` machines, or N%, and stop if one of them fails")
	s.StringSliceVar(&f.rings, "rings", nil, "go on in rings that end at these `totals`, such as 10%,50%")
	s.Var(&f.pause, "pause", "wait this long between two rings")
	s.StringVar(&f.stopAt, "stop-at", "", "start no further machine after `N` failures, or N%")
	s.Uint32Var(&f.retry, "retry", 0, "try up to `N` more times where it fails")
	s.StringVar(&f.reason, "reason", "", "reason, recorded in the audit log")
	s.BoolVar(&f.dry, "dry-run", false, "show where it would run, start nothing")
	s.BoolVar(&f.propose, "propose", false, "start nothing, but ask a person to sign this job; needs --reason")
	if !f.stored {
		s.BoolVar(&f.group, "group", false, "print each distinct output once, at the end")
	}
	s.StringVar(&f.name, "name", "", "create a job of this name, and do not wait for it")
	s.BoolVar(&f.replace, "replace", false, "replace your own job with this --name for the same customer or machines; if it is the same, change nothing")
	s.StringVar(&f.at, "at", "", "create a job that starts at this `time`: 22:00, '2030-01-31 03:00', or in 2h")
	s.StringVar(&f.every, "every", "", "create a job that recurs on this `schedule`: '0 3 * * sun', daily, 15m")
	s.StringVar(&f.window, "window", "", "create a job that starts only within these `hours`: 'sat,sun 01:00-06:00'")
	s.StringVar(&f.zone, "zone", "", "time zone of --at, --every and --window (default: each machine's own)")
	s.BoolVar(&f.whenOnline, "when-online", false, "create a job that waits for machines that are offline")
	s.BoolVar(&f.continuous, "continuous", false, "create a job that also runs on machines that match later")
	s.StringVar(&f.expires, "expires", "", "create a job that starts nowhere after this `time`: 2h, 2030-01-31 (default 7d, never if it recurs or is continuous)")
}

// addAgentless is for the commands whose work devices without an agent can do.
func addAgentless(cmd *cobra.Command, set *bool) {
	cmd.Flags().BoolVar(set, "agentless", false, "let tags, sites, customers and searches take servers and virtual machines without an agent too")
}

// later reports whether the controllers are to keep the job.
func (f *actFlags) later() bool {
	return f.stored || f.whenOnline || f.continuous || f.trigger != nil || f.check != nil ||
		cmp.Or(f.name, f.at, f.every, f.window, f.zone, f.expires) != ""
}

// spec is the job that the flags describe, without the values of its secrets.
func (f *actFlags) spec(selector []string, work *jobv1.Work) (s *jobv1.Spec, err error) {
	if err := f.checkGiven(); err != nil {
		return nil, err
	}
	terms := &jobv1.Terms{Name: f.name, Reason: f.reason, TimeoutSeconds: wholeSeconds(f.timeout), Retries: f.retry, Trigger: f.trigger, Check: f.check}
	if f.retry > 0 {
		terms.RetrySeconds = retryPause
	}
	s = &jobv1.Spec{Selector: selector, Continuous: f.continuous, Agentless: f.agentless, User: f.user, Work: work, Terms: terms}
	now := time.Now()
	if terms.Rollout, err = f.rollout(); err != nil {
		return nil, err
	}
	if terms.Schedule, err = f.schedule(now); err != nil {
		return nil, err
	}
	if s.Expires, err = futureOf("expires", f.expires); err != nil {
		return nil, err
	}
	if f.user == "" && work.GetAction() == nil && !f.propose { // the node chooses a proposal's user
		if s.User, err = currentUser(); err != nil {
			return nil, err
		}
	}
	if _, err := proto.Marshal(s); err != nil {
		return nil, fault.New(fault.Invalid, "an argument is not valid UTF-8").Try("a script, which may hold any bytes: --script FILE")
	}
	if len(work.GetSecrets()) > 0 && f.continuous {
		return nil, fault.New(fault.Invalid, "secrets cannot be sealed to machines that match later").Try("again without --continuous")
	}
	return s, nil
}

// checkGiven refuses values that would silently mean "no limit" or "now", as from
// a variable that is not set.
func (f *actFlags) checkGiven() error {
	given := func(name string) bool { return f.set != nil && f.set.Changed(name) }
	for _, name := range []string{"user", "canary", "stop-at", "at", "every", "window", "expires", "undo"} {
		if given(name) && f.set.Lookup(name).Value.String() == "" {
			return fault.New(fault.Invalid, "--%s is empty", name)
		}
	}
	switch {
	case f.replace && (f.name == "" || f.propose):
		return fault.New(fault.Invalid, "--replace needs --name, and does not go with --propose").Try("--name NAME --replace")
	case given("parallel") && f.parallel == 0:
		return fault.New(fault.Invalid, "--parallel must be at least 1")
	case given("timeout") && f.timeout <= 0, time.Duration(f.timeout) > client.MaxTimeout:
		return fault.New(fault.Invalid, "--timeout must be between 1s and 7d")
	case f.pause < 0, time.Duration(f.pause) > client.MaxTimeout:
		return fault.New(fault.Invalid, "--pause must be between 0s and 7d")
	case f.pause > 0 && f.canary == "" && len(f.rings) == 0:
		return fault.New(fault.Invalid, "--pause is between rings, and there are none").Try("--canary 1, or --rings 10%%,50%%")
	case given("undo-after") && f.undo == "":
		return fault.New(fault.Invalid, "--undo-after needs --undo")
	case f.zone != "" && cmp.Or(f.at, f.every, f.window) == "":
		return fault.New(fault.Invalid, "--zone needs --at, --every or --window")
	}
	return nil
}

func (f *actFlags) rollout() (r *jobv1.Rollout, err error) {
	r = &jobv1.Rollout{Parallel: f.parallel, PauseSeconds: wholeSeconds(f.pause), InfrastructureLast: f.infrastructureLast}
	if f.canary != "" {
		if r.Canary, err = amountOf("canary", f.canary); err != nil {
			return nil, err
		}
	}
	if f.stopAt != "" {
		if r.StopAt, err = amountOf("stop-at", f.stopAt); err != nil {
			return nil, err
		}
	}
	for i, text := range f.rings {
		ring, err := amountOf("rings", text)
		if err != nil {
			return nil, err
		}
		if i > 0 && (ring.GetCount() > 0 && ring.GetCount() <= r.GetRings()[i-1].GetCount() || ring.GetPercent() > 0 && ring.GetPercent() <= r.GetRings()[i-1].GetPercent()) {
			return nil, fault.New(fault.Invalid, "--rings are running totals, so each must be larger than the one before").Try("--rings 10%%,50%%")
		}
		r.Rings = append(r.Rings, ring)
	}
	if proto.Size(r) == 0 {
		return nil, nil
	}
	return r, nil
}

// amountOf reads "3" or "10%".
func amountOf(flag, text string) (*jobv1.Amount, error) {
	digits, share := strings.CutSuffix(strings.TrimSpace(text), "%")
	switch n, err := strconv.ParseUint(digits, 10, 31); {
	case err != nil || n == 0 || share && n > 100:
		return nil, badFlag(flag, text, "a number of machines or a percentage").Try("--%s 1, or --%[1]s 10%%", flag)
	case share:
		return &jobv1.Amount{Percent: uint32(n)}, nil
	default:
		return &jobv1.Amount{Count: uint32(n)}, nil
	}
}

func (f *actFlags) schedule(now time.Time) (s *jobv1.Schedule, err error) {
	s = &jobv1.Schedule{Window: f.window, Zone: f.zone, WhenOnline: f.whenOnline}
	if s.Every, err = cronOf(f.every); err != nil {
		return nil, err
	}
	if f.zone != "" {
		zone, err := time.LoadLocation(f.zone)
		if err != nil || f.zone == "Local" {
			return nil, badFlag("zone", f.zone, "a time zone that is known here").Try("a name such as Europe/Berlin or UTC")
		}
		now = now.In(zone)
	}
	if f.at != "" {
		at, wall, ok := momentOf(f.at, now)
		if !ok {
			return nil, badFlag("at", f.at, "a time").Try("--at 22:00, --at 2h, or --at '%s'", now.AddDate(0, 0, 1).Format("2006-01-02 15:04"))
		}
		if !wall && cmp.Or(f.zone, f.every, f.window) == "" { // the same instant everywhere
			s.Zone, at = "UTC", at.UTC()
		}
		s.At = at.Add(time.Minute - 1).Format(client.AtLayout) // schedules count in minutes, and nothing starts early
	}
	if proto.Size(s) == 0 {
		return nil, nil
	}
	return s, nil
}

// momentOf reads a time in now's zone. wall is false for one that means the same
// instant in every zone: a span from now, or a time with an offset.
func momentOf(text string, now time.Time) (t time.Time, wall, ok bool) {
	if d, err := parseSpan(strings.TrimPrefix(text, "in ")); err == nil {
		return now.Add(d), false, true
	}
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t.In(now.Location()), false, true
	}
	ms, err := windowStart(text, now)
	return time.UnixMilli(ms).In(now.Location()), true, err == nil
}

// futureOf reads the value of a flag as Unix milliseconds; 0 if it is empty.
func futureOf(flag, text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	now := time.Now()
	t, _, ok := momentOf(text, now)
	if !ok || !t.After(now) {
		return 0, badFlag(flag, text, "a time in the future").Try("--%s 2h, or --%[1]s %s", flag, now.AddDate(0, 0, 7).Format(time.DateOnly))
	}
	return t.UnixMilli(), nil
}

// cronOf turns "daily" and "15m" into cron's words, and leaves those as they are.
func cronOf(every string) (string, error) {
	switch every {
	case "hourly", "daily", "weekly", "monthly", "yearly":
		return "@" + every, nil
	case "hour", "week", "month", "year":
		return "@" + every + "ly", nil
	case "day":
		return "@daily", nil
	}
	const day = 24 * time.Hour
	switch d, err := parseSpan(every); {
	case err != nil || strings.Contains(every, " "):
		return every, nil
	case d == 7*day:
		return "@weekly", nil
	case d == day:
		return "@daily", nil
	case d == time.Hour:
		return "0 * * * *", nil
	case d > 0 && d%time.Hour == 0 && day%d == 0:
		return fmt.Sprintf("0 */%d * * *", d/time.Hour), nil
	case d > 0 && d%time.Minute == 0 && time.Hour%d == 0:
		return fmt.Sprintf("*/%d * * * *", d/time.Minute), nil
	}
	return "", badFlag("every", every, "whole minutes that divide an hour, or hours that divide a day").Try("--every 15m, --every 6h, or five cron fields such as '0 3 * * sun'")
}
