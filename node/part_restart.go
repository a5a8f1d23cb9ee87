package node

import (
	"context"
	"log/slog"
	"time"

	"warren/internal/retry"
	"warren/node/host"
	"warren/node/problem"
)

const (
	// An optional part that failed restarts after minRestartDelay. The delay then doubles each
	// time, up to maxRestartDelay.
	minRestartDelay = time.Second
	maxRestartDelay = 5 * time.Minute
	// stableAfter is how long a part must run before its earlier failures are forgotten.
	stableAfter = time.Minute
)

// keepRunning runs an optional part of the node until ctx ends or the part returns nil. If the part
// fails, keepRunning reports a problem and restarts it.
func keepRunning(ctx context.Context, p host.Part, problems *problem.List, log *slog.Logger) {
	for wait := minRestartDelay; ; wait = min(2*wait, maxRestartDelay) {
		began := time.Now()
		stableTimer := time.AfterFunc(stableAfter, func() { problems.Resolve(problem.PartFailed, p.Name) })
		err := p.Run(ctx)
		stableTimer.Stop()
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			problems.Resolve(problem.PartFailed, p.Name)
			return
		}

		if time.Since(began) >= stableAfter {
			wait = minRestartDelay
		}
		log.Warn("an optional part failed and starts again", "part", p.Name, "err", err, "wait", wait)
		problems.Report(problem.Problem{
			Code: problem.PartFailed, Severity: problem.Warning, Target: p.Name,
			Summary: p.Name + " does not work: " + err.Error() + "; the node keeps trying", Hint: "warren doctor", Args: []string{p.Name, err.Error()},
		})

		if !retry.Pause(ctx, retry.Jitter(wait)) {
			return
		}
	}
}
