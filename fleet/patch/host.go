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
	root string
	// command prepares a program; nil where it is not installed.
	command  func(ctx context.Context, name string, args ...string) *exec.Cmd
	lockWait time.Duration
	// reboot ends with the machine, and is called again once that is back.
	reboot     func(ctx context.Context, c job.Call, notice time.Duration) error
	privileged bool
	// job is the id of the job that this process runs.
	job string
	// programs installs and removes software on Windows, and is nil elsewhere.
	programs func(context.Context, *run) error
	// withPrograms does patch.apply with the option programs on Windows, and is nil elsewhere.
	withPrograms func(context.Context, *windowsUpdate) error
}

func (h host) path(name string) string { return filepath.Join(h.root, name) }

// prepare returns a program that has no terminal and no input to ask on, and that
// signals to the job's process group do not reach.
func (r *run) prepare(ctx context.Context, argv []string) (*exec.Cmd, error) {
	cmd := r.command(ctx, argv[0], argv[1:]...)
	if cmd == nil {
		return nil, fmt.Errorf("%s is not installed", argv[0])
	}
	cmd.Env = append(cmd.Environ(), "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", // as packages' scripts expect
		"DEBIAN_FRONTEND=noninteractive", "UCF_FORCE_CONFFOLD=1", "APT_LISTCHANGES_FRONTEND=none", "APT_LISTBUGS_FRONTEND=none")
	cmd.WaitDelay = 10 * time.Second
	isolate(cmd)
	return cmd, nil
}

// ask returns what a program prints that changes nothing.
func (r *run) ask(ctx context.Context, argv ...string) (string, error) {
	var out bytes.Buffer
	err := r.interruptible(ctx, &out, argv)
	return out.String(), err
}

// try is ask for a rehearsal, whose output people need only if it fails.
func (r *run) try(ctx context.Context, argv ...string) (string, error) {
	out, err := r.ask(ctx, argv...)
	if err != nil {
		fmt.Fprint(r.call.Stdout, out)
	}
	return out, err
}

// fetch runs a program that changes no package.
func (r *run) fetch(ctx context.Context, argv ...string) error {
	if err := r.awaitLocks(ctx); err != nil {
		return err
	}
	return r.interruptible(ctx, r.call.Stdout, argv)
}

func (r *run) interruptible(ctx context.Context, out io.Writer, argv []string) error {
	cmd, err := r.prepare(ctx, argv)
	if err != nil {
		return err
	}
	cmd.Stdout = out
	cmd.Stderr = out
	err = cmd.Run()
	if ctx.Err() != nil {
		return errStopped
	}
	return failure(argv[0], err)
}

var errStopped = errors.New("the job was stopped before the package manager had done all of it")

// downloadAnd runs a command first with a flag by which it only downloads, so that
// the part that cannot be stopped is short.
func (r *run) downloadAnd(ctx context.Context, flag string, command, packages []string) error {
	if err := r.fetch(ctx, slices.Concat(command, []string{flag}, packages)...); err != nil {
		return err
	}
	return r.transact(ctx, slices.Concat(command, packages)...)
}

func failure(program string, err error) error {
	if err == nil || errors.Is(err, exec.ErrWaitDelay) { // it has left a helper running
		return nil
	}
	return fmt.Errorf("%s failed (%w): its output says why", program, err)
}
