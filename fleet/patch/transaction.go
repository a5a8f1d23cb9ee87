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

// watcherScript runs a program from a subshell, which becomes an orphan once the outer shell is
// killed. The subshell writes an empty line to descriptor 3 when it starts, and the program's exit
// code when the program ends.
const watcherScript = `(echo >&3; "$@" 3>&-; echo $? >&3); exit`

// runTransaction runs a program that changes packages. Once started, the program runs to its end,
// even if ctx ends or this process dies.
func (r *run) runTransaction(ctx context.Context, argv ...string) error {
	if err := r.awaitLocks(ctx); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return errStopped
	}
	if err := r.beginJournalEntry(); err != nil {
		return err
	}

	// The output goes to an unlinked file. A program that wrote to a pipe would die together with
	// this process.
	output, err := os.CreateTemp(r.path(journalDir), "output")
	if err != nil {
		return err
	}
	defer output.Close()
	outputReader, err := os.Open(output.Name())
	if err = errors.Join(err, os.Remove(output.Name())); err != nil {
		return err
	}
	defer outputReader.Close()

	ended, err := r.startDetached(context.WithoutCancel(ctx), argv, output)
	if err != nil {
		return err
	}

	for stopped := ctx.Done(); ; {
		_, _ = io.Copy(r.call.Stdout, outputReader) // the transaction matters more than its output
		select {
		case err := <-ended:
			_, _ = io.Copy(r.call.Stdout, outputReader)
			return programError(argv[0], err)
		case <-stopped:
			stopped = nil
			r.printLine("%s is in the middle of a transaction, and is left to finish it.", argv[0])
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// startDetached starts a program so that it does not count as one of the job's processes, and
// returns a channel for its result.
//
// When a job is stopped, all its processes are eventually killed: its descendants, the members of
// its control group, and the processes with its mark in their environment. A transaction, and the
// services that it restarts, must be none of these.
func (r *run) startDetached(ctx context.Context, argv []string, output *os.File) (ended <-chan error, err error) {
	// Each prefix is a way to start the program, and nil starts it directly. With systemd, first
	// try a scope, which gives the program a control group of its own.
	prefixes := [][]string{nil}
	if _, err := os.Stat(r.path("/run/systemd/system")); err == nil {
		if scope := r.command(ctx, "systemd-run", "--scope", "--quiet", "--collect", "--description=warren: "+argv[0], "--"); scope != nil {
			// If systemd-run fails, try again without it, rather than leave the machine unpatched.
			prefixes = [][]string{commandLine(scope), nil}
		}
	}

	for _, prefix := range prefixes {
		var cmd *exec.Cmd
		if cmd, err = r.prepareCommand(ctx, argv); err != nil {
			return nil, err
		}

		cmd.Args = slices.Concat(prefix, []string{"/bin/sh", "-c", watcherScript, "sh"}, commandLine(cmd))
		cmd.Path = cmd.Args[0]
		cmd.Stdout = output
		cmd.Stderr = output
		cmd.Env = slices.DeleteFunc(cmd.Env, func(v string) bool { return strings.HasPrefix(v, job.MarkVariable+"=") })
		if ended, err = startOrphan(cmd); err == nil {
			return ended, nil
		}
	}
	return nil, fmt.Errorf("start %s: %w", argv[0], err)
}

func commandLine(cmd *exec.Cmd) []string { return append([]string{cmd.Path}, cmd.Args[1:]...) }

// startOrphan starts cmd, which runs watcherScript, and kills the outer shell once the subshell has
// started. The returned channel receives the program's result. After an error, the program has not
// run.
func startOrphan(cmd *exec.Cmd) (<-chan error, error) {
	statusReader, statusWriter, err := os.Pipe()
	if err != nil {
		return nil, err
	}

	cmd.ExtraFiles = []*os.File{statusWriter}
	err = cmd.Start()
	statusWriter.Close()
	lines := bufio.NewReader(statusReader)
	if err == nil {
		_, err = lines.ReadString('\n')
		// The outer shell has started the subshell, or has already ended.
		_, _ = cmd.Process.Kill(), cmd.Wait()
	}
	if err != nil {
		statusReader.Close()
		return nil, err
	}

	ended := make(chan error, 1)
	go func() { // runTransaction waits for its result
		defer statusReader.Close()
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
