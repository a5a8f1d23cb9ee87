package node

import (
	"context"
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/node/host"
	"warren/node/limits"
	"warren/node/problem"
	"warren/node/recovery"
)

const (
	// limitsInterval is how often the limits are checked, and limitsPause how soon after a change.
	limitsInterval = time.Minute
	limitsPause    = 5 * time.Second
	// backupSizeInterval is how often a controller adds up the sizes of the tickets in its backup.
	backupSizeInterval = 6 * time.Hour
)

// limitWatch warns when the mesh nears a capacity limit. Controllers measure the usage. An admin's
// machine fetches the controllers' warnings, since nobody may ever read a controller's own status.
type limitWatch struct {
	member *member
	// backup has the warnings about the backup's size, as of backupTime. Only run uses both fields.
	backup     []problem.Problem
	backupTime time.Time

	mu       sync.Mutex
	warnings []problem.Problem
}

func (m *member) limitsPart() host.Part {
	w := &limitWatch{member: m}
	return host.Part{Name: "limits", Run: w.run, Problems: w.listProblems}
}

func (w *limitWatch) listProblems() []problem.Problem {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.warnings
}

func (w *limitWatch) run(ctx context.Context) error {
	for retry.Pause(ctx, limitsPause) {
		changed := w.member.view.Watch()
		wait := limitsInterval
		var warnings []problem.Problem
		switch t, _ := w.member.view.Now().Log.TechnicianOfNode(w.member.key.ID()); {
		case w.member.isController():
			warnings = w.measureUsage()
		case t.Admin && !t.Revoked:
			warnings = w.fetchWarnings(ctx)
			changed = nil // do not fetch after every change, since each request costs a handshake
		default: // this machine shows no warnings, unless its role changes
			wait = time.Hour
		}

		w.mu.Lock()
		w.warnings = warnings
		w.mu.Unlock()
		retry.PauseOrWake(ctx, wait, changed)
	}
	return nil
}

// measureUsage returns a controller's warnings about the replicated state and its backup.
func (w *limitWatch) measureUsage() []problem.Problem {
	m := w.member
	snapshot := m.replica.Load().State().Snapshot()
	if time.Since(w.backupTime) > backupSizeInterval {
		w.backup = recovery.NearBackupLimit(m.cfg.Dir, snapshot.Size())
		w.backupTime = time.Now()
	}

	grants := 0
	if rules := m.view.Now().Policy; rules != nil {
		grants = len(rules.Grants)
	}
	return slices.Concat(limits.OfStorage(snapshot.Filled()), limits.OfState(snapshot, grants, time.Now()), w.backup)
}

// fetchWarnings returns the controllers' warnings without duplicates, or the previous warnings if
// no controller responds.
func (w *limitWatch) fetchWarnings(ctx context.Context) (warnings []problem.Problem) {
	answered := false
	for _, client := range w.member.auditor.witnessClients() { // one for each controller
		bounded, cancel := context.WithTimeout(ctx, auditRequestTimeout)
		res, err := client.Limits(bounded, &warrenv1.LimitsRequest{})
		cancel()
		client.Close()
		answered = answered || err == nil

		for _, p := range res.GetProblems() {
			warning := problem.Problem{
				Code: problem.Code(p.GetCode()), Severity: problem.Warning,
				Summary: p.GetSummary(), Hint: p.GetHint(), Args: p.GetArgs(),
			}
			if args := p.GetArgs(); len(args) == 3 { // the limit's name, a percentage, and whom it concerns
				warning.ID = args[0] + " " + args[2]
			}
			if warning.Code.IsLimit() && !slices.ContainsFunc(warnings, func(other problem.Problem) bool { return other.ID == warning.ID }) {
				warnings = append(warnings, warning)
			}
		}
	}

	if !answered {
		return w.listProblems()
	}
	return warnings
}
