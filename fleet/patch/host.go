package patch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"warren/fleet/job"
)

// host is the machine whose packages are changed.
type host struct {
	// root is the folder that the host's paths are relative to: "/", or on Windows the journal's
	// folder.
	root string
	// command returns the command that runs a program, or nil if the program is not installed.
	command     func(ctx context.Context, name string, args ...string) *exec.Cmd
	lockTimeout time.Duration
	// reboot restarts the machine, which ends this process. It is called again once the machine is
	// back.
	reboot     func(ctx context.Context, c job.Call, notice time.Duration) error
	privileged bool
	// jobID is the ID of the job that this process runs.
	jobID string
	// changePrograms installs or removes software on Windows. It is nil on other systems.
	changePrograms func(context.Context, *run) error
	// applyWithPrograms runs patch.apply with the option "programs" on Windows. It is nil on other
	// systems.
	applyWithPrograms func(context.Context, *windowsUpdate) error
}

func (h host) path(name string) string { return filepath.Join(h.root, name) }

// prepareCommand returns a command that cannot ask questions, since it has no terminal and no
// input. Signals to the job's process group do not reach it.
func (r *run) prepareCommand(ctx context.Context, argv []string) (*exec.Cmd, error) {
	cmd := r.command(ctx, argv[0], argv[1:]...)
	if cmd == nil {
		return nil, fmt.Errorf("%s is not installed", argv[0])
	}

	cmd.Env = append(cmd.Environ(), "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", // as packages' scripts expect
		"DEBIAN_FRONTEND=noninteractive", "UCF_FORCE_CONFFOLD=1", "APT_LISTCHANGES_FRONTEND=none", "APT_LISTBUGS_FRONTEND=none")
	cmd.WaitDelay = 10 * time.Second
	isolateCommand(cmd)
	return cmd, nil
}

// captureOutput runs a program that changes nothing, and returns its output.
func (r *run) captureOutput(ctx context.Context, argv ...string) (string, error) {
	var out bytes.Buffer
	err := r.runInterruptible(ctx, &out, argv)
	return out.String(), err
}

// dryRun is like captureOutput, but also shows the output to the user if the program fails.
func (r *run) dryRun(ctx context.Context, argv ...string) (string, error) {
	out, err := r.captureOutput(ctx, argv...)
	if err != nil {
		fmt.Fprint(r.call.Stdout, out)
	}
	return out, err
}

// runDownload waits for the package manager's locks, and then runs a program that downloads lists
// or packages but installs nothing.
func (r *run) runDownload(ctx context.Context, argv ...string) error {
	if err := r.awaitLocks(ctx); err != nil {
		return err
	}
	return r.runInterruptible(ctx, r.call.Stdout, argv)
}

// runInterruptible runs a program, and stops it when ctx ends.
func (r *run) runInterruptible(ctx context.Context, out io.Writer, argv []string) error {
	cmd, err := r.prepareCommand(ctx, argv)
	if err != nil {
		return err
	}

	cmd.Stdout = out
	cmd.Stderr = out
	err = cmd.Run()
	if ctx.Err() != nil {
		return errStopped
	}
	return programError(argv[0], err)
}

var errStopped = errors.New("the job was stopped before the package manager had done all of it")

// downloadThenRun runs a command twice: first with downloadOnlyFlag, and then as a transaction.
// That keeps the transaction, which cannot be stopped, short.
func (r *run) downloadThenRun(ctx context.Context, downloadOnlyFlag string, command, packages []string) error {
	if err := r.runDownload(ctx, slices.Concat(command, []string{downloadOnlyFlag}, packages)...); err != nil {
		return err
	}
	return r.runTransaction(ctx, slices.Concat(command, packages)...)
}

// programError turns the result of running a program into an error for the user, or nil.
func programError(program string, err error) error {
	// ErrWaitDelay: a child process keeps the output open
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	return fmt.Errorf("%s failed (%w): its output says why", program, err)
}
