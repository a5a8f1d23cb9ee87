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

// A machine or a controller may have been restored from a backup, so that the machine runs a job
// that was cancelled, or that the controllers do not have. The leading controller therefore surveys
// each machine: it asks which jobs the machine holds, once in each Raft term and again after the
// machine has been offline or restarted.

const (
	// surveyGap is the time between two machines' surveys, so 10,000 machines take under nine
	// minutes.
	surveyGap = 50 * time.Millisecond
	// maxSurveys is how many surveys run at a time.
	maxSurveys = 16
	// pauseAfterFailure keeps a failed survey's place among maxSurveys. The search for a path to a
	// machine that does not answer is costly, and a firewall may keep a whole fleet from answering.
	pauseAfterFailure = 10 * time.Second
	// The back-off after a failed survey grows from firstRetry to maxSurveyBackoff.
	maxSurveyBackoff = 10 * time.Minute
)

// surveys remembers which machines were asked in this term for the jobs that they hold.
type surveys struct {
	mu     sync.Mutex
	latest map[identity.NodeID]*survey
}

// survey is the state of one machine's survey, for one period in which the machine is online.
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

	// A survey is due if the machine is online and has not been asked since it came online, or if a
	// failed survey's retry time has come.
	switch last := s.latest[m.ID]; {
	case !m.online:
		return nil
	case last == nil || !last.onlineSince.Equal(m.stateSince):
		setInMap(&s.latest, m.ID, &survey{onlineSince: m.stateSince})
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

// NoticeRestart has a machine surveyed again if its batch of results contains job.RestartNotice.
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

	var group errgroup.Group
	group.SetLimit(maxSurveys)
	for ctx.Err() == nil {
		began := time.Now()
		machines := d.currentMesh().order
		pause := min(max(rosterPollInterval, meshPauseFactor*time.Since(began)), maxMeshPause) // longer if listing the machines is slow

		for _, m := range machines {
			due := d.surveys.claimDue(m)
			if due == nil {
				continue
			}
			group.Go(func() error {
				if err := d.surveyMachine(ctx, m.ID); err != nil {
					d.cfg.Log.Debug("a machine's jobs could not be checked", "node", m.ID.Short(), "err", err)
					d.surveys.scheduleRetry(due)
					retry.Pause(ctx, pauseAfterFailure)
				}
				return nil
			})
			if !retry.Pause(ctx, surveyGap) {
				break
			}
		}
		retry.Pause(ctx, pause)
	}
	_ = group.Wait() // none fails
}

// surveyMachine asks a machine which jobs it holds, and ends the cancelled jobs. It adds other runs
// to the results store if they are missing there, so that the leader's next pass can withdraw them
// if necessary.
func (d *Dispatcher) surveyMachine(ctx context.Context, node identity.NodeID) error {
	requestedAt := time.Now()
	callCtx, stop := context.WithTimeout(ctx, callTimeout)
	defer stop()
	response, err := d.cfg.Machines.ListHeld(callCtx, node)
	if err != nil {
		return err
	}

	// Notes are the states that the leader writes to the results store. The first ones record the
	// cancellations and later versions of which only the machine has proof.
	stored := d.currentJobs()
	notes := d.findLostEnds(stored, response.GetEnded())
	cancelled := map[*storedJob][]job.ID{}
	for _, run := range response.GetRuns() {
		key := results.Key{Job: parseID(run.GetJob()), Node: node, Run: run.GetRun(), Version: run.GetVersion()}
		if polled := run.GetPolled(); polled != nil { // a run on a device without an agent
			polled.Poller = node[:] // a machine speaks only for the devices that it polls
			key.Node = job.TargetOf(polled)
		}

		j := stored.byID[key.Job]
		storedResult := findEntry(d.cfg.Results.On(results.Job{ID: key.Job}, key.Node), key)
		switch {
		case j != nil && j.cancellation != nil && key.Version <= j.cancelledUpTo:
			cancelled[j] = append(cancelled[j], key.Job.On(run.GetPolled())) // the ID under which the machine stores it
		case storedResult == nil, wasTakenBack(storedResult) && storedResult.Time < requestedAt.UnixMilli(): // the store lacks the run, or wrongly has it as ended
			notes = append(notes, results.Note{Key: key, Seen: storedResult, Result: run})
		}
	}

	if len(notes) > 0 {
		err = d.cfg.Results.Note(notes)
	}
	return errors.Join(err, d.repeatCancellations(ctx, node, cancelled))
}

// repeatCancellations sends a machine the cancellations of jobs. The machine refuses a cancellation
// if it does not know the signer as an admin. That job is then withdrawn by its IDs in the map.
func (d *Dispatcher) repeatCancellations(ctx context.Context, node identity.NodeID, jobs map[*storedJob][]job.ID) error {
	for j, ids := range jobs {
		callCtx, stop := context.WithTimeout(ctx, callTimeout)
		err := d.cfg.Machines.Cancel(callCtx, node, j.cancellation)
		if _, refused := errors.AsType[*RefusedError](err); refused && j.cancelled {
			err = d.cfg.Machines.Withdraw(callCtx, node, ids...)
		}
		stop()

		if err != nil {
			return err
		}
	}
	return nil
}

// wasTakenBack reports whether a run was cancelled or withdrawn.
func wasTakenBack(e *results.Entry) bool {
	return e.State == jobv1.State_STATE_CANCELLED || e.Finding == jobv1.Finding_FINDING_WITHDRAWN || e.Finding == jobv1.Finding_FINDING_LOST
}

func findEntry(runs []*results.Entry, key results.Key) *results.Entry {
	if i := slices.IndexFunc(runs, func(e *results.Entry) bool { return e.Key == key }); i >= 0 {
		return runs[i]
	}
	return nil
}
