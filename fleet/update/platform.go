package update

import (
	"context"
	"os"
)

// logLines is how many lines of a failed version's log go into the job's result.
const logLines = 15

// platform is the part of an update that differs between Linux and Windows: the service manager,
// and the way to replace files that are in use.
type platform interface {
	// workDir returns the folder that holds the download and the trial's file. It is outside the
	// state folder, to which only the node writes.
	workDir() string
	// openLock creates the work folder, and opens the file whose lock keeps other jobs out.
	openLock() (*os.File, error)

	nodeStatus(ctx context.Context) (serviceStatus, error)
	// locateNode returns an installation with only the image, the program and the state folder of
	// the node's process.
	locateNode(pid int) (installation, error)
	// stopNode stops the node, and returns when it has ended.
	stopNode(ctx context.Context) error
	// startNode starts the node, and does not wait for it to answer. From then on, use the returned
	// monitor instead of nodeStatus.
	startNode(ctx context.Context) (monitor, error)
	// followLog returns a function that reads the last lines that the node has logged since this
	// call.
	followLog(t trial) func(context.Context) string

	// duplicateFile makes the content of file available under name too. replaceFile renames a file
	// over another one, which may be a running program, and needs no disk space. The effects of
	// both survive a power failure.
	duplicateFile(file, name string) error
	replaceFile(from, to string) error

	// installWatcher makes the watcher a service that starts at boot, even after a power failure.
	installWatcher(ctx context.Context, t trial) error
	// hasWatcher reports whether the watcher is installed, which means that a trial is under way.
	hasWatcher() bool
	startWatcher(ctx context.Context) error
	stopWatcher(ctx context.Context) error
	// removeWatcher removes the watcher, if there is one. The watcher itself may call it.
	removeWatcher(ctx context.Context, t trial) error
	// removeLeftovers removes the files that were still in use during removeWatcher.
	removeLeftovers(ctx context.Context, t trial)
	// watcherLogName returns the name of the log or command in which people can read what the
	// watcher has done.
	watcherLogName() string
}

// monitor returns the status of a node that startNode has started, including its number of
// restarts. It must be called about once a second.
type monitor func(context.Context) (serviceStatus, error)

// serviceStatus is the state of the node according to the service manager.
type serviceStatus struct {
	pid, restarts int
	// failed is true if the node has ended, and will not be started again.
	failed bool
}

func (h host) platform() platform {
	if h.services != nil {
		return windowsPlatform{h}
	}
	return systemd{h}
}
