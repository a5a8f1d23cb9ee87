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

// The outcomes. Their values appear in the JSON output.
const (
	Passed   Outcome = "passed"
	Failed   Outcome = "failed"
	NotTried Outcome = "not-tried"
)

// Result is the outcome of one check. Detail says what the check saw, or why it did not pass.
type Result struct {
	Check   string  `json:"check"`
	Outcome Outcome `json:"result"`
	Detail  string  `json:"detail"`
}

// Report is the result of all checks. Version and System are the device's warren version and
// operating system, or empty if they are unknown.
type Report struct {
	Device  string   `json:"device"`
	Version string   `json:"version"`
	System  string   `json:"system"`
	Offline bool     `json:"offline"`
	Checks  []Result `json:"checks"`
}

// Count returns the number of checks with the given outcome.
func (r Report) Count(outcome Outcome) (n int) {
	for _, c := range r.Checks {
		if c.Outcome == outcome {
			n++
		}
	}
	return n
}

// Config names the device to test.
type Config struct {
	Node   *client.Local
	Device string
	// User is the OS user on the device. If it is empty, the test uses root, or the first permitted
	// user if the caller may not use root.
	User string
	// OnCheck is called before each check, with the check's name.
	OnCheck func(check string)
}

// sessionReason is the reason that the device records, and shows to a user who is asked for
// consent.
const sessionReason = report.SelfTestReason

// tester holds the state that the checks share.
type tester struct {
	Config
	device *warrenv1.Device
	// description is the controllers' description of the device. It is nil if describeErr is set.
	description *fleetv1.DescribeResponse
	describeErr error
	// missingUsers maps each OS user that does not exist on the device to the device's refusal.
	missingUsers map[string]error
}

type check struct {
	name    string
	timeout time.Duration
	// mustFinish makes the check ignore an interruption, so that it leaves nothing behind on the
	// device.
	mustFinish bool
	try        func(context.Context) (detail string, _ error)
}

func (t *tester) allChecks() []check {
	return []check{
		{name: "terminal", timeout: time.Minute, mustFinish: true, try: t.checkTerminal},
		{name: "file", timeout: time.Minute, mustFinish: true, try: t.checkFile},
		{name: "script", timeout: 2 * time.Minute, try: t.checkScript},
		{name: "inventory", timeout: time.Minute, try: t.checkInventory},
		{name: "screenshot", timeout: time.Minute, try: t.checkScreenshot},
		{name: "updates", timeout: 10 * time.Minute, try: t.checkUpdateSearch},
	}
}

// Run performs all checks and returns their results. It returns an error only if the device is not
// a member that can be tested. Once ctx has ended, the remaining checks are not tried.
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

	t.description, t.describeErr = cfg.Node.Search.Describe(ctx, &fleetv1.DescribeRequest{Device: t.device.GetId()})
	inventory := t.description.GetInventory()
	system := inventory.GetOs()
	testReport := Report{
		Device: t.device.GetName(), Version: inventory.GetAgentVersion(), Offline: t.device.GetState() == "offline",
		System: strings.Join(strings.Fields(cmp.Or(system.GetPrettyName(), t.device.GetOs())+" "+system.GetKernel()+" "+system.GetArch()), " "),
	}

	for _, c := range t.allChecks() {
		testReport.runCheck(ctx, c, cfg.OnCheck)
	}
	return testReport, nil
}

// runCheck runs a check and appends its result. The check is not tried if ctx has ended or the
// machine is offline.
func (r *Report) runCheck(ctx context.Context, c check, onCheck func(string)) {
	result := Result{Check: c.name, Outcome: NotTried}
	err := ctx.Err()
	if err == nil && !r.Offline {
		onCheck(c.name)
		result.Detail, err = c.runWithTimeout(ctx)
		// Only the first check can show that the machine is offline. If the machine falls silent
		// later, a check may have brought it down, which counts as a failure.
		r.Offline = len(r.Checks) == 0 && isOffline(err)
	}

	switch {
	case r.Offline:
		result.Detail = "the machine is offline"
	case err == nil:
		result.Outcome = Passed
	case errors.Is(err, context.Canceled):
		result.Detail = "the test was interrupted"
	// A check that was skipped or refused counts as not tried, and not as failed.
	case errors.As(err, new(skipError)), fault.KindOf(err) == fault.Denied:
		result.Detail = err.Error()
	default:
		result.Outcome = Failed
		result.Detail = err.Error()
	}

	result.Detail = redactAddresses(result.Detail)
	r.Checks = append(r.Checks, result)
}

func (c check) runWithTimeout(ctx context.Context) (string, error) {
	if c.mustFinish {
		ctx = context.WithoutCancel(ctx)
	}
	checkCtx, stop := context.WithTimeout(ctx, c.timeout)
	defer stop()

	detail, err := c.try(checkCtx)
	switch {
	case err == nil:
		return detail, nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case checkCtx.Err() != nil:
		return "", fmt.Errorf("it did not end within %.0f seconds: %s", c.timeout.Seconds(), err.Error())
	}
	return "", err
}

// skipError is the reason why a check was not tried.
type skipError string

func (s skipError) Error() string { return string(s) }

func isOffline(err error) bool {
	return err != nil && slices.Contains([]fault.Code{fault.DeviceOffline, fault.DeviceSilent}, fault.Of(err).Said.Code)
}

func (t *tester) isWindows() bool {
	return t.device.GetOs() == "windows" || t.description.GetInventory().GetOs().GetName() == "windows"
}

// userFor returns the OS user to use on the device for a verb of the policy.
func (t *tester) userFor(ctx context.Context, verb string) string {
	if t.User != "" {
		return t.User
	}

	// The error is ignored, because the check itself will run into it.
	list, _ := t.Node.Users.List(ctx, &warrenv1.ListUsersRequest{Device: t.device.GetId(), Verb: verb})
	if users := list.GetUsers(); len(users) > 0 && !slices.Contains(users, "root") {
		return users[0]
	}
	return "root"
}
