package update

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"warren/fleet/probation"
)

// RunHelper runs the watcher if args are the watcher's command line, and returns its exit code. For
// any other command line it does nothing, and isWatcher is false.
func RunHelper(args []string, connect Connect) (code int, isWatcher bool) {
	if len(args) != 2 || args[1] != watcherArg {
		return 0, false
	}
	// The watcher is a copy of the program with this suffix. The installed program must not act as
	// one.
	if !strings.HasSuffix(args[0], ".watcher") {
		fmt.Fprintf(os.Stderr, "warren: %s is only for an update to run\n", watcherArg)
		return 2, true
	}

	h := thisHost(connect)
	return runAsService(func(ctx context.Context, log func(string)) (runAgain bool) {
		t, err := h.finishTrial(ctx)
		log(strings.TrimSuffix(fmt.Sprintf("update from %s to %s: %s: %s", t.From, t.To, t.Phase, t.Why), ": "))
		if err != nil {
			log(err.Error())
		}
		return h.hasWatcher() && ctx.Err() == nil
	}), true
}

// finishTrial takes the saved trial from its current phase to its end. After an error it must be
// called again.
func (h host) finishTrial(ctx context.Context) (trial, error) {
	t, err := h.loadTrial()
	if err != nil {
		return t, errors.Join(err, h.cleanUpTrial(ctx, t))
	}

	if t.Phase == staged || t.Phase == onProbation {
		if err := h.tryOrRollBack(ctx, &t); err != nil {
			return t, err
		}
	}

	if t.Phase == passed {
		err := h.recordPackage(ctx, t)
		t.Phase = updated
		if err != nil {
			t.Phase, t.Why = unrecorded, err.Error()
		}
		// If the watcher was told to stop, the saved phase stays at passed, so that its next run
		// records the package.
		if err != nil && ctx.Err() != nil {
			return t, ctx.Err()
		}
	}

	_ = os.Remove(t.Package) // first, to make room for saving the trial
	return t, errors.Join(h.saveTrial(t), h.cleanUpTrial(context.WithoutCancel(ctx), t))
}

// tryOrRollBack puts a staged version on probation, and rolls it back if it fails. Unless it
// returns an error, the trial's phase is then passed or rolledBack.
func (h host) tryOrRollBack(ctx context.Context, t *trial) error {
	// A trial that is already on probation was interrupted. Its version gets no second chance,
	// since it may have taken the machine down.
	failure := errors.New("was still on probation when the machine restarted or the update was interrupted")
	if t.Phase == staged {
		readLog := h.platform().followLog(*t)
		if failure = h.tryNewVersion(ctx, t); failure == nil {
			return nil
		}
		t.Log = readLog(ctx)
	}

	// Restore the old files even if the machine is shutting down, so that it boots the old version.
	for _, file := range t.Files {
		if fileExists(previousPath(file)) {
			if err := h.platform().replaceFile(previousPath(file), file); err != nil {
				return fmt.Errorf("roll back: %w", err)
			}
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}

	oldNode, err := h.restartNode(ctx, nil)
	if err != nil {
		return fmt.Errorf("roll back: %w", err)
	}
	t.Phase, t.Why = rolledBack, failure.Error()
	// Check the old version too. If it is also unhealthy, the new version may not be at fault.
	if err := h.awaitHealthy(ctx, *t, oldNode, 0); err != nil && ctx.Err() == nil {
		t.Since = err.Error()
	}
	return nil
}

// tryNewVersion swaps the new files in, and runs the probation. The text of its error continues a
// sentence about the new version, as in "crashed 3 times".
func (h host) tryNewVersion(ctx context.Context, t *trial) error {
	enterPhase := func(p phase) error {
		t.Phase = p
		if h.saveTrial(*t) != nil {
			return errors.New("could not be put on record: the disk is full or read-only")
		}
		return nil
	}

	if err := enterPhase(onProbation); err != nil {
		return err
	}

	newNode, err := h.restartNode(ctx, func() (err error) {
		for _, file := range t.Files {
			err = cmp.Or(err, h.platform().replaceFile(nextPath(file), file))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("could not be started (%w)", err)
	}

	if err := h.awaitHealthy(ctx, *t, newNode, probation.Steady); err != nil {
		return err
	}
	return enterPhase(passed)
}

// restartNode stops the node, calls whileStopped unless it is nil, and starts the node. So any node
// that answers afterwards is the new one.
func (h host) restartNode(ctx context.Context, whileStopped func() error) (monitor, error) {
	if err := h.platform().stopNode(ctx); err != nil {
		return nil, err
	}
	if whileStopped != nil {
		if err := whileStopped(); err != nil {
			return nil, err
		}
	}
	return h.platform().startNode(ctx)
}

// awaitHealthy waits until the node is as healthy as before the update, and the same process still
// answers after a further wait of steady.
func (h host) awaitHealthy(ctx context.Context, t trial, nodeStatus monitor, steady time.Duration) error {
	node := h.connect(t.State)
	pid := 0
	return probation.Await(ctx, probation.Limit, steady, func(ctx context.Context) (r probation.Reading, _ error) {
		s, err := nodeStatus(ctx)
		switch {
		case s.failed:
			return r, errors.New("exited with an error")
		case s.restarts >= probation.MaxRestarts:
			return r, fmt.Errorf("crashed %d times", s.restarts)
		case err == nil && s.pid != pid:
			pid = s.pid
			r.Restarted = true
		}

		// r.Problem is empty only if the node runs, answers, and is as healthy as before. r.Silent
		// means that it did not answer.
		current, err := queryHealth(ctx, node)
		r.Problem = "did not start and answer"
		r.Silent = err != nil
		if err == nil && pid != 0 {
			r.Problem = current.regressionFrom(t.Before)
		}
		return r, nil
	})
}

// queryHealth asks the node for its health. The timeout is long, since the node first asks all its
// peers.
func queryHealth(ctx context.Context, node Node) (Health, error) {
	ctx, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	return node.Health(ctx)
}

// regressionFrom describes how h is worse than before, or returns "" if it is not. Reaching any
// peer is enough, so that an outage of the controllers does not fail the update.
func (h Health) regressionFrom(before Health) string {
	switch {
	case before.Peer && !h.Peer:
		return "reached no other member"
	case !before.Peer && before.Controller && !h.Controller:
		return "reached no controller"
	case before.Leader && !h.Leader:
		return "found no leader among the controllers"
	}
	return ""
}

// recordPackage has the package manager install the version that already runs, so that its database
// is right. rpm 6 would demand a signature. Its check is turned off, since the package has matched
// the hash that an admin signed.
func (h host) recordPackage(ctx context.Context, t trial) error {
	argv := map[string][]string{
		formatDeb: h.allowPackageScripts("dpkg", "--force-confold", "--install", t.Package),
		formatRPM: {"rpm", "--upgrade", "--oldpackage", "--replacepkgs", "--nosignature", t.Package},
	}[t.Format]
	// No package manager has installed the program, so there is nothing to record.
	if argv == nil {
		return nil
	}

	for attempt := 1; ; attempt++ {
		if err := h.awaitPackageManager(ctx, t.Format); err != nil {
			return err
		}
		transactionCtx, stop := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Minute)
		_, err := h.run(transactionCtx, argv[0], argv[1:]...)
		stop()
		// Try again only if another program may have taken the lock first.
		if err == nil || attempt == 3 || !h.isPackageManagerBusy(t.Format) {
			return err
		}
	}
}
