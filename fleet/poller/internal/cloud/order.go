package cloud

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"warren/fleet/poller/kind"
	"warren/internal/retry"
)

// The actions of a virtual machine.
const (
	On = "on"
	// Shutdown asks the operating system, and Off cuts the power.
	Shutdown = "shutdown"
	Off      = "off"
	// Reset asks the operating system to reboot where the provider can, and is hard otherwise.
	Reset  = "reset"
	Resize = "resize"
	Tag    = "tag"
)

// Actions lists them.
func Actions() []string { return []string{On, Off, Reset, Shutdown, Resize, Tag} }

const (
	// maxOrders is how many orders of one source are under way at once.
	maxOrders = 32
	// patience is how long one step of an order may take.
	patience = 10 * time.Minute
)

// Machine is one instance as it has just been read. Each of its commands returns when the
// provider has accepted it, and its error is a *Refusal where the provider has not.
type Machine interface {
	Instance() Instance
	// Power switches it. The sentence says how, where there is more than one way.
	Power(ctx context.Context, action string) (_ Task, how string, _ error)
	// Fits refuses a size that it cannot have, and tells whether it can get it while it runs.
	Fits(ctx context.Context, want Size) (live bool, _ error)
	Resize(ctx context.Context, want Size) (Task, error)
	Tags(ctx context.Context) (map[string]string, error)
	Tag(ctx context.Context, set map[string]string, remove []string) error
}

// Task asks whether the provider has finished a command, whose failure then comes with true.
// It is nil where the provider has none.
type Task func(context.Context) (finished bool, _ error)

// order is one that is under way.
type order struct {
	*Account
	kind.Order
	ref string
	// signedFor is the machine as the last poll before the order had it. The scheduler has
	// checked its name against the job.
	signedFor identity
	// machine and now are from the last look.
	machine Machine
	now     Instance
	// recorded tells that a command of this order has been sent.
	recorded bool
}

// Carry carries out an order, and has the source polled afterwards.
func (a *Account) Carry(ctx context.Context, given kind.Order) (string, error) {
	if given.Sent && given.Action == Resize && given.Options["stop"] == "true" {
		a.noteResize(given.Key, interrupted) // until the machine is seen to run with its new size
	}
	ref, signedFor, err := a.refOf(given.Key)
	if err != nil {
		return "", err
	}
	select {
	case a.orders <- struct{}{}:
		defer func() { <-a.orders }()
	case <-ctx.Done():
		return "", errors.New("the job ended while other machines had their turn")
	}
	defer a.use(ctx)()
	defer a.devices.PollAgain()
	o := &order{Account: a, Order: given, ref: ref, signedFor: signedFor}
	switch err := throttle(ctx, func() error { return o.look(ctx) }); {
	case errors.Is(err, errReplaced) && !o.Sent:
		return "", fmt.Errorf("nothing was sent: %w; check it with warren vms, and run the job again", err)
	case err != nil:
		return "", fmt.Errorf("the machine cannot be read: %w", detailed(err))
	}
	switch o.Action {
	case On, Off, Shutdown, Reset:
		said, err := o.power(ctx, o.Action)
		if err == nil {
			a.clearInterrupted(o.Key)
		}
		return said, err
	case Resize:
		return o.resize(ctx)
	case Tag:
		return o.tag(ctx)
	}
	return "", fmt.Errorf("a virtual machine has no action %.40q", o.Action)
}

// look reads the machine, and fails if it is not the one that the order was signed for.
func (o *order) look(ctx context.Context) error {
	if ref, _, err := o.refOf(o.Key); err == nil { // it may have moved to another host
		o.ref = ref
	}
	m, err := o.provider.Machine(ctx, o.ref)
	if err != nil {
		return err
	}
	now := m.Instance()
	if err := o.signedFor.confirm(now.identity(), o.recorded || o.Sent); err != nil {
		return err
	}
	o.machine = m
	o.now = now
	return nil
}

// throttle repeats a call for as long as the provider throttles it, but no command that may have been carried out.
func throttle(ctx context.Context, call func() error) error {
	backoff, began := retry.Backoff{First: time.Second, Max: 30 * time.Second}, time.Now()
	for {
		if err := call(); !IsThrottled(err) || errors.Is(err, errUnconfirmed) || time.Since(began) > patience || !backoff.Wait(ctx) {
			return err
		}
	}
}

// errUnconfirmed is wrapped by the error of a command that got no answer, or one that leaves the outcome open.
var errUnconfirmed = errors.New("the command was sent, and may or may not have been carried out")

// send records and sends a command, unless that may have happened before a restart.
func (o *order) send(ctx context.Context, command func() (Task, error)) (Task, error) {
	if o.Sent {
		return nil, nil
	}
	var task Task
	repeated := false
	err := throttle(ctx, func() (err error) {
		if repeated { // minutes may have passed
			if err := o.look(ctx); err != nil {
				return fmt.Errorf("the command was throttled, and not sent again: %w", err)
			}
		}
		repeated = true
		first := !o.recorded
		if first {
			if err := o.Record(ctx, true); err != nil {
				return fmt.Errorf("nothing was sent: %w", err)
			}
		}
		task, err = command()
		_, refused := errors.AsType[*Refusal](err)
		if o.recorded = !first || !refused; !o.recorded {
			_ = o.Record(ctx, false) // a failure leaves only doubt after a restart
		}
		if err != nil && !refused {
			return fmt.Errorf("%w: %w", errUnconfirmed, err)
		}
		return detailed(err)
	})
	return task, err
}

// await waits for a task, and then until the machine is as it should be. goal says that in words.
func (o *order) await(ctx context.Context, task Task, goal string, reached func() bool) error {
	backoff, began := retry.Backoff{First: 100 * time.Millisecond, Max: 5 * time.Second}, time.Now()
	for {
		var err error
		if task != nil {
			var finished bool
			if finished, err = task(ctx); finished && err != nil {
				return detailed(err)
			} else if finished {
				task = nil
			}
		}
		if task == nil {
			if err = o.look(ctx); errors.Is(err, errReplaced) || err == nil && reached() {
				return err
			}
		}
		if time.Since(began) < patience && backoff.Wait(ctx) { // a failed look is no failed command
			continue
		}
		why := fmt.Sprintf("the machine is not %s after %s, and was last seen %s", goal, time.Since(began).Round(time.Second), o.now.State)
		if o.Sent {
			why = "the poller was restarted and has sent nothing again; " + why
		}
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("%s: %w", why, detailed(err))
		}
		return errors.New(why)
	}
}

// settle waits while the machine is starting or stopping, when providers refuse most commands.
func (o *order) settle(ctx context.Context) error {
	settled := func() bool { return o.now.State != Starting && o.now.State != Stopping }
	if settled() {
		return nil
	}
	return o.await(ctx, nil, "running or stopped", settled)
}

func (o *order) power(ctx context.Context, action string) (string, error) {
	if action != Off || o.now.State != Stopping { // which is how a shutdown that hangs is ended
		if err := o.settle(ctx); err != nil {
			return "", err
		}
	}
	goal := Running
	if action == Off || action == Shutdown {
		goal = Stopped
	}
	switch state := o.now.State; {
	case action == Reset && o.Sent:
		return "", fmt.Errorf("the poller was restarted, so the reboot may or may not have been carried out; the machine is %s", state)
	case action != Reset && state == goal, state == Terminated && goal == Stopped:
		return "The machine was " + state + " already.", nil
	case state == Terminated, state == Unknown:
		return "", fmt.Errorf("the state of the machine is %s, so nothing was sent", state)
	case state != Running && (action == Reset || action == Shutdown):
		return "", fmt.Errorf("the machine is %s, so nothing was sent; warren wake starts it", state)
	}
	var how string
	task, err := o.send(ctx, func() (task Task, err error) {
		task, how, err = o.machine.Power(ctx, action)
		return task, err
	})
	if err != nil {
		return "", err
	}
	began := false
	err = o.await(ctx, task, goal, func() bool {
		began = began || o.now.State == Starting
		return o.now.State == goal || began && o.now.State == Stopped
	})
	switch {
	case err != nil && action == Shutdown && !errors.Is(err, errReplaced):
		return "", fmt.Errorf("%w; if it does not shut down, use --force", err)
	case err != nil:
		return "", err
	case o.now.State != goal:
		return "", errors.New(strings.TrimSuffix("the machine has stopped again instead of starting: "+kind.Text(o.now.Fault), ": "))
	}
	done := map[string]string{On: "The machine has been started.", Shutdown: "The machine has shut down.", Off: "The machine has been switched off."}
	return strings.TrimSpace(done[action] + " " + how), nil
}

func (o *order) tag(ctx context.Context) (string, error) {
	tags, err := o.machine.Tags(ctx)
	if err != nil {
		return "", detailed(err)
	}
	asked, set := map[string]string{}, map[string]string{}
	for _, arg := range o.Args {
		key, value, _ := strings.Cut(arg, "=")
		asked[key] = value
		if key == "" {
			return "", errors.New("a tag needs a key; write KEY=VALUE or KEY")
		}
		if is, has := tags[key]; !has || is != value {
			set[key] = value
		}
	}
	var remove []string
	for key := range strings.SplitSeq(o.Options["remove"], "\n") {
		if _, both := asked[key]; both {
			return "", fmt.Errorf("the tag %.60q cannot be both set and removed", key)
		}
		if _, has := tags[key]; has {
			remove = append(remove, key)
		}
	}
	if len(set)+len(remove) == 0 {
		return "The machine had these tags already.", nil
	}
	if o.Sent {
		return "", errors.New("the poller was restarted before the tags were changed; run the job again")
	}
	if _, err := o.send(ctx, func() (Task, error) { return nil, o.machine.Tag(ctx, set, remove) }); err != nil {
		return "", err
	}
	return fmt.Sprintf("Tags set: %d. Tags removed: %d.", len(set), len(remove)), nil
}
