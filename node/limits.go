package node

import (
	"context"
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/internal/retry"
	"warren/node/host"
	"warren/node/limits"
	"warren/node/problem"
	"warren/node/recovery"
)

const (
	// limitsEvery is how often the limits are looked at, and limitsPause how soon again after a change.
	limitsEvery = time.Minute
	limitsPause = 5 * time.Second
	// ticketsEvery is how often a controller adds up the sizes of its tickets.
	ticketsEvery = 6 * time.Hour
)

// limitWatch warns of the limits that the mesh is near. A controller measures them, and an admin's machine
// asks the controllers, since nobody may ever read their status.
type limitWatch struct {
	member *member
	// backup is what a controller has found of its backup at backupTime. Only run uses them.
	backup     []problem.Problem
	backupTime time.Time

	mu    sync.Mutex
	found []problem.Problem
}

func (m *member) limitsPart() host.Part {
	w := &limitWatch{member: m}
	return host.Part{Name: "limits", Run: w.run, Problems: w.problems}
}

func (w *limitWatch) problems() []problem.Problem {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.found
}

func (w *limitWatch) run(ctx context.Context) error {
	for retry.Pause(ctx, limitsPause) {
		changed := w.member.view.Watch()
		wait := limitsEvery
		var found []problem.Problem
		switch t, _ := w.member.view.Now().Log.TechnicianOfNode(w.member.key.ID()); {
		case w.member.isController():
			found = w.measure()
		case t.Admin && !t.Revoked:
			found = w.askControllers(ctx)
			changed = nil // each question costs a handshake
		default:
			wait = time.Hour
		}

		w.mu.Lock()
		w.found = found
		w.mu.Unlock()
		retry.PauseOrWake(ctx, wait, changed)
	}
	return nil
}

func (w *limitWatch) measure() []problem.Problem {
	m := w.member
	now := m.replica.Load().State().Snapshot()
	if time.Since(w.backupTime) > ticketsEvery {
		w.backup = recovery.NearBackupLimit(m.cfg.Dir, now.Size())
		w.backupTime = time.Now()
	}

	var outdated []string
	if now.Audit().CanShorten() {
		older, silent := m.view.Unready(command.RecoverySince, m.key.ID())
		outdated = slices.Concat(older, silent)
	}
	grants := 0
	if rules := m.view.Now().Policy; rules != nil {
		grants = len(rules.Grants)
	}
	return slices.Concat(limits.OfStorage(now.Filled(), outdated), limits.OfState(now, grants, time.Now()), w.backup)
}

// askControllers returns each warning once. If no controller answers, the last warnings stay.
func (w *limitWatch) askControllers(ctx context.Context) (found []problem.Problem) {
	answered := false
	for _, way := range w.member.auditor.ways() {
		bounded, cancel := context.WithTimeout(ctx, askFor)
		res, err := way.Limits(bounded, &warrenv1.LimitsRequest{})
		cancel()
		way.Close()
		answered = answered || err == nil

		for _, p := range res.GetProblems() {
			told := problem.Problem{
				Code: problem.Code(p.GetCode()), Severity: problem.Warning,
				Summary: p.GetSummary(), Hint: p.GetHint(), Args: p.GetArgs(),
			}
			if args := p.GetArgs(); len(args) == 3 { // the limit's word, a percentage, and whose it is
				told.ID = args[0] + " " + args[2]
			}
			if told.Code.IsLimit() && !slices.ContainsFunc(found, func(other problem.Problem) bool { return other.ID == told.ID }) {
				found = append(found, told)
			}
		}
	}

	if !answered {
		return w.problems()
	}
	return found
}
