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

// MaxArgs bounds the names that one action takes.
const MaxArgs = 256

// System lists the actions that change the machine they run on.
func System() []job.Action { return here().actions() }

// machine is what actions work on.
type machine struct {
	inventory.Host
	// second is the unit of all waiting.
	second time.Duration
	system
}

func here() machine {
	return machine{Host: inventory.ThisHost(), second: time.Second, system: thisSystem()}
}

func (m machine) actions() []job.Action {
	all := []job.Action{
		{Name: "process.kill", Check: checkKill, Do: m.kill},
		{Name: "power.reboot", Check: checkPower, Do: m.withNotice(m.reboot)},
		{Name: "power.shutdown", Check: checkPower, Do: m.withNotice(m.shutdown)},
		{Name: "virus.scan", Check: checkScan, Do: m.scan},
		{Name: "posture.fix", Check: checkFix, Do: m.fix},
		{Name: Secure, Check: checkSecure, Do: m.secure},
	}
	for _, verb := range []serviceVerb{start, stop, restart, enable, disable} {
		all = append(all, job.Action{
			Name: "service." + string(verb), Check: verb.check,
			Do: func(ctx context.Context, c job.Call) error { return m.services(ctx, c, verb) },
		})
	}
	return all
}

// checkShape refuses too many arguments, and options other than those named.
func checkShape(a *jobv1.Action, options ...string) error {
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

// wait lets so many seconds pass, and is false if ctx ends first.
func (m machine) wait(ctx context.Context, seconds float64) bool {
	retry.Pause(ctx, time.Duration(seconds*float64(m.second)))
	return ctx.Err() == nil
}

// each goes on after an error, so that one wrong name does not hold up the others.
func each[T any](ctx context.Context, all []T, do func(T) error) (err error) {
	for _, one := range all {
		if ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		err = errors.Join(err, do(one))
	}
	return err
}
