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

// Place is where Install puts the service, and StartCommand how a person starts it.
const (
	Place        = daemonFile
	StartCommand = "sudo warren install --now"
)

func thisLaunchd() launchd {
	launchctl := func(ctx context.Context, args ...string) (string, error) {
		printed, err := exec.CommandContext(ctx, "/bin/launchctl", args...).CombinedOutput()
		return string(printed), err
	}
	return launchd{root: "/", launchctl: launchctl, poll: 250 * time.Millisecond}
}

// Ready tells whether this process may install a service here.
func Ready(verb string) error {
	if os.Geteuid() != 0 {
		return fault.New(fault.Denied, "only root may %s a service", verb).Try("sudo warren %s", verb)
	}
	return nil
}

// Definition is what Install would write. The daemon runs a copy of the program.
func Definition(_ string, dir platform.Dir) string { return propertyList(dir) }

// Install copies the program and registers the daemon; with now it starts it as well.
// changed tells whether the program or the definition was another before.
func Install(ctx context.Context, program string, dir platform.Dir, now bool) (changed bool, err error) {
	if err := Ready("install"); err != nil {
		return false, err
	}
	if _, err := os.Stat(dir.Path("member")); err != nil {
		now = false // without a mesh the node would end at once
	}
	signal.Ignore(syscall.SIGHUP) // a session that ends with the old node must not keep the new one from starting
	return thisLaunchd().install(ctx, program, dir, now)
}

// Uninstall stops the daemon, and removes it and its copy of the program.
func Uninstall(ctx context.Context) error {
	signal.Ignore(syscall.SIGHUP) // this may run in a session that ends with the node
	return thisLaunchd().uninstall(ctx)
}

// Installed reports whether there is a daemon that warren has written.
func Installed() (bool, error) {
	text, err := thisLaunchd().definition()
	return text != "", err
}

// Active reports whether the daemon runs.
func Active(ctx context.Context) bool { return thisLaunchd().active(ctx) }

// Run is the daemon: it runs node until that ends, or launchd stops it.
func Run(ctx context.Context, dir platform.Dir, node Node) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	return runDaemon(ctx, dir, node)
}

// LogCommand shows the log of the daemon.
func LogCommand(dir platform.Dir) string { return "sudo tail " + shellword.Quote(LogFile(dir)) }

// Carried reports false: there is no package for macOS.
func Carried(string, platform.Dir) bool { return false }
