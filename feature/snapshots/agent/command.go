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

// commandTime bounds the commands before and after a backup, and how long a dump may be silent.
const commandTime = time.Hour

// keptOutput is how many bytes of a failed command's output explain it.
const keptOutput = 300

// tail keeps the end of what a command says.
type tail struct{ text []byte }

func (t *tail) Write(p []byte) (int, error) {
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-keptOutput):]
	return len(p), nil
}

// explain gives nil for a command that has ended well, even if it has left a service running.
func (t *tail) explain(what string, err error) error {
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	if said := strings.Join(strings.Fields(string(t.text)), " "); said != "" {
		return fmt.Errorf("%s failed (%s): %s", what, err.Error(), said)
	}
	return fmt.Errorf("%s failed (%s)", what, err.Error())
}

func runCommand(ctx context.Context, what, line string) error {
	if line == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	cmd, said := shell(ctx, line), &tail{}
	// A pipe would kill a service that the command starts, as soon as that writes to it.
	output, err := os.CreateTemp("", "warren-command-")
	if err != nil {
		return said.explain(what, runGuarded(cmd))
	}
	defer func() { _, _ = output.Close(), os.Remove(output.Name()) }() // Windows keeps it for a service
	cmd.Stdout, cmd.Stderr = output, output
	err = runGuarded(cmd)
	if info, statErr := output.Stat(); statErr == nil {
		_, _ = io.Copy(said, io.NewSectionReader(output, max(0, info.Size()-keptOutput), keptOutput)) // it only explains
	}
	return said.explain(what, err)
}

// dumpError is the failure of a dump's own command.
type dumpError struct{ error }

// dump streams a command's output into the repository. restic is stopped before it sees the end
// of a dump that has failed, so no snapshot is made of half a database.
func (s *saving) dump(ctx context.Context, r restic.Repository, d *snapshotv1.Dump) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	from, to, err := os.Pipe()
	if err != nil {
		return err
	}
	var dumping sync.WaitGroup
	what := "dump " + d.GetName()
	sum := sha256.New()
	size := int64(0)
	silence := time.AfterFunc(commandTime, func() { cancel(dumpError{fmt.Errorf("%s has written nothing for an hour", what)}) })
	defer silence.Stop()
	dumping.Go(func() {
		cmd, said := shell(ctx, d.GetCommand()), &tail{}
		cmd.Stderr = said
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err == nil {
			size, err = io.Copy(io.MultiWriter(sum, to, resetting{silence}), out)
			err = errors.Join(err, cmd.Wait())
		}
		if err = said.explain(what, err); err == nil && size == 0 {
			err = fmt.Errorf("%s is empty", what)
		}
		if err != nil {
			cancel(dumpError{err})
		}
		_ = to.Close()
	})
	result, err := r.BackupStream(ctx, s.label, d.GetName(), from, s.report)
	cancel(nil)
	_ = from.Close()
	dumping.Wait()
	if err != nil {
		return err
	}
	if result.Snapshot == "" || result.Bytes != size {
		return dumpError{fmt.Errorf("%s was not saved whole", what)}
	}
	s.add(result, []*snapshotv1.Sample{{Path: "/" + d.GetName(), Length: size, Sha256: sum.Sum(nil)}})
	return nil
}

// resetting puts a timer off whenever it is written to.
type resetting struct{ *time.Timer }

func (r resetting) Write(p []byte) (int, error) {
	r.Reset(commandTime)
	return len(p), nil
}
