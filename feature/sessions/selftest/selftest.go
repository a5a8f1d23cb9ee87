package selftest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/fleet/report"
	"warren/node/client"
	"warren/node/fault"
)

// Outcome is how a check ended.
type Outcome string

// The outcomes, in the words of the JSON.
const (
	Passed   Outcome = "passed"
	Failed   Outcome = "failed"
	NotTried Outcome = "not-tried"
)

// Result is the outcome of one check. Detail says what was seen, or why it has not passed.
type Result struct {
	Check   string  `json:"check"`
	Outcome Outcome `json:"result"`
	Detail  string  `json:"detail"`
}

// Report is the result of all checks. Version and System are the device's, and empty where unknown.
type Report struct {
	Device  string   `json:"device"`
	Version string   `json:"version"`
	System  string   `json:"system"`
	Offline bool     `json:"offline"`
	Checks  []Result `json:"checks"`
}

// Count returns how many checks had an outcome.
func (r Report) Count(outcome Outcome) (n int) {
	for _, c := range r.Checks {
		if c.Outcome == outcome {
			n++
		}
	}
	return n
}

// Config says what is tested.
type Config struct {
	Node   *client.Local
	Device string
	// User is the user on the device. Empty is root, or else the first that the caller may use.
	User string
	// Trying is called before each check.
	Trying func(check string)
}

// reason is what the device records, and shows to whoever has to agree.
const reason = report.SelfTestReason

// tester holds what the checks share.
type tester struct {
	Config
	device *warrenv1.Device
	// described is nil where describeErr is not.
	described   *fleetv1.DescribeResponse
	describeErr error
	// missingUsers has the refusal for each user that the device has said it lacks.
	missingUsers map[string]error
}

type check struct {
	name  string
	limit time.Duration
	// finishes keeps an interruption from leaving something on the device.
	finishes bool
	try      func(context.Context) (detail string, _ error)
}

func (t *tester) checks() []check {
	return []check{
		{name: "terminal", limit: time.Minute, finishes: true, try: t.terminal},
		{name: "file", limit: time.Minute, finishes: true, try: t.file},
		{name: "script", limit: 2 * time.Minute, try: t.script},
		{name: "inventory", limit: time.Minute, try: t.inventory},
		{name: "screenshot", limit: time.Minute, try: t.screenshot},
		{name: "updates", limit: 10 * time.Minute, try: t.updates},
	}
}

// Run fails only where there is no such member. Once ctx has ended, the rest is not tried.
func Run(ctx context.Context, cfg Config) (Report, error) {
	found, err := cfg.Node.Node.Device(ctx, &warrenv1.DeviceRequest{Device: cfg.Device})
	if err != nil {
		return Report{}, err
	}
	t := &tester{Config: cfg, device: found.GetDevice(), missingUsers: map[string]error{}}
	if t.device.GetRole() == client.RoleClient {
		return Report{}, client.NoSessions(t.device.GetName())
	}
	if t.device.GetRevoked() || t.device.GetRemoved() {
		return Report{}, fault.New(fault.Denied, "device %q was removed from the mesh", t.device.GetName()).Try("a new invite, to let it join again")
	}
	t.described, t.describeErr = cfg.Node.Search.Describe(ctx, &fleetv1.DescribeRequest{Device: t.device.GetId()})
	inventory := t.described.GetInventory()
	system := inventory.GetOs()
	out := Report{
		Device: t.device.GetName(), Version: inventory.GetAgentVersion(), Offline: t.device.GetState() == "offline",
		System: strings.Join(strings.Fields(cmp.Or(system.GetPrettyName(), t.device.GetOs())+" "+system.GetKernel()+" "+system.GetArch()), " "),
	}
	for _, c := range t.checks() {
		out.add(ctx, c, cfg.Trying)
	}
	return out, nil
}

// add tries a check unless that is pointless, and appends its result.
func (r *Report) add(ctx context.Context, c check, trying func(string)) {
	result := Result{Check: c.name, Outcome: NotTried}
	err := ctx.Err()
	if err == nil && !r.Offline {
		trying(c.name)
		result.Detail, err = c.run(ctx)
		// A machine that falls silent later may have been brought down by a check, which has failed then.
		r.Offline = len(r.Checks) == 0 && isOffline(err)
	}
	switch {
	case r.Offline:
		result.Detail = "the machine is offline"
	case err == nil:
		result.Outcome = Passed
	case errors.Is(err, context.Canceled):
		result.Detail = "the test was interrupted"
	case errors.As(err, new(skipped)), fault.KindOf(err) == fault.Denied:
		result.Detail = err.Error()
	default:
		result.Outcome = Failed
		result.Detail = err.Error()
	}
	result.Detail = withoutAddresses(result.Detail)
	r.Checks = append(r.Checks, result)
}

func (c check) run(ctx context.Context) (string, error) {
	if c.finishes {
		ctx = context.WithoutCancel(ctx)
	}
	bounded, stop := context.WithTimeout(ctx, c.limit)
	defer stop()
	detail, err := c.try(bounded)
	switch {
	case err == nil:
		return detail, nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case bounded.Err() != nil:
		return "", fmt.Errorf("it did not end within %.0f seconds: %s", c.limit.Seconds(), err.Error())
	}
	return "", err
}

// skipped is the reason why a check was not tried.
type skipped string

func (s skipped) Error() string { return string(s) }

func isOffline(err error) bool {
	return err != nil && slices.Contains([]fault.Code{fault.DeviceOffline, fault.DeviceSilent}, fault.Of(err).Said.Code)
}

func (t *tester) onWindows() bool {
	return t.device.GetOs() == "windows" || t.described.GetInventory().GetOs().GetName() == "windows"
}

// userFor returns the user on the device for a verb of the policy.
func (t *tester) userFor(ctx context.Context, verb string) string {
	if t.User != "" {
		return t.User
	}
	// Where this fails, the check itself meets the reason.
	list, _ := t.Node.Users.List(ctx, &warrenv1.ListUsersRequest{Device: t.device.GetId(), Verb: verb})
	if users := list.GetUsers(); len(users) > 0 && !slices.Contains(users, "root") {
		return users[0]
	}
	return "root"
}
