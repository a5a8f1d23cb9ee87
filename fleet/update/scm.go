package update

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"warren/fleet/probation"
	"warren/internal/disk"
	"warren/internal/retry"
)

const (
	nodeService    = "warren"
	watcherService = "warren-update"
	lockName       = "lock"
)

// scm is the service control manager of Windows, and what else only Windows can do. An
// error about a service that does not exist is fs.ErrNotExist.
type scm interface {
	query(name string) (scmStatus, error)
	// start succeeds also for a service that runs.
	start(name string) error
	// stop returns when the process has ended, and kills one that takes too long.
	stop(ctx context.Context, name string) error
	// install makes a service of SYSTEM's that starts at boot and after a crash. uninstall
	// leaves it running. What they have done outlasts a power failure.
	install(name, program, argument string) error
	uninstall(name string) error
	// imageOf is the file that a process runs, under the name that it has now.
	imageOf(pid int) (string, error)
	// makePrivate creates a folder for administrators only, unless it is there.
	makePrivate(dir string) error
}

type scmStatus struct {
	// pid is 0 unless the service runs, or is starting or stopping.
	pid     int
	stopped bool
	// gaveUp tells that it has stopped with an error of its own, and so has not crashed.
	gaveUp  bool
	atBoot  bool
	command []string
}

// windowsManager replaces the program and leaves Windows Installer out of it.
type windowsManager struct{ host }

// folder is not in ProgramData, where any user could have made it first.
func (h windowsManager) folder() string { return h.path("warren/update") }

func (h windowsManager) openLock() (*os.File, error) {
	if err := h.services.makePrivate(h.folder()); err != nil {
		return nil, err
	}
	return os.OpenFile(filepath.Join(h.folder(), lockName), os.O_RDWR|os.O_CREATE, 0o600)
}

func (h windowsManager) service(context.Context) (service, error) {
	s, err := h.services.query(nodeService)
	return service{pid: s.pid, failed: s.gaveUp}, err
}

func (h windowsManager) origin(pid int) (in installation, err error) {
	s, err := h.services.query(nodeService)
	if err != nil {
		return in, err
	}
	if len(s.command) == 0 || !filepath.IsAbs(s.command[0]) {
		return in, errors.New("the service's command does not begin with a full path: warren install sets it")
	}
	in.program, in.state = s.command[0], stateIn(s.command)
	in.image, err = h.services.imageOf(pid)
	return in, err
}

func (h windowsManager) stopNode(ctx context.Context) error { return h.services.stop(ctx, nodeService) }

// startNode counts crashes itself, since Windows does not tell them, and starts the node
// after each: the recovery actions take longer, and an administrator may have removed them.
func (h windowsManager) startNode(ctx context.Context) (monitor, error) {
	// A recovery action that was due may have started the program that has been replaced since.
	if err := h.stopNode(ctx); err != nil {
		return nil, err
	}
	var last, restarts int
	return func(ctx context.Context) (service, error) {
		s, err := h.services.query(nodeService)
		switch {
		case err != nil || s.gaveUp || ctx.Err() != nil:
		case s.stopped:
			restarts++
			last = 0
			if restarts < probation.MaxRestarts {
				_ = h.services.start(nodeService) // else it is counted again
			}
		case s.pid != 0 && s.pid != last:
			if last != 0 {
				restarts++
			}
			last = s.pid
		}
		return service{pid: s.pid, restarts: restarts, failed: s.gaveUp}, err
	}, h.services.start(nodeService)
}

// followLog adds the beginning of a crash report, which has its cause.
func (h windowsManager) followLog(t trial) func(context.Context) string {
	const most = 16 << 10 // bytes of each file
	log, crashes := h.connect(t.State).Logs()
	logged := sizeOf(log)
	crashed := sizeOf(crashes)
	lines := func(name string, from int64, end bool) []string {
		size := sizeOf(name)
		if from > size { // it was begun again
			from = 0
		}
		if end {
			from = max(from, size-most)
		}
		f, err := os.Open(name)
		if err != nil {
			return nil
		}
		defer f.Close()
		text, _ := io.ReadAll(io.NewSectionReader(f, from, most))
		return slices.Collect(strings.Lines(string(text)))
	}
	return func(context.Context) string {
		last := lines(log, logged, true)
		first := lines(crashes, crashed, false)
		return strings.Join(slices.Concat(last[max(0, len(last)-logLines):], first[:min(len(first), logLines)]), "")
	}
}

// keep copies: a hard link to a program that runs could not be removed.
func (windowsManager) keep(file, name string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := writeLike(file, name, f); err != nil {
		return err
	}
	return disk.SyncPath(filepath.Dir(name))
}

// replace may be cut short by a power failure. The watcher then finds the program missing
// and rolls back as ever.
func (windowsManager) replace(from, to string) error { return disk.ReplaceProgram(from, to) }

func (h windowsManager) arm(_ context.Context, t trial) error {
	if err := h.services.install(watcherService, watcher(t.Program), watcherWord); err != nil {
		return fmt.Errorf("install the service %s: %w", watcherService, err)
	}
	return nil
}

// armed does not go by the service's existence, which lasts while anybody has it open.
// In doubt the trial is not over.
func (h windowsManager) armed() bool {
	s, err := h.services.query(watcherService)
	return s.atBoot || err != nil && !errors.Is(err, fs.ErrNotExist)
}

func (h windowsManager) startWatcher(context.Context) error { return h.services.start(watcherService) }

func (h windowsManager) stopWatcher(ctx context.Context) error {
	return h.services.stop(ctx, watcherService)
}

// disarm leaves the files that are running: the watcher's to sweep, and that of the
// job's own process to the next update.
func (h windowsManager) disarm(_ context.Context, t trial) error {
	if err := h.services.uninstall(watcherService); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the service %s: %w", watcherService, err)
	}
	if t.Program == "" {
		return nil
	}
	disk.RemoveAside(t.Program)
	_ = os.Remove(watcher(t.Program))
	return nil
}

func (windowsManager) sweep(ctx context.Context, t trial) {
	for range 10 {
		if remove(watcher(t.Program)) == nil || !retry.Pause(ctx, time.Second) {
			return
		}
	}
}

func (windowsManager) record() string { return "the event log Application" }
