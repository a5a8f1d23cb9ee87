package patch

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"warren/fleet/job"
)

// watcher runs a program from a subshell, which is an orphan once the outer shell has
// been killed. It writes an empty line to descriptor 3, and later the exit code.
const watcher = `(echo >&3; "$@" 3>&-; echo $? >&3); exit`

// transact runs a program that changes packages. Once started, it runs to its end
// whatever becomes of ctx or of this process.
func (r *run) transact(ctx context.Context, argv ...string) error {
	if err := r.awaitLocks(ctx); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return errStopped
	}
	if err := r.begin(); err != nil {
		return err
	}
	// Writing to a pipe would end it together with this process.
	output, err := os.CreateTemp(r.path(journalDir), "output")
	if err != nil {
		return err
	}
	defer output.Close()
	follower, err := os.Open(output.Name())
	if err = errors.Join(err, os.Remove(output.Name())); err != nil {
		return err
	}
	defer follower.Close()
	ended, err := r.detach(context.WithoutCancel(ctx), argv, output)
	if err != nil {
		return err
	}
	for stopped := ctx.Done(); ; {
		_, _ = io.Copy(r.call.Stdout, follower) // the transaction matters more than its output
		select {
		case err := <-ended:
			_, _ = io.Copy(r.call.Stdout, follower)
			return failure(argv[0], err)
		case <-stopped:
			stopped = nil
			r.say("%s is in the middle of a transaction, and is left to finish it.", argv[0])
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// detach starts a program apart from the job's processes, which are all killed in the
// end if it is stopped: its descendants, those in its control group, and those with its
// mark. A transaction, and the services that it restarts, must be none of these.
func (r *run) detach(ctx context.Context, argv []string, output *os.File) (ended <-chan error, err error) {
	prefixes := [][]string{nil}
	if _, err := os.Stat(r.path("/run/systemd/system")); err == nil {
		if scope := r.command(ctx, "systemd-run", "--scope", "--quiet", "--collect", "--description=warren: "+argv[0], "--"); scope != nil {
			prefixes = [][]string{commandLine(scope), nil} // a systemd that fails is no reason to stay unpatched
		}
	}
	for _, prefix := range prefixes {
		var cmd *exec.Cmd
		if cmd, err = r.prepare(ctx, argv); err != nil {
			return nil, err
		}
		cmd.Args = slices.Concat(prefix, []string{"/bin/sh", "-c", watcher, "sh"}, commandLine(cmd))
		cmd.Path = cmd.Args[0]
		cmd.Stdout = output
		cmd.Stderr = output
		cmd.Env = slices.DeleteFunc(cmd.Env, func(v string) bool { return strings.HasPrefix(v, job.MarkVariable+"=") })
		if ended, err = orphan(cmd); err == nil {
			return ended, nil
		}
	}
	return nil, fmt.Errorf("start %s: %w", argv[0], err)
}

func commandLine(cmd *exec.Cmd) []string { return append([]string{cmd.Path}, cmd.Args[1:]...) }

// orphan starts a watcher. After an error its program has not run.
func orphan(cmd *exec.Cmd) (<-chan error, error) {
	status, theirs, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd.ExtraFiles = []*os.File{theirs}
	err = cmd.Start()
	theirs.Close()
	lines := bufio.NewReader(status)
	if err == nil {
		_, err = lines.ReadString('\n')
		_, _ = cmd.Process.Kill(), cmd.Wait() // it has done its part, or has ended
	}
	if err != nil {
		status.Close()
		return nil, err
	}
	ended := make(chan error, 1)
	go func() { // transact waits for it
		defer status.Close()
		var code exitError
		switch _, err := fmt.Fscan(lines, &code); {
		case err != nil:
			ended <- errors.New("killed")
		case code != 0:
			ended <- code
		default:
			ended <- nil
		}
	}()
	return ended, nil
}

// exitError is an exit code other than 0.
type exitError int

func (e exitError) Error() string { return fmt.Sprintf("exit status %d", int(e)) }
func (e exitError) ExitCode() int { return int(e) }
