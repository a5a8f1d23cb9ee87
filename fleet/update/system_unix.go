//go:build unix

package update

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func place() (root string, services scm) { return "/", nil }

func privileged() bool { return os.Geteuid() == 0 }

// asService runs the watcher until it is told to stop, and gives the exit code.
func asService(watch func(ctx context.Context, say func(string)) (again bool)) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if watch(ctx, func(line string) { fmt.Fprintln(os.Stderr, line) }) {
		return 1
	}
	return 0
}
