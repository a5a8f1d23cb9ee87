package action

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/mesh/identity"
)

const (
	// MaxDelay bounds Notice.Delay.
	MaxDelay = 24 * time.Hour
	// defaultDelay applies if the job names no delay and somebody is logged in.
	defaultDelay = time.Minute
	maxMessage   = 256
	// rebootTimeoutSeconds is how long a machine may take to go down.
	rebootTimeoutSeconds = 600
	// powerOffDelaySeconds is the time for a shutdown's result to reach the technician and the
	// controllers.
	powerOffDelaySeconds = 20
	// announceSeconds is the time that the node gets to tell the controllers of a reboot.
	announceSeconds = 1
)

// Notice is the warning that people on a machine get before it goes down.
type Notice struct {
	Delay time.Duration
	// Message is one line, and may be empty.
	Message string
	// Force ignores programs that hold a lock against shutting down.
	Force bool
}

// Reboot warns the users who are logged in, waits, and reboots this machine. If ctx ends during
// the delay, the reboot is cancelled.
//
// The reboot kills the calling process. Reboot has called c.Checkpoint by then, so the action runs
// again with c.Resumed set, and has to call Reboot again. Only this resumed call returns nil, once
// the boot ID has changed. The checkpoint has to be saved unmodified, so that OrdersReboot
// recognises it.
func Reboot(ctx context.Context, c job.Call, n Notice) error { return thisMachine().reboot(ctx, c, n) }

// OrdersReboot reports whether a checkpoint belongs to a reboot that is imminent: its delay is
// over, but the machine has not rebooted yet.
func OrdersReboot(checkpoint []byte) bool {
	var r rebootCheckpoint
	return json.Unmarshal(checkpoint, &r) == nil && r.Ordered && r.Boot == thisMachine().bootID()
}

// IsRebooting reports whether the system is known to be stopping its services for a reboot.
func IsRebooting(ctx context.Context) bool { return thisMachine().isRebooting(ctx) }

// InUse reports whether somebody is logged in to this machine. It returns true if that is unknown.
func InUse(ctx context.Context) bool { return thisMachine().inUse(ctx) }

func (m machine) inUse(ctx context.Context) bool {
	logins, err := m.Logins(ctx)
	return err != nil || len(logins) > 0
}

func checkPower(a *jobv1.Action) error {
	if len(a.GetArgs()) > 0 {
		return fmt.Errorf("%s takes no arguments", a.GetName())
	}
	if _, err := parseNotice(a); err != nil {
		return err
	}
	return checkArgsAndOptions(a, "delay", "message", "force")
}

func parseNotice(a *jobv1.Action) (Notice, error) {
	n := Notice{Message: a.GetOptions()["message"]}
	if !identity.ValidText(n.Message, maxMessage) {
		return n, fmt.Errorf("the message has to be one line of at most %d bytes", maxMessage)
	}

	force, given := a.GetOptions()["force"]
	n.Force = force == "true"
	if given && !n.Force && force != "false" {
		return n, errors.New("the option force is true or false")
	}

	if text, given := a.GetOptions()["delay"]; given {
		seconds, err := strconv.ParseUint(text, 10, 31)
		n.Delay = time.Duration(seconds) * time.Second
		if err != nil || n.Delay > MaxDelay {
			return n, fmt.Errorf("the delay has to be between 0 and %.0f seconds (24 hours)", MaxDelay.Seconds())
		}
	}
	return n, nil
}

// withNotice turns do into an action that takes its Notice from the action's options.
func (m machine) withNotice(do func(context.Context, job.Call, Notice) error) func(context.Context, job.Call) error {
	return func(ctx context.Context, c job.Call) error {
		n, err := parseNotice(c.Action)
		if err != nil {
			return err
		}
		if _, given := c.GetOptions()["delay"]; !given && m.inUse(ctx) {
			n.Delay = defaultDelay
		}
		return do(ctx, c, n)
	}
}

// A powerFunc reboots or powers off the machine. It is prepared in advance, so that errors are
// found before any user is warned.
type powerFunc func(context.Context) error

// rebootCheckpoint is the state that a reboot saves for its resumed call.
type rebootCheckpoint struct {
	// Boot is the id of the boot that is to end.
	Boot string `json:"boot"`
	// Ordered is set once the delay is over.
	Ordered bool `json:"ordered"`
	// CalledOff prevents the countdown from starting again after somebody has ended its process.
	CalledOff bool `json:"called_off"`
}

func (r rebootCheckpoint) save(c job.Call) error {
	state, err := json.Marshal(r)
	if err == nil {
		err = c.Checkpoint(state)
	}
	if err != nil {
		return fmt.Errorf("the machine was not rebooted, since the job's state cannot be saved: %w", err)
	}
	return nil
}

// reboot implements Reboot. A resumed call continues from the saved checkpoint.
func (m machine) reboot(ctx context.Context, c job.Call, n Notice) error {
	boot := m.bootID()
	if boot == "" {
		return errors.New("this machine has no boot id, by which a reboot is confirmed; use warren run with its own command")
	}

	r := rebootCheckpoint{Boot: boot}
	if len(c.Resumed) > 0 {
		if err := json.Unmarshal(c.Resumed, &r); err != nil {
			return fmt.Errorf("read the job's saved state: %w", err)
		}
	}

	if r.Boot != boot { // the reboot has happened
		c.Changed(&jobv1.Change{Kind: "boot", Before: r.Boot, After: boot})
		fmt.Fprintln(c.Stdout, "the machine is back")
		return nil
	}
	if r.CalledOff {
		return cancelledError("reboot")
	}

	if !r.Ordered {
		if err := m.warnAndReboot(ctx, c, n, r); err != nil {
			return err
		}
	}

	if !m.sleepSeconds(ctx, rebootTimeoutSeconds) {
		return ctx.Err() // the machine is going down, and the run goes on after the boot
	}
	return fmt.Errorf("the machine is still up %d minutes after it was told to reboot; see %s", rebootTimeoutSeconds/60, shutdownLog)
}

// warnAndReboot counts down and then starts the reboot, saving a checkpoint before each step.
func (m machine) warnAndReboot(ctx context.Context, c job.Call, n Notice, r rebootCheckpoint) error {
	takeDown, err := m.prepareReboot(ctx, n.Force)
	if err != nil {
		return err
	}

	if err := r.save(c); err != nil { // a warned user may reboot the machine sooner
		return err
	}
	if err := m.countDown(ctx, c, "reboot", n); err != nil {
		r.CalledOff = true
		return errors.Join(err, r.save(c))
	}

	r.Ordered = true
	if err := r.save(c); err != nil {
		return err
	}

	fmt.Fprintln(c.Stdout, "rebooting")
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	m.sleepSeconds(ctx, announceSeconds)
	return m.runOrRetract(ctx, "reboot", takeDown)
}

// shutdown schedules the power-off and returns before it, so that the result can still be sent.
func (m machine) shutdown(ctx context.Context, c job.Call, n Notice) error {
	takeDown, err := m.preparePowerOff(ctx, n.Force)
	if err != nil {
		return err
	}

	if err := m.countDown(ctx, c, "shut down", n); err != nil {
		return err
	}
	if err := m.runOrRetract(context.WithoutCancel(ctx), "shut down", takeDown); err != nil {
		return err
	}

	c.Changed(&jobv1.Change{Kind: "power", Before: "on", After: "off"})
	fmt.Fprintf(c.Stdout, "the machine powers off in %d s\n", powerOffDelaySeconds)
	return nil
}

// runOrRetract calls takeDown, and retracts the warning to the users if that fails.
func (m machine) runOrRetract(ctx context.Context, verb string, takeDown powerFunc) error {
	err := takeDown(ctx)
	if err != nil {
		m.retractWarning(ctx, verb)
	}
	return err
}

func (m machine) retractWarning(ctx context.Context, verb string) {
	m.notifyUsers(context.WithoutCancel(ctx), fmt.Sprintf("This machine will not %s after all.", verb))
}

// countDown warns at the start, and again 15 minutes, 5 minutes and 1 minute before
// the end.
func (m machine) countDown(ctx context.Context, c job.Call, verb string, n Notice) error {
	warn := func(when string) {
		m.notifyUsers(ctx, strings.TrimSpace(fmt.Sprintf("This machine will %s %s. %s", verb, when, n.Message)))
	}
	if n.Delay > 0 {
		fmt.Fprintf(c.Stdout, "will %s in %s\n", verb, formatDelay(n.Delay))
	}

	// left is the time that remains. Each round warns the users, and sleeps until the next warning
	// is due.
	left := n.Delay
	for _, next := range []time.Duration{15 * time.Minute, 5 * time.Minute, time.Minute, 0} {
		if left > next && ctx.Err() == nil {
			warn("in " + formatDelay(left))
			m.sleepSeconds(ctx, (left - next).Seconds())
			left = next
		}
	}

	// The job can still be cancelled while the last warning is shown, so ctx is checked again after
	// it.
	if ctx.Err() == nil {
		warn("now")
	}
	if ctx.Err() == nil {
		return nil
	}

	if m.isShuttingDown(context.WithoutCancel(ctx)) { // somebody else is already shutting the machine down
		return ctx.Err()
	}
	m.retractWarning(ctx, verb)
	return cancelledError(verb)
}

func cancelledError(verb string) error {
	return fmt.Errorf("called off: the machine will not %s", verb)
}

func formatDelay(d time.Duration) string {
	n := int(d.Seconds())
	unit := "second"
	if d >= 2*time.Minute || d == time.Minute {
		n = int(d.Minutes())
		unit = "minute"
	}

	if n != 1 {
		unit += "s"
	}
	return fmt.Sprint(n, " ", unit)
}
