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

// RunHelper is main for the watcher. For any other command line ours is false, and it
// has done nothing.
func RunHelper(args []string, connect Connect) (code int, ours bool) {
	if len(args) != 2 || args[1] != watcherWord {
		return 0, false
	}
	if !strings.HasSuffix(args[0], ".watcher") {
		fmt.Fprintf(os.Stderr, "warren: %s is only for an update to run\n", watcherWord)
		return 2, true
	}
	h := thisHost(connect)
	return asService(func(ctx context.Context, say func(string)) (again bool) {
		t, err := h.watch(ctx)
		say(strings.TrimSuffix(fmt.Sprintf("update from %s to %s: %s: %s", t.From, t.To, t.Phase, t.Why), ": "))
		if err != nil {
			say(err.Error())
		}
		return h.armed() && ctx.Err() == nil
	}), true
}

// watch sees the trial through from wherever it is. After an error it has to run again.
func (h host) watch(ctx context.Context) (trial, error) {
	t, err := h.load()
	if err != nil {
		return t, errors.Join(err, h.disarm(ctx, t))
	}
	if t.Phase == staged || t.Phase == onProbation {
		if err := h.decide(ctx, &t); err != nil {
			return t, err
		}
	}
	if t.Phase == passed {
		err := h.record(ctx, t)
		t.Phase = updated
		if err != nil {
			t.Phase, t.Why = unrecorded, err.Error()
		}
		if err != nil && ctx.Err() != nil {
			return t, ctx.Err()
		}
	}
	_ = os.Remove(t.Package) // first, to make room
	return t, errors.Join(h.save(t), h.disarm(context.WithoutCancel(ctx), t))
}

// decide leaves the trial passed or rolled back.
func (h host) decide(ctx context.Context, t *trial) error {
	// A version that has taken the machine down gets no second chance.
	failure := errors.New("was still on probation when the machine restarted or the update was interrupted")
	if t.Phase == staged {
		log := h.manager().followLog(*t)
		if failure = h.try(ctx, t); failure == nil {
			return nil
		}
		t.Log = log(ctx)
	}
	// Also when the machine is going down, so that it boots the old version.
	for _, file := range t.Files {
		if exists(previous(file)) {
			if err := h.manager().replace(previous(file), file); err != nil {
				return fmt.Errorf("roll back: %w", err)
			}
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	old, err := h.restart(ctx, nil)
	if err != nil {
		return fmt.Errorf("roll back: %w", err)
	}
	t.Phase, t.Why = rolledBack, failure.Error()
	if err := h.prove(ctx, *t, old, 0); err != nil && ctx.Err() == nil {
		t.Since = err.Error()
	}
	return nil
}

// try gives what the new version has done wrong, as the rest of a sentence about it.
func (h host) try(ctx context.Context, t *trial) error {
	enter := func(p phase) error {
		t.Phase = p
		if h.save(*t) != nil {
			return errors.New("could not be put on record: the disk is full or read-only")
		}
		return nil
	}
	if err := enter(onProbation); err != nil {
		return err
	}
	started, err := h.restart(ctx, func() (err error) {
		for _, file := range t.Files {
			err = cmp.Or(err, h.manager().replace(next(file), file))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("could not be started (%w)", err)
	}
	if err := h.prove(ctx, *t, started, probation.Steady); err != nil {
		return err
	}
	return enter(passed)
}

// restart calls between, if there is one, while no node runs: whichever answers
// afterwards is the new one.
func (h host) restart(ctx context.Context, between func() error) (monitor, error) {
	if err := h.manager().stopNode(ctx); err != nil {
		return nil, err
	}
	if between != nil {
		if err := between(); err != nil {
			return nil, err
		}
	}
	return h.manager().startNode(ctx)
}

// prove waits until the node has become as healthy as before, and the same process
// still answers steady later.
func (h host) prove(ctx context.Context, t trial, state monitor, steady time.Duration) error {
	node := h.connect(t.State)
	pid := 0
	return probation.Await(ctx, probation.Limit, steady, func(ctx context.Context) (r probation.Reading, _ error) {
		s, err := state(ctx)
		switch {
		case s.failed:
			return r, errors.New("exited with an error")
		case s.restarts >= probation.MaxRestarts:
			return r, fmt.Errorf("crashed %d times", s.restarts)
		case err == nil && s.pid != pid:
			pid = s.pid
			r.Restarted = true
		}
		now, err := health(ctx, node)
		r.Lack = "did not start and answer"
		r.Silent = err != nil
		if err == nil && pid != 0 {
			r.Lack = now.lacks(t.Before)
		}
		return r, nil
	})
}

// health is patient, since a node first asks all its peers.
func health(ctx context.Context, node Node) (Health, error) {
	ctx, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	return node.Health(ctx)
}

// lacks asks no more of a node than it had before. Any peer will do, so that
// controllers may be away.
func (h Health) lacks(before Health) string {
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

// record has the package manager install the version that already runs. The package has matched
// the hash that an admin signed, which takes the place of the signature that rpm 6 demands.
func (h host) record(ctx context.Context, t trial) error {
	argv := map[string][]string{
		deb: h.allowPackageScripts("dpkg", "--force-confold", "--install", t.Package),
		rpm: {"rpm", "--upgrade", "--oldpackage", "--replacepkgs", "--nosignature", t.Package},
	}[t.Format]
	if argv == nil {
		return nil
	}
	for attempt := 1; ; attempt++ {
		if err := h.awaitPackageManager(ctx, t.Format); err != nil {
			return err
		}
		transaction, stop := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Minute)
		_, err := h.run(transaction, argv[0], argv[1:]...)
		stop()
		if err == nil || attempt == 3 || !h.busy(t.Format) { // another program may have been quicker
			return err
		}
	}
}
