package engine

import (
	"context"
	"fmt"
	"log/slog"

	"tailscale.com/types/logger"
)

// libraryLog adapts log for the Tailscale library. All messages go to debug level, because the
// library is verbose, and the engine itself logs everything that a user needs to know.
func libraryLog(log *slog.Logger) logger.Logf {
	log = log.With("from", "tailscale")
	return func(format string, args ...any) {
		ctx := context.Background()
		if !log.Enabled(ctx, slog.LevelDebug) {
			return
		}
		log.DebugContext(ctx, "library spoke", "text", fmt.Sprintf(format, args...))
	}
}
