//go:build unix

package update

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// rootAndServices returns the values of host.root and host.services for this system.
func rootAndServices() (root string, services scm) { return "/", nil }

func isPrivileged() bool { return os.Geteuid() == 0 }

// runAsService calls watch once, with a context that ends when the service is told to stop. It
// returns the exit code. That is 1 if watch asks to run again, so that systemd restarts the
// watcher.
func runAsService(watch func(ctx context.Context, log func(string)) (runAgain bool)) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if watch(ctx, func(line string) { fmt.Fprintln(os.Stderr, line) }) {
		return 1
	}
	return 0
}
