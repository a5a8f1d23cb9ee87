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
	// An optional part that failed starts again after restartSoon, then after
	// twice as long each time, up to restartLate.
	restartSoon = time.Second
	restartLate = 5 * time.Minute
	// stableAfter is how long it has to run until its failures are over.
	stableAfter = time.Minute
)

// keepRunning runs an optional part until ctx ends or it has nothing to do, and
// starts it again where it fails.
func keepRunning(ctx context.Context, p host.Part, wrong *problem.List, log *slog.Logger) {
	for wait := restartSoon; ; wait = min(2*wait, restartLate) {
		began := time.Now()
		over := time.AfterFunc(stableAfter, func() { wrong.Resolve(problem.PartFailed, p.Name) })
		err := p.Run(ctx)
		over.Stop()
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			wrong.Resolve(problem.PartFailed, p.Name)
			return
		}
		if time.Since(began) >= stableAfter {
			wait = restartSoon
		}
		log.Warn("an optional part failed and starts again", "part", p.Name, "err", err, "wait", wait)
		wrong.Report(problem.Problem{
			Code: problem.PartFailed, Severity: problem.Warning, Target: p.Name,
			Summary: p.Name + " does not work: " + err.Error() + "; the node keeps trying", Hint: "warren doctor", Args: []string{p.Name, err.Error()},
		})
		if !retry.Pause(ctx, retry.Jitter(wait)) {
			return
		}
	}
}
