package status

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"warren/consensus/trust"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/shelf"
	"warren/feature/snapshots/signed"
	"warren/internal/retry"
	"warren/node/fault"
	"warren/node/problem"
	"warren/node/recovery"
)

const (
	// copyEvery is how often a controller backs itself up at least. After members or documents have
	// changed it does so sooner, but spends at most a hundredth of its time on that.
	copyEvery, longestRest = 24 * time.Hour, time.Hour
	copyTime               = 30 * time.Minute
	maxCopies              = 3
)

// copyStores are where controllers back themselves up: stores of no customer, or else customers'.
func copyStores(set *signed.Set, log *trust.Log, now time.Time) []signed.Store {
	var own, others []signed.Store
	for _, st := range set.Stores {
		switch d, known := log.Device(st.Member); {
		case !known || !signed.Managed(d) || signed.InForce(st.Version, log, now) != nil:
		case d.Customer == "":
			own = append(own, st)
		default:
			others = append(others, st)
		}
	}
	if len(own) == 0 {
		own = others
	}
	return own[:min(len(own), maxCopies)]
}

// copying is how it stands with one store.
type copying struct {
	retry.Backoff
	made, next time.Time
	// of stands for the trust log, the documents and the register of the last copy.
	of   string
	rest time.Duration
	err  error
	// omissions are those of the last copy.
	omissions []string
}

// RunCopies backs this controller up to the stores until ctx ends.
func (c *Controller) RunCopies(ctx context.Context) error {
	states := map[[32]byte]*copying{} // by the store's document, so that a moved store begins anew
	for retry.Pause(ctx, lookEvery) {
		set, sequence := c.documents()
		log, now := c.member.Trust(), time.Now()
		var failure error
		var omissions []string
		for _, st := range copyStores(set, log, now) {
			s := states[st.Version.Hash]
			if s == nil {
				s = &copying{Backoff: retry.Backoff{First: lookEvery, Max: 30 * time.Minute}, made: now.Add(-copyEvery)}
				states[st.Version.Hash] = s
			}
			of, age := fmt.Sprint(log.Size(), sequence, c.host.State().Snapshot().Rows().Size()), now.Sub(s.made)
			if !now.Before(s.next) && (age >= copyEvery || age >= s.rest && of != s.of) {
				s.omissions, s.err = c.copyTo(ctx, st)
				if s.err == nil {
					s.Reset()
					s.made = now
					s.of = of
					s.rest = min(100*time.Since(now), longestRest)
				} else {
					s.next = time.Now().Add(s.Next())
				}
			}
			if len(s.omissions) > 0 {
				omissions = s.omissions
			}
			if s.err != nil && age > copyEvery+longestRest {
				failure = fmt.Errorf("store %s: %w", st.GetName(), s.err)
			}
		}
		c.mu.Lock()
		c.uncopied = failure
		c.omissions = omissions
		c.mu.Unlock()
	}
	return nil
}

// copyTo backs this controller up to a store, and says what the backup lacks.
func (c *Controller) copyTo(ctx context.Context, st signed.Store) (omissions []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, copyTime)
	defer cancel()
	part, err := c.host.Backup(ctx)
	if err != nil {
		return nil, err
	}
	b, err := recovery.Complete(c.member.Host.Machine.Files, part)
	if err != nil {
		return nil, err
	}
	file, err := recovery.WriteForAdmins(b, c.member.Trust())
	if err != nil {
		return nil, err
	}
	return recovery.Omissions(b), c.upload(ctx, st, file)
}

func (c *Controller) upload(ctx context.Context, st signed.Store, file []byte) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPut, member.URL(st.Member)+member.CopiesPath+st.GetName()+"/", bytes.NewReader(file))
	if err != nil {
		return err
	}
	r.Header.Set(member.SumHeader, shelf.Sum(file))
	res, err := c.member.Do(r)
	if err != nil {
		return err
	}
	_ = res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return cmp.Or(restic.Refusal(res.Header), errors.New(res.Status))
	}
	return nil
}

// Problems tells of a store that has had no backup of this controller for more than a day, and
// of a backup that is incomplete.
func (c *Controller) Problems() []problem.Problem {
	c.mu.Lock()
	defer c.mu.Unlock()
	const part = "controller backups"
	p := problem.Problem{Code: problem.PartFailed, Severity: problem.Warning, Target: part}
	var why string
	switch {
	case c.uncopied != nil:
		why = fault.Of(c.uncopied).Message
		p.Summary = "this controller cannot back itself up: " + why
		p.Hint = "warren snapshots stores"
	case len(c.omissions) > 0:
		why = strings.Join(c.omissions, "; ")
		p.Summary = "this controller backs itself up, but " + why
	default:
		return nil
	}
	p.Args = []string{part, why}
	return []problem.Problem{p}
}
