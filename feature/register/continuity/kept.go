package continuity

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	continuityv1 "warren/api/warren/continuity/v1"
	crisisv1 "warren/api/warren/crisis/v1"
	registerv1 "warren/api/warren/register/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/register/store"
	"warren/node/directory"
	"warren/node/fault"
)

const keptFile = "continuity"

// The parts of the plan, named by where their data comes from.
const (
	registerPart = "register"
	secretsPart  = "secrets"

	// These parts are fetched from the controllers, and kept in keptFile.
	customersPart = "customers"
	backupsPart   = "backups"
	updatesPart   = "updates"
)

var errNoController = errors.New("no controller answers")

// keeper holds the controllers' last answers, in memory and in a file.
type keeper struct {
	*store.Register

	mu sync.Mutex
	// kept is replaced, never changed.
	kept *continuityv1.Kept
}

// fetcher fetches one part of the plan, and puts the answer into that part's field of a message.
type fetcher func(context.Context, *continuityv1.Kept) error

// fetchers returns a fetcher for each part that comes from the controllers.
func (k *keeper) fetchers(needs Needs) map[string]fetcher {
	return map[string]fetcher{
		customersPart: func(ctx context.Context, into *continuityv1.Kept) (err error) {
			into.Customers, err = k.Host.Records.Profiles(ctx)
			return err
		},
		backupsPart: func(ctx context.Context, into *continuityv1.Kept) (err error) {
			into.Backups, err = needs.Snapshots.List(ctx, &snapshotv1.ListRequest{})
			if into.GetBackups().GetWithoutController() { // such a list lacks the machines that are out of reach
				return errNoController
			}
			return err
		},
		updatesPart: func(ctx context.Context, into *continuityv1.Kept) (err error) {
			into.Crises, err = needs.Crises.List(ctx, &crisisv1.ListCrisesRequest{})
			if into.GetCrises().GetAsOf() != 0 { // the node has answered from its own memory
				return errNoController
			}
			return err
		},
	}
}

// refreshIfDue fetches the crises, which the node then remembers for any technician. For a reader
// of the register it also refreshes all parts, if the crises have changed or the copy is old. It
// returns false if it should be called again soon.
func (k *keeper) refreshIfDue(ctx context.Context, fetchers map[string]fetcher) (done bool) {
	fetched := &continuityv1.Kept{}
	gotCrises := false
	if k.Host.Controllers.Reachable() {
		err := fetchers[updatesPart](ctx, fetched)
		gotCrises = err == nil
	}
	if _, err := k.Rights(ctx); err != nil {
		return false
	}
	k.mu.Lock()
	old := k.kept
	k.mu.Unlock()
	isRecent := time.Since(time.UnixMilli(old.GetRead()[backupsPart])).Abs() < keepEvery
	crisesChanged := gotCrises && !proto.Equal(fetched.GetCrises(), old.GetCrises())
	if isRecent && !crisesChanged && !k.awaitsControllerBackup(old) {
		return true
	}
	k.Facts(ctx) // this also saves the facts to disk
	kept, parts := k.refresh(ctx, fetchers, directory.RequiredWait)
	return parts[backupsPart].GetStale() == "" && !k.awaitsControllerBackup(kept)
}

// awaitsControllerBackup reports whether this is an admin's machine beside the controllers, and its copy
// lists no backup of them. One usually follows within seconds, and the copy must not deny it for minutes.
func (k *keeper) awaitsControllerBackup(kept *continuityv1.Kept) bool {
	machine := &k.Host.Machine
	technician, _ := machine.Trust().TechnicianOfNode(machine.ID)
	copies := slices.Concat(kept.GetBackups().GetControllerCopies(), kept.GetBackups().GetMemberCopies())
	hasOne := slices.ContainsFunc(copies, func(b *snapshotv1.ControllerCopy) bool { return !b.GetOnOnlyController() })
	return technician.Admin && !machine.Trust().IsController(machine.ID) && !hasOne
}

// refresh runs all fetchers for the local caller of ctx, and keeps the last good answer for each
// part. It returns those answers, and the freshness of each part.
func (k *keeper) refresh(ctx context.Context, fetchers map[string]fetcher, wait time.Duration) (*continuityv1.Kept, map[string]*registerv1.Freshness) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	visible := k.Host.Caller.Visible(ctx)
	answers := &continuityv1.Kept{}
	failures := map[string]*error{}
	var fetching sync.WaitGroup
	for part, fetch := range fetchers {
		failure := new(errNoController)
		failures[part] = failure
		if k.Host.Controllers.Reachable() {
			fetching.Go(func() { *failure = fetch(ctx, answers) })
		}
	}
	fetching.Wait()

	k.mu.Lock()
	defer k.mu.Unlock()
	if k.kept == nil {
		k.kept = &continuityv1.Kept{}
		k.LoadKept(keptFile, k.kept)
	}
	old := k.kept
	next := &continuityv1.Kept{Scope: fmt.Sprint(visible.All, visible.Customers), Read: map[string]int64{}}
	if !visible.All && old.GetScope() != next.GetScope() { // the old answers may be about a customer who is hidden now
		old = nil
	}
	maps.Copy(next.Read, old.GetRead())
	parts := map[string]*registerv1.Freshness{}
	for part, failure := range failures {
		stale := ""
		switch err := *failure; {
		case err == nil:
			next.Read[part] = time.Now().UnixMilli()
		case errors.Is(err, context.DeadlineExceeded):
			stale = errNoController.Error()
		default:
			stale = fault.Of(err).Message
		}
		parts[part] = &registerv1.Freshness{Confirmed: next.GetRead()[part], Stale: stale}
	}
	from := func(part string) *continuityv1.Kept {
		if *failures[part] == nil {
			return answers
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
