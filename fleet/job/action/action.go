package action

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/inventory"
	"warren/fleet/job"
	"warren/internal/retry"
)

// MaxArgs is the largest number of arguments that one action takes.
const MaxArgs = 256

// System lists the actions that change the machine they run on.
func System() []job.Action { return thisMachine().listActions() }

// machine is the host that the actions change.
type machine struct {
	inventory.Host
	// second is the unit of all waits, so that tests can shorten them.
	second time.Duration
	system
}

func thisMachine() machine {
	return machine{Host: inventory.ThisHost(), second: time.Second, system: thisSystem()}
}

func (m machine) listActions() []job.Action {
	all := []job.Action{
		{Name: "process.kill", Check: checkKill, Do: m.killProcesses},
		{Name: "power.reboot", Check: checkPower, Do: m.withNotice(m.reboot)},
		{Name: "power.shutdown", Check: checkPower, Do: m.withNotice(m.shutdown)},
		{Name: "virus.scan", Check: checkScan, Do: m.scanForViruses},
		{Name: "posture.fix", Check: checkFix, Do: m.fixPosture},
		{Name: Secure, Check: checkSecure, Do: m.lockAndErase},
	}

	for _, verb := range []serviceVerb{start, stop, restart, enable, disable} {
		all = append(all, job.Action{
			Name: "service." + string(verb), Check: verb.checkArgs,
			Do: func(ctx context.Context, c job.Call) error { return m.changeServices(ctx, c, verb) },
		})
	}
	return all
}

// checkArgsAndOptions refuses more than MaxArgs arguments, and any option that is not in options.
func checkArgsAndOptions(a *jobv1.Action, options ...string) error {
	if len(a.GetArgs()) > MaxArgs {
		return fmt.Errorf("%s takes at most %d arguments", a.GetName(), MaxArgs)
	}

	for _, name := range slices.Sorted(maps.Keys(a.GetOptions())) {
		if !slices.Contains(options, name) {
			return fmt.Errorf("%s has no option %.40q", a.GetName(), name)
		}
	}
	return nil
}

// sleepSeconds waits for the given time, and returns false if ctx ends first.
func (m machine) sleepSeconds(ctx context.Context, seconds float64) bool {
	retry.Pause(ctx, time.Duration(seconds*float64(m.second)))
	return ctx.Err() == nil
}

// tryEach calls do for each item until ctx ends, and joins the errors. It continues after an error,
// so that one wrong name does not block the others.
func tryEach[T any](ctx context.Context, items []T, do func(T) error) (err error) {
	for _, item := range items {
		if ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		err = errors.Join(err, do(item))
	}
	return err
}
