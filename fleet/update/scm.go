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

// scm is the service control manager of Windows, together with two other operations that only
// Windows has. For a service that does not exist, the error is fs.ErrNotExist.
type scm interface {
	query(name string) (scmStatus, error)
	// start starts a service. It succeeds if the service already runs.
	start(name string) error
	// stop stops a service, and returns when its process has ended. It kills a process that takes
	// too long.
	stop(ctx context.Context, name string) error
	// install creates a service that runs as SYSTEM, and starts at boot and after a crash.
	// uninstall deletes a service, but leaves its process running. The effects of both survive a
	// power failure.
	install(name, program, argument string) error
	uninstall(name string) error
	// processImage returns the current path of the executable that a process runs.
	processImage(pid int) (string, error)
	// makePrivateDir creates a folder for administrators only, unless the folder exists.
	makePrivateDir(dir string) error
}

// scmStatus is the state and the configuration of a Windows service.
type scmStatus struct {
	// pid is 0 unless the service runs, or is starting or stopping.
	pid     int
	stopped bool
	// gaveUp is true if the service has stopped with an error code of its own, as opposed to a
	// crash.
	gaveUp       bool
	startsAtBoot bool
	command      []string
}

// windowsPlatform is the platform for Windows. It replaces the program's file directly, without
// Windows Installer.
type windowsPlatform struct{ host }

// workDir returns a folder in Program Files. In ProgramData, any user could have created the folder
// first.
func (h windowsPlatform) workDir() string { return h.path("warren/update") }

func (h windowsPlatform) openLock() (*os.File, error) {
	if err := h.services.makePrivateDir(h.workDir()); err != nil {
		return nil, err
	}
	return os.OpenFile(filepath.Join(h.workDir(), lockName), os.O_RDWR|os.O_CREATE, 0o600)
}

func (h windowsPlatform) nodeStatus(context.Context) (serviceStatus, error) {
	s, err := h.services.query(nodeService)
	return serviceStatus{pid: s.pid, failed: s.gaveUp}, err
}

func (h windowsPlatform) locateNode(pid int) (inst installation, err error) {
	s, err := h.services.query(nodeService)
	if err != nil {
		return inst, err
	}
	if len(s.command) == 0 || !filepath.IsAbs(s.command[0]) {
		return inst, errors.New("the service's command does not begin with a full path: warren install sets it")
	}

	inst.program, inst.stateDir = s.command[0], stateDirIn(s.command)
	inst.image, err = h.services.processImage(pid)
	return inst, err
}

func (h windowsPlatform) stopNode(ctx context.Context) error {
	return h.services.stop(ctx, nodeService)
}

// startNode starts the node. The monitor counts crashes itself, since Windows does not report them.
// It also restarts the node after each crash, because the service's recovery actions take longer,
// and an administrator may have removed them.
func (h windowsPlatform) startNode(ctx context.Context) (monitor, error) {
	// Stop the node first: a pending recovery action may have started the program that has since
	// been replaced.
	if err := h.stopNode(ctx); err != nil {
		return nil, err
	}

	var lastPID, restarts int
	return func(ctx context.Context) (serviceStatus, error) {
		s, err := h.services.query(nodeService)
		// Count nothing if the query has failed, the node has given up, or ctx has ended. Otherwise
		// the node has crashed if its service is stopped, or has a different process than at the
		// last call.
		switch {
		case err != nil || s.gaveUp || ctx.Err() != nil:
		case s.stopped:
			restarts++
			lastPID = 0
			if restarts < probation.MaxRestarts {
				_ = h.services.start(nodeService) // a failure counts as another restart
			}
		case s.pid != 0 && s.pid != lastPID:
			if lastPID != 0 {
				restarts++
			}
			lastPID = s.pid
		}
		return serviceStatus{pid: s.pid, restarts: restarts, failed: s.gaveUp}, err
	}, h.services.start(nodeService)
}

// followLog returns a function that reads the end of the node's new log entries. The function
// appends the beginning of a new crash report, since that part names the cause.
func (h windowsPlatform) followLog(t trial) func(context.Context) string {
	const maxBytes = 16 << 10 // of each file
	logFile, crashFile := h.connect(t.State).Logs()
	logOffset := fileSize(logFile)
	crashOffset := fileSize(crashFile)

	readLines := func(name string, offset int64, fromEnd bool) []string {
		size := fileSize(name)
		if offset > size { // the file has been started afresh
			offset = 0
		}
		if fromEnd {
			offset = max(offset, size-maxBytes)
		}

		f, err := os.Open(name)
		if err != nil {
			return nil
		}
		defer f.Close()
		text, _ := io.ReadAll(io.NewSectionReader(f, offset, maxBytes))
		return slices.Collect(strings.Lines(string(text)))
	}

	return func(context.Context) string {
		logTail := readLines(logFile, logOffset, true)
		crashHead := readLines(crashFile, crashOffset, false)
		return strings.Join(slices.Concat(logTail[max(0, len(logTail)-logLines):], crashHead[:min(len(crashHead), logLines)]), "")
	}
}

// duplicateFile makes a copy, because a hard link to a running program could not be removed.
func (windowsPlatform) duplicateFile(file, name string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()

	if err := writeWithModeOf(file, name, f); err != nil {
		return err
	}
	return disk.SyncPath(filepath.Dir(name))
}

// replaceFile takes two renames, between which the power may fail. The program is then missing, and
// the watcher rolls back as usual.
func (windowsPlatform) replaceFile(from, to string) error { return disk.ReplaceProgram(from, to) }

func (h windowsPlatform) installWatcher(_ context.Context, t trial) error {
	if err := h.services.install(watcherService, watcherPath(t.Program), watcherArg); err != nil {
		return fmt.Errorf("install the service %s: %w", watcherService, err)
	}
	return nil
}

// hasWatcher checks that the service starts at boot. Its mere existence says nothing, since a
// deleted service lasts as long as any program has it open. If the query fails, the trial counts as
// still under way.
func (h windowsPlatform) hasWatcher() bool {
	s, err := h.services.query(watcherService)
	return s.startsAtBoot || err != nil && !errors.Is(err, fs.ErrNotExist)
}

func (h windowsPlatform) startWatcher(context.Context) error { return h.services.start(watcherService) }

func (h windowsPlatform) stopWatcher(ctx context.Context) error {
	return h.services.stop(ctx, watcherService)
}

// removeWatcher cannot delete executables that are running. removeLeftovers deletes the watcher's
// executable later, and the next update deletes the one that the job's own process runs.
func (h windowsPlatform) removeWatcher(_ context.Context, t trial) error {
	if err := h.services.uninstall(watcherService); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the service %s: %w", watcherService, err)
	}
	if t.Program == "" {
		return nil
	}

	disk.RemoveAside(t.Program)
	_ = os.Remove(watcherPath(t.Program))
	return nil
}

func (windowsPlatform) removeLeftovers(ctx context.Context, t trial) {
	for range 10 {
		if removeFiles(watcherPath(t.Program)) == nil || !retry.Pause(ctx, time.Second) {
			return
		}
	}
}

func (windowsPlatform) watcherLogName() string { return "the event log Application" }
