package cloud

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// confirmWait is how long a machine stays stopped to show whether a change without an answer was made.
const confirmWait = 15 * time.Second

// ErrNoTypes refuses the name of a size for a hypervisor's machine.
var ErrNoTypes = errors.New("this machine has no instance types; give --cpus or --memory instead of --to")

// sizeOf reads the options of a resize.
func sizeOf(options map[string]string) (Size, error) {
	want := Size{Type: options["size"]}
	for name, into := range map[string]*int{"cpus": &want.CPUs, "memory": &want.Memory} {
		if text := options[name]; text != "" {
			n, err := strconv.ParseInt(text, 10, 32)
			*into = int(n)
			if err != nil || n <= 0 {
				return want, fmt.Errorf("--%s is not a number from 1 on", name)
			}
		}
	}
	if want == (Size{}) || want.Type != "" && want != (Size{Type: want.Type}) {
		return want, errors.New("a resize needs either --to, or --cpus and --memory or one of them")
	}
	return want, nil
}

func (o *order) resize(ctx context.Context) (string, error) {
	want, err := sizeOf(o.Options)
	if err == nil {
		err = o.settle(ctx)
	}
	if err != nil {
		return "", err
	}
	before := o.now.Size
	state := o.now.State
	mayStop := o.Options["stop"] == "true"
	switch {
	case o.Sent && (!before.has(want) || mayStop && state != Running): // whether it ran before is not known
		return "", fmt.Errorf("the poller was restarted during the resize, and the machine is %s with the size %s; warren wake starts it, and a new job resizes it", state, before)
	case before.has(want):
		if o.Sent && mayStop {
			o.noteResize(o.Key, finished)
		}
		return fmt.Sprintf("The machine had the size %s already.", before), nil
	case state != Running && state != Stopped:
		return "", fmt.Errorf("the state of the machine is %s, so it cannot be resized", state)
	}
	live, err := o.machine.Fits(ctx, want)
	switch {
	case err != nil:
		return "", detailed(err)
	case live || state == Stopped:
		if err := o.change(ctx, want); err != nil {
			return "", err
		}
		return fmt.Sprintf("The size has changed from %s to %s.", before, o.now.Size), nil
	case o.now.StopRisk != "" && o.Options["force"] != "true":
		return "", fmt.Errorf("nothing was done, since this resize has to stop the machine, and %s; accept that with --force", o.now.StopRisk)
	case !mayStop:
		return "", errors.New("this resize has to stop the machine, so nothing was done; allow that with --stop")
	}
	if err := o.changeStopped(ctx, want); err != nil {
		return "", err
	}
	return fmt.Sprintf("The machine was shut down, resized from %s to %s, and started again.", before, o.now.Size), nil
}

func (o *order) change(ctx context.Context, want Size) error {
	task, err := o.send(ctx, func() (Task, error) { return o.machine.Resize(ctx, want) })
	if err != nil {
		return err
	}
	return o.await(ctx, task, "resized", func() bool { return o.now.Size.has(want) })
}

// changeStopped shuts the machine down, changes its size, and starts it whatever has come of that.
func (o *order) changeStopped(ctx context.Context, want Size) error {
	if ctx.Err() != nil {
		return errors.New("the job ended before anything was sent")
	}
	lasting, before := context.WithoutCancel(ctx), o.now.Size // each step ends by its patience
	o.noteResize(o.Key, underWay)
	outcome := interrupted
	defer func() { o.noteResize(o.Key, outcome) }()
	_, err := o.power(lasting, Shutdown)
	if errors.Is(err, errUnconfirmed) && o.await(lasting, nil, Stopped, func() bool { return o.now.State == Stopped }) == nil {
		err = nil
	}
	if err != nil {
		if !o.recorded || errors.Is(err, errReplaced) {
			outcome = finished
		}
		return fmt.Errorf("the size was not changed: %w", err)
	}
	failed := errors.New("the job ended")
	if ctx.Err() == nil {
		failed = o.change(lasting, want)
	}
	if errors.Is(failed, errUnconfirmed) {
		briefly, cancel := context.WithTimeout(lasting, confirmWait)
		defer cancel()
		if err := o.await(briefly, nil, "resized", func() bool { return o.now.Size.has(want) }); err == nil || errors.Is(err, errReplaced) {
			failed = err
		}
	}
	if errors.Is(failed, errReplaced) {
		outcome = finished
		return fmt.Errorf("the machine was shut down, and then %w", failed)
	}
	_, err = o.power(lasting, On)
	if err != nil && !errors.Is(err, errUnconfirmed) && failed == nil && o.now.State == Stopped { // there may be no room for the new size
		if before.Type != "" {
			before = Size{Type: before.Type}
		}
		if o.change(lasting, before) == nil {
			failed = fmt.Errorf("it did not start with the new size: %w", err)
			_, err = o.power(lasting, On)
		}
	}
	if err == nil {
		outcome = finished
	}
	switch {
	case errors.Is(err, errUnconfirmed):
		return fmt.Errorf("the machine was shut down, has the size %s, and was to start again: %w", o.now.Size, err)
	case err != nil:
		return fmt.Errorf("the machine was shut down, has the size %s, and has not started again: %w", o.now.Size, err)
	case failed != nil:
		return fmt.Errorf("the machine was shut down and runs again with the size %s, since %w", o.now.Size, failed)
	}
	return nil
}
