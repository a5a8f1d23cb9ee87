package cloud

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// confirmWait is how long a machine is kept stopped to find out whether a resize command that got
// no answer has taken effect.
const confirmWait = 15 * time.Second

// ErrNoTypes is the error for resizing a hypervisor's machine to a named instance type.
var ErrNoTypes = errors.New("this machine has no instance types; give --cpus or --memory instead of --to")

// parseSize returns the size that the options of a resize ask for.
func parseSize(options map[string]string) (Size, error) {
	want := Size{Type: options["size"]}
	for name, field := range map[string]*int{"cpus": &want.CPUs, "memory": &want.Memory} {
		if text := options[name]; text != "" {
			n, err := strconv.ParseInt(text, 10, 32)
			*field = int(n)
			if err != nil || n <= 0 {
				return want, fmt.Errorf("--%s is not a number from 1 on", name)
			}
		}
	}

	typeAndNumbers := want.Type != "" && (want.CPUs != 0 || want.Memory != 0)
	if want == (Size{}) || typeAndNumbers {
		return want, errors.New("a resize needs either --to, or --cpus and --memory or one of them")
	}
	return want, nil
}

// changeSize carries out a resize. It stops the machine only if that is necessary and the order
// allows it.
func (o *order) changeSize(ctx context.Context) (string, error) {
	want, err := parseSize(o.Options)
	if err == nil {
		err = o.awaitSettled(ctx)
	}
	if err != nil {
		return "", err
	}

	before := o.current.Size
	state := o.current.State
	mayStop := o.Options["stop"] == "true"
	switch {
	case o.Sent && (!before.satisfies(want) || mayStop && state != Running):
		// After a restart of the poller, it is not known whether the machine was running before the
		// resize.
		return "", fmt.Errorf("the poller was restarted during the resize, and the machine is %s with the size %s; warren wake starts it, and a new job resizes it", state, before)
	case before.satisfies(want):
		// The resize that began before the poller restarted has succeeded, so it no longer counts
		// as interrupted.
		if o.Sent && mayStop {
			o.recordResize(o.Key, resizeFinished)
		}
		return fmt.Sprintf("The machine had the size %s already.", before), nil
	case state != Running && state != Stopped:
		return "", fmt.Errorf("the state of the machine is %s, so it cannot be resized", state)
	}

	live, err := o.machine.Fits(ctx, want)
	switch {
	case err != nil:
		return "", withDetail(err)
	case live || state == Stopped:
		if err := o.applySize(ctx, want); err != nil {
			return "", err
		}
		return fmt.Sprintf("The size has changed from %s to %s.", before, o.current.Size), nil
	case o.current.StopRisk != "" && o.Options["force"] != "true":
		return "", fmt.Errorf("nothing was done, since this resize has to stop the machine, and %s; accept that with --force", o.current.StopRisk)
	case !mayStop:
		return "", errors.New("this resize has to stop the machine, so nothing was done; allow that with --stop")
	}

	if err := o.resizeWithRestart(ctx, want); err != nil {
		return "", err
	}
	return fmt.Sprintf("The machine was shut down, resized from %s to %s, and started again.", before, o.current.Size), nil
}

// applySize sends the resize command, and waits until the machine has the size.
func (o *order) applySize(ctx context.Context, want Size) error {
	task, err := o.sendCommand(ctx, func() (Task, error) { return o.machine.Resize(ctx, want) })
	if err != nil {
		return err
	}
	return o.awaitState(ctx, task, "resized", func() bool { return o.current.Size.satisfies(want) })
}

// resizeWithRestart shuts the machine down, changes its size, and starts it again whether or not
// the change has succeeded. If the machine does not start with the new size, the old size is
// restored.
func (o *order) resizeWithRestart(ctx context.Context, want Size) error {
	if ctx.Err() != nil {
		return errors.New("the job ended before anything was sent")
	}

	// The steps go on after ctx has ended, so that the machine is not left switched off.
	// stepTimeout bounds each step.
	detached := context.WithoutCancel(ctx)
	before := o.current.Size
	o.recordResize(o.Key, resizeUnderWay)
	outcome := resizeInterrupted
	defer func() { o.recordResize(o.Key, outcome) }()

	// Shut the machine down. If the command got no answer, wait to see whether the machine stops.
	_, err := o.switchPower(detached, Shutdown)
	if errors.Is(err, errUnconfirmed) {
		isStopped := func() bool { return o.current.State == Stopped }
		if awaitErr := o.awaitState(detached, nil, Stopped, isStopped); awaitErr == nil {
			err = nil
		}
	}
	if err != nil {
		// The resize does not count as interrupted if no shutdown was sent, or if another machine
		// has taken this one's place.
		if !o.commandSent || errors.Is(err, errReplaced) {
			outcome = resizeFinished
		}
		return fmt.Errorf("the size was not changed: %w", err)
	}

	// Change the size, unless the job has ended in the meantime.
	resizeErr := errors.New("the job ended")
	if ctx.Err() == nil {
		resizeErr = o.applySize(detached, want)
	}
	if errors.Is(resizeErr, errUnconfirmed) {
		confirmCtx, cancel := context.WithTimeout(detached, confirmWait)
		defer cancel()
		if err := o.awaitState(confirmCtx, nil, "resized", func() bool { return o.current.Size.satisfies(want) }); err == nil || errors.Is(err, errReplaced) {
			resizeErr = err
		}
	}
	if errors.Is(resizeErr, errReplaced) {
		outcome = resizeFinished
		return fmt.Errorf("the machine was shut down, and then %w", resizeErr)
	}

	// Start the machine again. If that fails, the host may have no room for the new size, so try
	// the old size.
	_, err = o.switchPower(detached, On)
	startFailed := err != nil && !errors.Is(err, errUnconfirmed)
	if startFailed && resizeErr == nil && o.current.State == Stopped {
		// A cloud's size is requested by its type alone.
		if before.Type != "" {
			before = Size{Type: before.Type}
		}
		if revertErr := o.applySize(detached, before); revertErr == nil {
			resizeErr = fmt.Errorf("it did not start with the new size: %w", err)
			_, err = o.switchPower(detached, On)
		}
	}

	if err == nil {
		outcome = resizeFinished
	}
	switch {
	case errors.Is(err, errUnconfirmed):
		return fmt.Errorf("the machine was shut down, has the size %s, and was to start again: %w", o.current.Size, err)
	case err != nil:
		return fmt.Errorf("the machine was shut down, has the size %s, and has not started again: %w", o.current.Size, err)
	case resizeErr != nil:
		return fmt.Errorf("the machine was shut down and runs again with the size %s, since %w", o.current.Size, resizeErr)
	}
	return nil
}
