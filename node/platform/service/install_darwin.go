package service

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"warren/internal/shellword"
	"warren/node/fault"
	"warren/node/platform"
)

// Place is where Install puts the node's launchd daemon, and StartCommand is the command that
// starts it.
const (
	Place        = daemonFile
	StartCommand = "sudo warren install --now"
)

func systemLaunchd() launchd {
	launchctl := func(ctx context.Context, args ...string) (string, error) {
		printed, err := exec.CommandContext(ctx, "/bin/launchctl", args...).CombinedOutput()
		return string(printed), err
	}
	return launchd{root: "/", launchctl: launchctl, pollInterval: 250 * time.Millisecond}
}

// Ready returns an error unless this process may manage services. The error names action, such as
// "install".
func Ready(action string) error {
	if os.Geteuid() != 0 {
		return fault.New(fault.Denied, "only root may %s a service", action).Try("sudo warren %s", action)
	}
	return nil
}

// Definition returns the property list that Install would write. The daemon runs a copy of the
// binary.
func Definition(_ string, dir platform.Dir) string { return propertyList(dir) }

// Install copies the binary and registers the daemon, and with startNow also starts it. It reports
// whether the binary or the definition has changed.
func Install(ctx context.Context, program string, dir platform.Dir, startNow bool) (changed bool, err error) {
	if err := Ready("install"); err != nil {
		return false, err
	}
	if _, err := os.Stat(dir.Path("member")); err != nil {
		startNow = false // without a mesh the node would end at once
	}

	// This may run in a session that ends with the old node, and must survive to start the new one.
	signal.Ignore(syscall.SIGHUP)
	return systemLaunchd().installDaemon(ctx, program, dir, startNow)
}

// Uninstall stops the daemon, and removes it and its copy of the binary.
func Uninstall(ctx context.Context) error {
	signal.Ignore(syscall.SIGHUP) // this may run in a session that ends with the node
	return systemLaunchd().uninstallDaemon(ctx)
}

// Installed reports whether there is a daemon that warren has written.
func Installed() (bool, error) {
	text, err := systemLaunchd().readDefinition()
	return text != "", err
}

// Active reports whether the daemon runs.
func Active(ctx context.Context) bool { return systemLaunchd().isRunning(ctx) }

// Run is the daemon's main function. It runs node until node returns or launchd stops it.
func Run(ctx context.Context, dir platform.Dir, node Node) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	return runDaemon(ctx, dir, node)
}

// LogCommand returns the command that shows the daemon's log.
func LogCommand(dir platform.Dir) string { return "sudo tail " + shellword.Quote(LogFile(dir)) }

// Carried reports whether a package provides the service. There is no package for macOS.
func Carried(string, platform.Dir) bool { return false }
