package continuity

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	continuityv1 "warren/api/warren/continuity/v1"
	crisisv1 "warren/api/warren/crisis/v1"
	"warren/api/warren/crisis/v1/crisisv1connect"
	registerv1 "warren/api/warren/register/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	"warren/feature/register/store"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/host"
)

const keptFile = "continuity"

// The parts of the plan, by where they come from.
const (
	registerPart, secretsPart = "register", "secrets"

	customersPart = "customers"
	backupsPart   = "backups"
	updatesPart   = "updates"
)

var errNoController = errors.New("no controller answers")

// keeper has the controllers' last answers.
type keeper struct {
	*store.Register

	mu sync.Mutex
	// kept is replaced, never changed.
	kept *continuityv1.Kept
}

// question asks for one part, and puts the answer into a message.
type question func(context.Context, *continuityv1.Kept) error

func (k *keeper) questions(l host.Local) map[string]question {
	return map[string]question{
		customersPart: func(ctx context.Context, into *continuityv1.Kept) (err error) {
			into.Customers, err = k.Host.Records.Profiles(ctx)
			return err
		},
		backupsPart: func(ctx context.Context, into *continuityv1.Kept) (err error) {
			into.Backups, err = host.Client(l, snapshotv1connect.NewSnapshotServiceClient).List(ctx, &snapshotv1.ListRequest{})
			if into.GetBackups().GetWithoutController() { // it lacks the machines that are out of reach
				return errNoController
			}
			return err
		},
		updatesPart: func(ctx context.Context, into *continuityv1.Kept) (err error) {
			into.Crises, err = host.Client(l, crisisv1connect.NewCrisisServiceClient).List(ctx, &crisisv1.ListCrisesRequest{})
			if into.GetCrises().GetAsOf() != 0 {
				return errNoController
			}
			return err
		},
	}
}

// keepUp asks for the crises, which the node then remembers for any technician. For a reader of the
// register it refreshes all parts if the crises have changed, or if the copy is old.
func (k *keeper) keepUp(ctx context.Context, questions map[string]question) (done bool) {
	now := &continuityv1.Kept{}
	known := k.Host.Controllers.Reachable() && questions[updatesPart](ctx, now) == nil
	if _, err := k.Rights(ctx); err != nil {
		return false
	}
	k.mu.Lock()
	old := k.kept
	k.mu.Unlock()
	if time.Since(time.UnixMilli(old.GetRead()[backupsPart])).Abs() < keepEvery && (!known || proto.Equal(now.GetCrises(), old.GetCrises())) {
		return true
	}
	k.Facts(ctx) // which keeps them on disk
	_, parts := k.refresh(ctx, questions, directory.RequiredWait)
	return parts[backupsPart].GetStale() == ""
}

// refresh asks all questions for the local caller of ctx, and keeps the last answer to each.
func (k *keeper) refresh(ctx context.Context, questions map[string]question, wait time.Duration) (*continuityv1.Kept, map[string]*registerv1.Freshness) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	visible := k.Host.Caller.Visible(ctx)
	answers, failures := &continuityv1.Kept{}, map[string]*error{}
	var asking sync.WaitGroup
	for part, ask := range questions {
		failure := new(errNoController)
		failures[part] = failure
		if k.Host.Controllers.Reachable() {
			asking.Go(func() { *failure = ask(ctx, answers) })
		}
	}
	asking.Wait()

	k.mu.Lock()
	defer k.mu.Unlock()
	if k.kept == nil {
		k.kept = &continuityv1.Kept{}
		k.LoadKept(keptFile, k.kept)
	}
	old, next := k.kept, &continuityv1.Kept{Scope: fmt.Sprint(visible.All, visible.Customers), Read: map[string]int64{}}
	if !visible.All && old.GetScope() != next.GetScope() { // it may tell of a customer who is hidden now
		old = nil
	}
	maps.Copy(next.Read, old.GetRead())
	parts := map[string]*registerv1.Freshness{}
	from := func(part string) *continuityv1.Kept {
		switch err := *failures[part]; {
		case err == nil:
			next.Read[part] = time.Now().UnixMilli()
			parts[part] = &registerv1.Freshness{Confirmed: next.GetRead()[part]}
			return answers
		case errors.Is(err, context.DeadlineExceeded):
			parts[part] = &registerv1.Freshness{Confirmed: next.GetRead()[part], Stale: errNoController.Error()}
		default:
			parts[part] = &registerv1.Freshness{Confirmed: next.GetRead()[part], Stale: fault.Of(err).Message}
		}
		return old
	}
	next.Customers = from(customersPart).GetCustomers()
	next.Backups = from(backupsPart).GetBackups()
	next.Crises = from(updatesPart).GetCrises()
	if !proto.Equal(k.kept, next) {
		k.kept = next
		k.Keep(keptFile, next)
	}
	return next, parts
}
