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

// commandTimeout bounds the commands before and after a backup, and how long a dump may write nothing.
const commandTimeout = time.Hour

// keptOutputBytes is how much of the end of a failed command's output goes into its error.
const keptOutputBytes = 300

// outputTail is a writer that keeps the last keptOutputBytes of a command's output.
type outputTail struct{ text []byte }

func (t *outputTail) Write(p []byte) (int, error) {
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-keptOutputBytes):]
	return len(p), nil
}

// explain turns a command's error into one that quotes the end of its output. It returns nil for a
// command that has succeeded, even if a service that it has started still holds its output open.
func (t *outputTail) explain(description string, err error) error {
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	if output := strings.Join(strings.Fields(string(t.text)), " "); output != "" {
		return fmt.Errorf("%s failed (%s): %s", description, err.Error(), output)
	}
	return fmt.Errorf("%s failed (%s)", description, err.Error())
}

// runCommand runs a command line, unless that is empty. description names the command in an error.
func runCommand(ctx context.Context, description, line string) error {
	if line == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	cmd := shellCommand(ctx, line)
	tail := &outputTail{}
	// The output goes to a file. A pipe would kill a service that the command starts, as soon as the
	// service writes to it.
	output, err := os.CreateTemp("", "warren-command-")
	if err != nil {
		return tail.explain(description, runGuarded(cmd)) // the command runs without its output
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
		_, _ = io.Copy(tail, io.NewSectionReader(output, start, keptOutputBytes)) // the output only explains
	}
	return tail.explain(description, err)
}

// dumpError is the failure of one dump, as opposed to a failure of restic or the store. The backup
// goes on without that dump.
type dumpError struct{ error }

// saveDump streams a command's output into a snapshot of its own. If the command fails, restic is
// stopped before it sees the end of the stream, so no snapshot is made of half a database.
func (s *saver) saveDump(ctx context.Context, repo restic.Repository, dump *snapshotv1.Dump) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	pipeReader, pipeWriter, err := os.Pipe()
	if err != nil {
		return err
	}
	description := "dump " + dump.GetName()
	idle := time.AfterFunc(commandTimeout, func() {
		cancel(dumpError{fmt.Errorf("%s has written nothing for an hour", description)})
	})
	defer idle.Stop()
	sum := sha256.New()
	var size int64
	var dumping sync.WaitGroup
	dumping.Go(func() {
		// A new goroutine does not inherit the host's view of the files.
		err := s.machine.WithHostFiles(func() (err error) {
			size, err = runDump(ctx, description, dump.GetCommand(), io.MultiWriter(sum, pipeWriter, timerResetter{idle}))
			return err
		})
		if err != nil {
			cancel(dumpError{err})
		}
		_ = pipeWriter.Close()
	})
	result, err := repo.BackupStream(ctx, s.label, dump.GetName(), pipeReader, s.reportProgress)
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
	err = stderr.explain(description, err)
	if err == nil && size == 0 {
		err = fmt.Errorf("%s is empty", description)
	}
	return size, err
}

// timerResetter is a writer that restarts its timer at commandTimeout with each write.
type timerResetter struct{ *time.Timer }

func (r timerResetter) Write(p []byte) (int, error) {
	r.Reset(commandTimeout)
	return len(p), nil
}
