package cloud

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"warren/internal/retry"
	"warren/programs/poller/kind"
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

// Actions returns all actions of a virtual machine.
func Actions() []string { return []string{On, Off, Reset, Shutdown, Resize, Tag} }

const (
	// maxOrders is how many orders of one source are under way at once.
	maxOrders = 32
	// stepTimeout is how long one step of an order may take.
	stepTimeout = 10 * time.Minute
)

// Machine is one instance as it has just been read. Each of its commands returns when the provider
// has accepted it. The error is a *Refusal if the provider has certainly not accepted it.
type Machine interface {
	Instance() Instance
	// Power switches the machine on or off, or resets it. how is a sentence that names the method,
	// where there is more than one.
	Power(ctx context.Context, action string) (_ Task, how string, _ error)
	// Fits refuses a size that the machine cannot have. live says whether it can get the size while
	// it runs.
	Fits(ctx context.Context, want Size) (live bool, _ error)
	Resize(ctx context.Context, want Size) (Task, error)
	Tags(ctx context.Context) (map[string]string, error)
	Tag(ctx context.Context, set map[string]string, remove []string) error
}

// Task asks whether the provider has finished a command. An error with finished set is the
// command's failure; any other error only means that the question failed. A Task is nil where the
// provider has no tasks.
type Task func(context.Context) (finished bool, _ error)

// order is an order that is under way.
type order struct {
	*Account
	kind.Order
	ref string
	// signedFor identifies the machine as the last poll before the order saw it. The scheduler has
	// checked its name against the job.
	signedFor identity
	// machine and current are the results of the last refresh.
	machine Machine
	current Instance
	// commandSent means that this process has sent a command of the order, which the provider has
	// not refused.
	commandSent bool
}

// Carry implements kind.DeviceSet. It carries out an order, and has the source polled afterwards.
func (a *Account) Carry(ctx context.Context, given kind.Order) (string, error) {
	if given.Sent && given.Action == Resize && given.Options["stop"] == "true" {
		a.recordResize(given.Key, resizeInterrupted) // until the machine is seen to run with its new size
	}
	ref, signedFor, err := a.lookUp(given.Key)
	if err != nil {
		return "", err
	}
	select {
	case a.orderSlots <- struct{}{}:
		defer func() { <-a.orderSlots }()
	case <-ctx.Done():
		return "", errors.New("the job ended while other machines had their turn")
	}
	release := a.acquire(ctx)
	defer release()
	defer a.devices.PollAgain()
	o := &order{Account: a, Order: given, ref: ref, signedFor: signedFor}
	switch err := repeatWhileThrottled(ctx, func() error { return o.refresh(ctx) }); {
	case errors.Is(err, errReplaced) && !o.Sent:
		return "", fmt.Errorf("nothing was sent: %w; check it with warren vms, and run the job again", err)
	case err != nil:
		return "", fmt.Errorf("the machine cannot be read: %w", withDetail(err))
	}
	switch o.Action {
	case On, Off, Shutdown, Reset:
		outcome, err := o.power(ctx, o.Action)
		if err == nil {
			a.clearInterrupted(o.Key)
		}
		return outcome, err
	case Resize:
		return o.resize(ctx)
	case Tag:
		return o.tag(ctx)
	}
	return "", fmt.Errorf("a virtual machine has no action %.40q", o.Action)
}

// refresh reads the machine, and fails if it is not the one that the order was signed for.
func (o *order) refresh(ctx context.Context) error {
	if ref, _, err := o.lookUp(o.Key); err == nil { // it may have moved to another host
		o.ref = ref
	}
	m, err := o.provider.Machine(ctx, o.ref)
	if err != nil {
		return err
	}
	now := m.Instance()
	if err := o.signedFor.confirmAndLearn(now.identity(), o.commandSent || o.Sent); err != nil {
		return err
	}
	o.machine = m
	o.current = now
	return nil
}

// repeatWhileThrottled repeats a call while the provider throttles it, for stepTimeout at most. It
// never repeats a command that may have been carried out.
func repeatWhileThrottled(ctx context.Context, call func() error) error {
	backoff := retry.Backoff{First: time.Second, Max: 30 * time.Second}
	began := time.Now()
	for {
		err := call()
		if !IsThrottled(err) || errors.Is(err, errUnconfirmed) || time.Since(began) > stepTimeout {
			return err
		}
		if !backoff.Wait(ctx) {
			return err
		}
	}
}

// errUnconfirmed is wrapped by the error of a command that got no answer, or an answer that leaves
// the outcome open.
var errUnconfirmed = errors.New("the command was sent, and may or may not have been carried out")

// send records a command on disk and then sends it. It does nothing if the command may have been
// sent before a restart.
func (o *order) send(ctx context.Context, command func() (Task, error)) (Task, error) {
	if o.Sent {
		return nil, nil
	}
	var task Task
	repeated := false
	err := repeatWhileThrottled(ctx, func() (err error) {
		if repeated { // minutes may have passed
			if err := o.refresh(ctx); err != nil {
				return fmt.Errorf("the command was throttled, and not sent again: %w", err)
			}
		}
		repeated = true
		first := !o.commandSent
		if first {
			if err := o.Record(ctx, true); err != nil {
				return fmt.Errorf("nothing was sent: %w", err)
			}
		}
		task, err = command()
		_, refused := errors.AsType[*Refusal](err)
		o.commandSent = !first || !refused
		if !o.commandSent {
			_ = o.Record(ctx, false) // if this fails, a restart only reports doubt
		}
		if err != nil && !refused {
			return fmt.Errorf("%w: %w", errUnconfirmed, err)
		}
		return withDetail(err)
	})
	return task, err
}

// await waits for a task, which may be nil, and then refreshes the machine until reached returns
// true. goal describes that state for the error.
func (o *order) await(ctx context.Context, task Task, goal string, reached func() bool) error {
	backoff := retry.Backoff{First: 100 * time.Millisecond, Max: 5 * time.Second}
	began := time.Now()
	for {
		var err error
		if task != nil {
			var finished bool
			finished, err = task(ctx)
			if finished && err != nil {
				return withDetail(err)
			}
			if finished {
				task = nil
			}
		}
		if task == nil {
			err = o.refresh(ctx)
			if errors.Is(err, errReplaced) {
				return err
			}
			if err == nil && reached() {
				return nil
			}
		}
		if time.Since(began) < stepTimeout && backoff.Wait(ctx) { // a failed refresh does not mean that the command has failed
			continue
		}
		why := fmt.Sprintf("the machine is not %s after %s, and was last seen %s", goal, time.Since(began).Round(time.Second), o.current.State)
		if o.Sent {
			why = "the poller was restarted and has sent nothing again; " + why
		}
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("%s: %w", why, withDetail(err))
		}
		return errors.New(why)
	}
}

// awaitSettled waits while the machine is starting or stopping, when providers refuse most
// commands.
func (o *order) awaitSettled(ctx context.Context) error {
	settled := func() bool { return o.current.State != Starting && o.current.State != Stopping }
	if settled() {
		return nil
	}
	return o.await(ctx, nil, "running or stopped", settled)
}

// power carries out On, Off, Shutdown or Reset, and waits for the resulting state.
func (o *order) power(ctx context.Context, action string) (string, error) {
	if action != Off || o.current.State != Stopping { // Off must not wait, since it is how a shutdown that hangs is ended
		if err := o.awaitSettled(ctx); err != nil {
			return "", err
		}
	}
	goal := Running
	if action == Off || action == Shutdown {
		goal = Stopped
	}
	switch state := o.current.State; {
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
	wasStarting := false
	err = o.await(ctx, task, goal, func() bool {
		wasStarting = wasStarting || o.current.State == Starting
		fellBack := wasStarting && o.current.State == Stopped
		return o.current.State == goal || fellBack
	})
	switch {
	case err != nil && action == Shutdown && !errors.Is(err, errReplaced):
		return "", fmt.Errorf("%w; if it does not shut down, use --force", err)
	case err != nil:
		return "", err
	case o.current.State != goal:
		return "", errors.New(strings.TrimSuffix("the machine has stopped again instead of starting: "+kind.Text(o.current.Fault), ": "))
	}
	done := map[string]string{On: "The machine has been started.", Shutdown: "The machine has shut down.", Off: "The machine has been switched off."}
	return strings.TrimSpace(done[action] + " " + how), nil
}

// tag sets and removes tags. It sends only the differences to the machine's current tags.
func (o *order) tag(ctx context.Context) (string, error) {
	tags, err := o.machine.Tags(ctx)
	if err != nil {
		return "", withDetail(err)
	}
	asked := map[string]string{}
	set := map[string]string{}
	for _, arg := range o.Args {
		key, value, _ := strings.Cut(arg, "=")
		asked[key] = value
		if key == "" {
			return "", errors.New("a tag needs a key; write KEY=VALUE or KEY")
		}
		if current, has := tags[key]; !has || current != value {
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
