package agent

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/restic"
)

// commandTimeout limits the commands before and after a backup. It also limits how long a dump may
// run without writing anything.
const commandTimeout = time.Hour

// keptOutputBytes is how many of the last bytes of a failed command's output are quoted in its
// error.
const keptOutputBytes = 300

// outputTail is a writer that keeps the last keptOutputBytes of a command's output.
type outputTail struct{ text []byte }

func (t *outputTail) Write(p []byte) (int, error) {
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-keptOutputBytes):]
	return len(p), nil
}

// wrapError returns an error that names the failed command and quotes the end of its output. It
// returns nil if the command has succeeded, even if a service that the command started still holds
// the output open.
func (t *outputTail) wrapError(description string, err error) error {
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	if output := strings.Join(strings.Fields(string(t.text)), " "); output != "" {
		return fmt.Errorf("%s failed (%s): %s", description, err.Error(), output)
	}
	return fmt.Errorf("%s failed (%s)", description, err.Error())
}

// runCommand runs a shell command line. It does nothing if the line is empty. description names the
// command in an error.
func runCommand(ctx context.Context, description, line string) error {
	if line == "" {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	cmd := shellCommand(ctx, line)
	tail := &outputTail{}

	// The output goes to a file. A pipe would be closed when the command ends, and a service that
	// the command has started would be killed by its next write.
	output, err := os.CreateTemp("", "warren-command-")
	if err != nil {
		return tail.wrapError(description, runGuarded(cmd)) // run the command anyway, and discard its output
	}
	defer func() {
		_ = output.Close()
		_ = os.Remove(output.Name()) // Windows refuses while a service has the file open
	}()

	cmd.Stdout = output
	cmd.Stderr = output
	err = runGuarded(cmd)
	if info, statErr := output.Stat(); statErr == nil {
		start := max(0, info.Size()-keptOutputBytes)
		// An error is ignored, since the output only adds detail to the command's error.
		_, _ = io.Copy(tail, io.NewSectionReader(output, start, keptOutputBytes))
	}
	return tail.wrapError(description, err)
}

// dumpError is the failure of one dump, as opposed to a failure of restic or the store. The backup
// continues without that dump.
type dumpError struct{ error }

// saveDump streams a dump command's output into a snapshot of its own. If the command fails, restic
// is stopped before it sees the end of the stream, so no snapshot is made of half a database.
func (s *saver) saveDump(ctx context.Context, repo restic.Repository, dump *snapshotv1.Dump) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	pipeReader, pipeWriter, err := os.Pipe()
	if err != nil {
		return err
	}

	description := "dump " + dump.GetName()
	idleTimer := time.AfterFunc(commandTimeout, func() {
		cancel(dumpError{fmt.Errorf("%s has written nothing for an hour", description)})
	})
	defer idleTimer.Stop()

	// The command writes into the pipe in the background, while restic reads from it. The output is
	// also hashed, so that the store can verify the snapshot.
	sum := sha256.New()
	var size int64
	var dumping sync.WaitGroup
	dumping.Go(func() {
		// WithHostFiles does not extend to new goroutines, so it is needed again.
		err := s.machine.WithHostFiles(func() (err error) {
			size, err = runDump(ctx, description, dump.GetCommand(), io.MultiWriter(sum, pipeWriter, timerResetter{idleTimer}))
			return err
		})
		if err != nil {
			cancel(dumpError{err})
		}
		_ = pipeWriter.Close()
	})

	result, err := repo.BackupStream(ctx, s.label, dump.GetName(), pipeReader, s.reportProgress)
	// If restic has ended early, stop the command too.
	cancel(nil)
	_ = pipeReader.Close()
	dumping.Wait()
	if err != nil {
		return err
	}

	if result.Snapshot == "" || result.Bytes != size {
		return dumpError{fmt.Errorf("%s was not saved whole", description)}
	}
	s.addSnapshot(result, []*snapshotv1.Sample{{Path: "/" + dump.GetName(), Length: size, Sha256: sum.Sum(nil)}})
	return nil
}

// runDump runs a dump's command line, copies its standard output to w, and returns the number of
// bytes. An empty output is an error. description names the dump in an error.
func runDump(ctx context.Context, description, line string, w io.Writer) (size int64, _ error) {
	cmd := shellCommand(ctx, line)
	stderr := &outputTail{}
	cmd.Stderr = stderr

	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		size, err = io.Copy(w, stdout)
		err = errors.Join(err, cmd.Wait())
	}

	err = stderr.wrapError(description, err)
	if err == nil && size == 0 {
		err = fmt.Errorf("%s is empty", description)
	}
	return size, err
}

// timerResetter is a writer that resets its timer to commandTimeout on each write.
type timerResetter struct{ *time.Timer }

func (r timerResetter) Write(p []byte) (int, error) {
	r.Reset(commandTimeout)
	return len(p), nil
}
