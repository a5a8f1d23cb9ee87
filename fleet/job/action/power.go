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
	// usualDelay is given where nobody has named one and somebody is logged in.
	usualDelay = time.Minute
	maxMessage = 256
	// In seconds: how long a machine may take to go down, and how long a shutdown
	// leaves its result to reach the technician and the controllers.
	goingDown, lastWords = 600, 20
	// announceSeconds is the time that the node gets to tell the controllers of a reboot.
	announceSeconds = 1
)

// Notice is the warning that people on a machine get before it goes down.
type Notice struct {
	Delay time.Duration
	// Message is one line, and may be empty.
	Message string
	// Force passes over programs that hold a lock against shutting down.
	Force bool
}

// Reboot warns whoever is logged in, waits, and reboots this machine. If ctx ends
// during the delay, the reboot is called off.
//
// The process ends with the machine. Reboot has called c.Checkpoint by then, so the
// action is done again with c.Resumed, and has to call Reboot with that. Only such a
// call returns nil, once the boot id is another. The checkpoint has to be saved as it
// is, so that OrdersReboot recognises it.
func Reboot(ctx context.Context, c job.Call, n Notice) error { return here().reboot(ctx, c, n) }

// OrdersReboot reports whether a checkpoint is that of a Reboot whose delay is over, and
// which has yet to take place.
func OrdersReboot(checkpoint []byte) bool {
	var r rebooting
	return json.Unmarshal(checkpoint, &r) == nil && r.Ordered && r.Boot == here().bootID()
}

// IsRebooting reports whether the system is known to be stopping its services for a reboot.
func IsRebooting(ctx context.Context) bool { return here().isRebooting(ctx) }

// InUse tells whether somebody is logged in to this machine, or may be.
func InUse(ctx context.Context) bool { return here().inUse(ctx) }

func (m machine) inUse(ctx context.Context) bool {
	logins, err := m.Logins(ctx)
	return err != nil || len(logins) > 0
}

func checkPower(a *jobv1.Action) error {
	if len(a.GetArgs()) > 0 {
		return fmt.Errorf("%s takes no arguments", a.GetName())
	}
	if _, err := noticeOf(a); err != nil {
		return err
	}
	return checkShape(a, "delay", "message", "force")
}

func noticeOf(a *jobv1.Action) (Notice, error) {
	n := Notice{Message: a.GetOptions()["message"]}
	if !identity.ValidText(n.Message, maxMessage) {
		return n, fmt.Errorf("the message has to be one line of at most %d bytes", maxMessage)
	}
	force, given := a.GetOptions()["force"]
	if n.Force = force == "true"; given && !n.Force && force != "false" {
		return n, errors.New("the option force is true or false")
	}
	if text, given := a.GetOptions()["delay"]; given {
		seconds, err := strconv.ParseUint(text, 10, 31)
		if n.Delay = time.Duration(seconds) * time.Second; err != nil || n.Delay > MaxDelay {
			return n, fmt.Errorf("the delay has to be between 0 and %.0f seconds (24 hours)", MaxDelay.Seconds())
		}
	}
	return n, nil
}

func (m machine) withNotice(do func(context.Context, job.Call, Notice) error) func(context.Context, job.Call) error {
	return func(ctx context.Context, c job.Call) error {
		n, err := noticeOf(c.Action)
		if err != nil {
			return err
		}
		if _, given := c.GetOptions()["delay"]; !given && m.inUse(ctx) {
			n.Delay = usualDelay
		}
		return do(ctx, c, n)
	}
}

// An order takes the machine down. Preparing it finds what can go wrong before anybody
// is warned.
type order func(context.Context) error

// rebooting is a reboot's checkpoint.
type rebooting struct {
	// Boot is the id of the boot that is to end.
	Boot string `json:"boot"`
	// Ordered tells that the delay is over.
	Ordered bool `json:"ordered"`
	// CalledOff keeps a run whose process somebody has ended from starting over.
	CalledOff bool `json:"called_off"`
}

func (r rebooting) save(c job.Call) error {
	state, err := json.Marshal(r)
	if err == nil {
		err = c.Checkpoint(state)
	}
	if err != nil {
		return fmt.Errorf("the machine was not rebooted, since the job's state cannot be saved: %w", err)
	}
	return nil
}

func (m machine) reboot(ctx context.Context, c job.Call, n Notice) error {
	boot := m.bootID()
	if boot == "" {
		return errors.New("this machine has no boot id, by which a reboot is confirmed; use warren run with its own command")
	}
	r := rebooting{Boot: boot}
	if len(c.Resumed) > 0 {
		if err := json.Unmarshal(c.Resumed, &r); err != nil {
			return fmt.Errorf("read the job's saved state: %w", err)
		}
	}
	if r.Boot != boot {
		c.Changed(&jobv1.Change{Kind: "boot", Before: r.Boot, After: boot})
		fmt.Fprintln(c.Stdout, "the machine is back")
		return nil
	}
	if r.CalledOff {
		return calledOff("reboot")
	}
	if !r.Ordered {
		if err := m.orderReboot(ctx, c, n, r); err != nil {
			return err
		}
	}
	if !m.wait(ctx, goingDown) {
		return ctx.Err() // the machine is going down, and the run goes on after the boot
	}
	return fmt.Errorf("the machine is still up %d minutes after it was told to reboot; see %s", goingDown/60, shutdownLog)
}

func (m machine) orderReboot(ctx context.Context, c job.Call, n Notice, r rebooting) error {
	order, err := m.rebootOrder(ctx, n.Force)
	if err != nil {
		return err
	}
	if err := r.save(c); err != nil { // somebody who is warned may reboot it sooner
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
	m.wait(ctx, announceSeconds)
	return m.give(ctx, "reboot", order)
}

// shutdown ends before the machine does, so that the result gets out.
func (m machine) shutdown(ctx context.Context, c job.Call, n Notice) error {
	order, err := m.powerOffOrder(ctx, n.Force)
	if err != nil {
		return err
	}
	if err := m.countDown(ctx, c, "shut down", n); err != nil {
		return err
	}
	if err := m.give(context.WithoutCancel(ctx), "shut down", order); err != nil {
		return err
	}
	c.Changed(&jobv1.Change{Kind: "power", Before: "on", After: "off"})
	fmt.Fprintf(c.Stdout, "the machine powers off in %d s\n", lastWords)
	return nil
}

// give tells those who were warned if the order fails.
func (m machine) give(ctx context.Context, what string, o order) error {
	err := o(ctx)
	if err != nil {
		m.takeBack(ctx, what)
	}
	return err
}

func (m machine) takeBack(ctx context.Context, what string) {
	m.tell(context.WithoutCancel(ctx), fmt.Sprintf("This machine will not %s after all.", what))
}

// countDown warns at the start, and again 15 minutes, 5 minutes and 1 minute before
// the end.
func (m machine) countDown(ctx context.Context, c job.Call, what string, n Notice) error {
	warn := func(when string) {
		m.tell(ctx, strings.TrimSpace(fmt.Sprintf("This machine will %s %s. %s", what, when, n.Message)))
	}
	if n.Delay > 0 {
		fmt.Fprintf(c.Stdout, "will %s in %s\n", what, inWords(n.Delay))
	}
	left := n.Delay
	for _, next := range []time.Duration{15 * time.Minute, 5 * time.Minute, time.Minute, 0} {
		if left > next && ctx.Err() == nil {
			warn("in " + inWords(left))
			m.wait(ctx, (left - next).Seconds())
			left = next
		}
	}
	if ctx.Err() == nil {
		warn("now")
	}
	if ctx.Err() == nil {
		return nil
	}
	if m.stopping(context.WithoutCancel(ctx)) { // somebody else was quicker
		return ctx.Err()
	}
	m.takeBack(ctx, what)
	return calledOff(what)
}

func calledOff(what string) error { return fmt.Errorf("called off: the machine will not %s", what) }

func inWords(d time.Duration) string {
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
