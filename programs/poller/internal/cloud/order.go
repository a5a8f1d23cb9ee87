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
	// Shutdown asks the operating system to shut down, and Off cuts the power.
	Shutdown = "shutdown"
	Off      = "off"
	// Reset asks the operating system to reboot if the provider can do that, and is a hard reset
	// otherwise.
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
// has accepted the command. The error is a *Refusal if the provider has certainly not accepted it.
type Machine interface {
	Instance() Instance
	// Power switches the machine on or off, or resets it. If the provider has several ways to do
	// so, method is a sentence that tells the user which way was used.
	Power(ctx context.Context, action string) (_ Task, method string, _ error)
	// Fits returns an error if the machine cannot have the wanted size. live reports whether the
	// machine can be resized while it runs.
	Fits(ctx context.Context, want Size) (live bool, _ error)
	Resize(ctx context.Context, want Size) (Task, error)
	Tags(ctx context.Context) (map[string]string, error)
	Tag(ctx context.Context, set map[string]string, remove []string) error
}

// Task asks whether the provider has finished a command. If finished is true, an error means that
// the command has failed. Otherwise an error only means that the query has failed. A Task is nil if
// the provider has no tasks.
type Task func(context.Context) (finished bool, _ error)

// order is the state of a kind.Order that is being carried out. The embedded field Sent means that
// the command may have been sent before the poller restarted.
type order struct {
	*Account
	kind.Order
	// ref is the reference by which the provider's calls name the machine.
	ref string
	// expected is the machine's identity as of the last poll before the order. The scheduler has
	// checked its name against the signed job.
	expected identity
	// machine and current are the results of the last call of refreshMachine.
	machine Machine
	current Instance
	// commandSent means that this process has sent a command of the order, which the provider has
	// not refused.
	commandSent bool
}

// Carry implements kind.DeviceSet. It carries out an order, and has the source polled afterwards.
func (a *Account) Carry(ctx context.Context, request kind.Order) (string, error) {
	if request.Sent && request.Action == Resize && request.Options["stop"] == "true" {
		// The resize counts as interrupted until the machine is seen to run with its new size.
		a.recordResize(request.Key, resizeInterrupted)
	}

	ref, expected, err := a.lookUpRef(request.Key)
	if err != nil {
		return "", err
	}

	select {
	case a.orderSlots <- struct{}{}:
		defer func() { <-a.orderSlots }()
	case <-ctx.Done():
		return "", errors.New("the job ended while other machines had their turn")
	}
	release := a.acquireProvider(ctx)
	defer release()
	defer a.devices.PollAgain()

	o := &order{Account: a, Order: request, ref: ref, expected: expected}
	switch err := repeatWhileThrottled(ctx, func() error { return o.refreshMachine(ctx) }); {
	case errors.Is(err, errReplaced) && !o.Sent:
		return "", fmt.Errorf("nothing was sent: %w; check it with warren vms, and run the job again", err)
	case err != nil:
		return "", fmt.Errorf("the machine cannot be read: %w", withDetail(err))
	}

	switch o.Action {
	case On, Off, Shutdown, Reset:
		outcome, err := o.switchPower(ctx, o.Action)
		if err == nil {
			a.clearInterrupted(o.Key)
		}
		return outcome, err
	case Resize:
		return o.changeSize(ctx)
	case Tag:
		return o.changeTags(ctx)
	}
	return "", fmt.Errorf("a virtual machine has no action %.40q", o.Action)
}

// refreshMachine reads the machine, and fails if it is not the one that the order was signed for.
func (o *order) refreshMachine(ctx context.Context) error {
	if ref, _, err := o.lookUpRef(o.Key); err == nil { // the machine may have moved to another host
		o.ref = ref
	}
	m, err := o.provider.Machine(ctx, o.ref)
	if err != nil {
		return err
	}

	current := m.Instance()
	if err := o.expected.verifyAndComplete(current.identity(), o.commandSent || o.Sent); err != nil {
		return err
	}

	o.machine = m
	o.current = current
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

// sendCommand records a command on disk and then sends it. It does nothing if the command may have
// been sent before a restart.
func (o *order) sendCommand(ctx context.Context, command func() (Task, error)) (Task, error) {
	if o.Sent {
		return nil, nil
	}

	var task Task
	isRetry := false
	err := repeatWhileThrottled(ctx, func() (err error) {
		if isRetry { // minutes may have passed since the machine was read
			if err := o.refreshMachine(ctx); err != nil {
				return fmt.Errorf("the command was throttled, and not sent again: %w", err)
			}
		}
		isRetry = true

		// Before the order's first command, write to disk that a command may have been sent. If the
		// provider refuses that first command, the record is taken back.
		isFirstCommand := !o.commandSent
		if isFirstCommand {
			if err := o.Record(ctx, true); err != nil {
				return fmt.Errorf("nothing was sent: %w", err)
			}
		}

		task, err = command()
		_, refused := errors.AsType[*Refusal](err)
		o.commandSent = !isFirstCommand || !refused
		if !o.commandSent {
			// If this fails, a restart only reports that the command may have been sent.
			_ = o.Record(ctx, false)
		}
		if err != nil && !refused {
			return fmt.Errorf("%w: %w", errUnconfirmed, err)
		}
		return withDetail(err)
	})
	return task, err
}

// awaitState waits for a task, which may be nil, and then refreshes the machine until reached
// returns true. goal names the awaited state in the error.
func (o *order) awaitState(ctx context.Context, task Task, goal string, reached func() bool) error {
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
			err = o.refreshMachine(ctx)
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

		message := fmt.Sprintf("the machine is not %s after %s, and was last seen %s", goal, time.Since(began).Round(time.Second), o.current.State)
		if o.Sent {
			message = "the poller was restarted and has sent nothing again; " + message
		}
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("%s: %w", message, withDetail(err))
		}
		return errors.New(message)
	}
}

// awaitSettled waits while the machine is starting or stopping, since providers refuse most
// commands in those states.
func (o *order) awaitSettled(ctx context.Context) error {
	settled := func() bool { return o.current.State != Starting && o.current.State != Stopping }
	if settled() {
		return nil
	}
	return o.awaitState(ctx, nil, "running or stopped", settled)
}

// switchPower carries out On, Off, Shutdown or Reset, and waits for the resulting state.
func (o *order) switchPower(ctx context.Context, action string) (string, error) {
	// Off must not wait for a stopping machine, since Off is the way to end a shutdown that hangs.
	if action != Off || o.current.State != Stopping {
		if err := o.awaitSettled(ctx); err != nil {
			return "", err
		}
	}

	goal := Running
	if action == Off || action == Shutdown {
		goal = Stopped
	}
	// Send nothing if the machine has reached the goal already, or if its state does not allow the
	// action.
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

	var method string
	task, err := o.sendCommand(ctx, func() (task Task, err error) {
		task, method, err = o.machine.Power(ctx, action)
		return task, err
	})
	if err != nil {
		return "", err
	}

	// Wait for the goal, but give up on a machine that begins to start and then stops again.
	wasStarting := false
	err = o.awaitState(ctx, task, goal, func() bool {
		wasStarting = wasStarting || o.current.State == Starting
		stoppedAgain := wasStarting && o.current.State == Stopped
		return o.current.State == goal || stoppedAgain
	})
	switch {
	case err != nil && action == Shutdown && !errors.Is(err, errReplaced):
		return "", fmt.Errorf("%w; if it does not shut down, use --force", err)
	case err != nil:
		return "", err
	case o.current.State != goal:
		return "", errors.New(strings.TrimSuffix("the machine has stopped again instead of starting: "+kind.Text(o.current.Fault), ": "))
	}

	outcomes := map[string]string{On: "The machine has been started.", Shutdown: "The machine has shut down.", Off: "The machine has been switched off."}
	return strings.TrimSpace(outcomes[action] + " " + method), nil
}

// changeTags sets and removes tags. It sends only the differences from the machine's current tags.
func (o *order) changeTags(ctx context.Context) (string, error) {
	tags, err := o.machine.Tags(ctx)
	if err != nil {
		return "", withDetail(err)
	}

	requested := map[string]string{}
	set := map[string]string{}
	for _, arg := range o.Args {
		key, value, _ := strings.Cut(arg, "=")
		requested[key] = value
		if key == "" {
			return "", errors.New("a tag needs a key; write KEY=VALUE or KEY")
		}
		if current, has := tags[key]; !has || current != value {
			set[key] = value
		}
	}

	var remove []string
	for key := range strings.SplitSeq(o.Options["remove"], "\n") {
		if _, both := requested[key]; both {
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
	if _, err := o.sendCommand(ctx, func() (Task, error) { return nil, o.machine.Tag(ctx, set, remove) }); err != nil {
		return "", err
	}
	return fmt.Sprintf("Tags set: %d. Tags removed: %d.", len(set), len(remove)), nil
}
