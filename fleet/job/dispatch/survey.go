package dispatch

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/internal/retry"
	"warren/mesh/identity"
)

const (
	// surveyGap is the time between two machines' surveys. 10,000 take under nine minutes.
	surveyGap = 50 * time.Millisecond
	// maxSurveys is how many are under way at a time.
	maxSurveys = 16
	// A survey that fails is repeated after firstRetry, and after maxSurveyBackoff in the end.
	maxSurveyBackoff = 10 * time.Minute
)

// surveys remembers which machines were asked in this term for the jobs that they hold.
type surveys struct {
	mu     sync.Mutex
	latest map[identity.NodeID]*survey
}

type survey struct {
	onlineSince time.Time
	// retryAt is zero unless the last attempt has failed.
	retryAt time.Time
	backoff time.Duration
}

// claimDue returns a machine's survey if that is due, and else nil.
func (s *surveys) claimDue(m *machine) *survey {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch last := s.latest[m.ID]; {
	case !m.online:
		return nil
	case last == nil || !last.onlineSince.Equal(m.since):
		set(&s.latest, m.ID, &survey{onlineSince: m.since})
	case last.retryAt.IsZero() || time.Now().Before(last.retryAt):
		return nil
	default:
		last.retryAt = time.Time{}
	}
	return s.latest[m.ID]
}

func (s *surveys) scheduleRetry(failed *survey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	failed.backoff = min(max(2*failed.backoff, firstRetry), maxSurveyBackoff)
	failed.retryAt = time.Now().Add(failed.backoff)
}

// NoticeRestart has a machine surveyed again if its batch of the lane "results" says that it has restarted.
func (d *Dispatcher) NoticeRestart(batch *fleetv1.Batch) {
	isNotice := func(e *fleetv1.Entry) bool { return string(e.GetBody()) == job.RestartNotice }
	node, err := identity.ParseNodeID(batch.GetNode())
	if err != nil || !slices.ContainsFunc(batch.GetEntries(), isNotice) {
		return
	}

	d.surveys.mu.Lock()
	defer d.surveys.mu.Unlock()
	delete(d.surveys.latest, node)
}

// surveyMachines surveys each machine once, and again whenever it has been away, until ctx ends.
func (d *Dispatcher) surveyMachines(ctx context.Context) {
	d.surveys.mu.Lock()
	d.surveys.latest = nil
	d.surveys.mu.Unlock()

	var asking errgroup.Group
	asking.SetLimit(maxSurveys)
	for ctx.Err() == nil {
		began := time.Now()
		machines := d.machines().order
		rest := min(max(lookEvery, worldRest*time.Since(began)), maxWorldRest)

		for _, m := range machines {
			due := d.surveys.claimDue(m)
			if due == nil {
				continue
			}
			asking.Go(func() error {
				if err := d.surveyMachine(ctx, m.ID); err != nil {
					d.cfg.Log.Debug("a machine's jobs could not be checked", "node", m.ID.Short(), "err", err)
					d.surveys.scheduleRetry(due)
				}
				return nil
			})
			if !retry.Pause(ctx, surveyGap) {
				break
			}
		}
		retry.Pause(ctx, rest)
	}
	_ = asking.Wait() // none fails
}

// surveyMachine asks a machine which jobs it holds, and ends the cancelled ones. What the results
// lack of the others is noted there, so that the leader's next pass withdraws those that have to go.
func (d *Dispatcher) surveyMachine(ctx context.Context, node identity.NodeID) error {
	asked := time.Now()
	asking, stop := context.WithTimeout(ctx, callTimeout)
	defer stop()
	answer, err := d.cfg.Machines.ListHeld(asking, node)
	if errors.Is(err, ErrOlder) {
		return d.repeatCancellations(ctx, node, d.guessCancelled(node))
	}
	if err != nil {
		return err
	}

	stored := d.jobs()
	notes := d.findLostEnds(stored, answer.GetEnded())
	cancelled := map[*held][]job.ID{}
	for _, run := range answer.GetRuns() {
		key := results.Key{Job: parseID(run.GetJob()), Node: node, Run: run.GetRun(), Version: run.GetVersion()}
		if polled := run.GetPolled(); polled != nil {
			polled.Poller = node[:] // a machine speaks only for the devices that it polls
			key.Node = job.TargetOf(polled)
		}

		h := stored.byID[key.Job]
		known := findEntry(d.cfg.Results.On(results.Job{ID: key.Job}, key.Node), key)
		switch {
		case h != nil && h.cancellation != nil && key.Version <= h.cancelledUpTo:
			cancelled[h] = append(cancelled[h], key.Job.On(run.GetPolled()))
		case known == nil, wasTakenBack(known) && known.Time < asked.UnixMilli():
			notes = append(notes, results.Note{Key: key, Seen: known, Result: run})
		}
	}

	if len(notes) > 0 {
		err = d.cfg.Results.Note(notes)
	}
	return errors.Join(err, d.repeatCancellations(ctx, node, cancelled))
}

// guessCancelled returns the cancelled jobs that an older machine would hold again after a rollback.
func (d *Dispatcher) guessCancelled(node identity.NodeID) map[*held][]job.ID {
	cancelled := map[*held][]job.ID{}
	for _, h := range d.jobs().newest {
		if !h.cancelled || h.Expired(time.Now()) {
			continue
		}
		of := results.Job{ID: h.ID}
		if slices.ContainsFunc(d.cfg.Results.On(of, node), wasTakenBack) || slices.Contains(d.cfg.Results.Pollers(of), node) {
			cancelled[h] = []job.ID{h.ID}
		}
	}
	return cancelled
}

// repeatCancellations sends a machine the cancellations of jobs. It refuses one whose signer it
// does not know as an admin, and that job is then withdrawn by the IDs that the map has for it.
func (d *Dispatcher) repeatCancellations(ctx context.Context, node identity.NodeID, jobs map[*held][]job.ID) error {
	for h, ids := range jobs {
		calling, stop := context.WithTimeout(ctx, callTimeout)
		err := d.cfg.Machines.Cancel(calling, node, h.cancellation)
		if _, refused := errors.AsType[*RefusedError](err); refused && h.cancelled {
			err = d.cfg.Machines.Withdraw(calling, node, ids...)
		}
		stop()

		if err != nil && !errors.Is(err, ErrOlder) {
			return err
		}
	}
	return nil
}

// wasTakenBack tells whether a run was cancelled or withdrawn.
func wasTakenBack(e *results.Entry) bool {
	return e.State == jobv1.State_STATE_CANCELLED || e.Finding == jobv1.Finding_FINDING_WITHDRAWN || e.Finding == jobv1.Finding_FINDING_LOST
}

func findEntry(runs []*results.Entry, key results.Key) *results.Entry {
	if i := slices.IndexFunc(runs, func(e *results.Entry) bool { return e.Key == key }); i >= 0 {
		return runs[i]
	}
	return nil
}
