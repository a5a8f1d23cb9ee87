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

// cacheFile is the name of the file that holds the controllers' last answers.
const cacheFile = "continuity"

// The parts of the plan's input, named after their sources. The freshness of each part is tracked
// separately.
const (
	registerPart = "register"
	secretsPart  = "secrets"

	// These parts are fetched from the controllers, and cached in cacheFile.
	customersPart = "customers"
	backupsPart   = "backups"
	updatesPart   = "updates"
)

var errNoController = errors.New("no controller answers")

// answerCache holds the controllers' last answers, in memory and in a file.
type answerCache struct {
	*store.Register

	mu sync.Mutex
	// answers is replaced as a whole, and never modified. It is nil until the first refresh.
	answers *continuityv1.Kept
}

// fetcher fetches one part of the plan's input, and stores it in that part's field of the message.
type fetcher func(context.Context, *continuityv1.Kept) error

// newFetchers returns a fetcher for each part that comes from the controllers, by the part's name.
func (c *answerCache) newFetchers(needs Needs) map[string]fetcher {
	return map[string]fetcher{
		customersPart: func(ctx context.Context, into *continuityv1.Kept) (err error) {
			into.Customers, err = c.Host.Records.Profiles(ctx)
			return err
		},
		backupsPart: func(ctx context.Context, into *continuityv1.Kept) (err error) {
			into.Backups, err = needs.Snapshots.List(ctx, &snapshotv1.ListRequest{})
			// Such a list is incomplete: it lacks the machines that this node cannot reach.
			if into.GetBackups().GetWithoutController() {
				return errNoController
			}
			return err
		},
		updatesPart: func(ctx context.Context, into *continuityv1.Kept) (err error) {
			into.Crises, err = needs.Crises.List(ctx, &crisisv1.ListCrisesRequest{})
			// AsOf is set if the node has answered from its own memory, without a controller.
			if into.GetCrises().GetAsOf() != 0 {
				return errNoController
			}
			return err
		},
	}
}

// refreshIfDue fetches the crises, so that the node remembers them, whatever its technician's
// rights. If the technician may read the register, it also refreshes all parts when the crises have
// changed, the cache is old, or a backup of the controllers is expected. It returns false if it
// should be called again soon.
func (c *answerCache) refreshIfDue(ctx context.Context, fetchers map[string]fetcher) (done bool) {
	fetched := &continuityv1.Kept{}
	gotCrises := false
	if c.Host.Controllers.Reachable() {
		err := fetchers[updatesPart](ctx, fetched)
		gotCrises = err == nil
	}

	// The technician may not read the register, so there is no plan to prepare.
	if _, err := c.Rights(ctx); err != nil {
		return false
	}

	c.mu.Lock()
	old := c.answers
	c.mu.Unlock()
	// The field Read maps each part to the time of its last successful fetch.
	isRecent := time.Since(time.UnixMilli(old.GetRead()[backupsPart])).Abs() < refreshInterval
	crisesChanged := gotCrises && !proto.Equal(fetched.GetCrises(), old.GetCrises())
	if isRecent && !crisesChanged && !c.awaitsControllerBackup(old) {
		return true
	}

	c.Facts(ctx) // this also saves the facts to disk
	answers, freshness := c.refresh(ctx, fetchers, directory.RequiredWait)
	return freshness[backupsPart].GetStale() == "" && !c.awaitsControllerBackup(answers)
}

// awaitsControllerBackup reports whether this is an admin's machine that is not a controller, and
// answers lists no backup that would survive the loss of a controller. Such a backup usually
// appears within seconds, and the cache must not claim for minutes that there is none.
func (c *answerCache) awaitsControllerBackup(answers *continuityv1.Kept) bool {
	machine := &c.Host.Machine
	technician, _ := machine.Trust().TechnicianOfNode(machine.ID)
	copies := slices.Concat(answers.GetBackups().GetControllerCopies(), answers.GetBackups().GetMemberCopies())
	hasBackup := slices.ContainsFunc(copies, func(b *snapshotv1.ControllerCopy) bool { return !b.GetOnOnlyController() })
	return technician.Admin && !machine.Trust().IsController(machine.ID) && !hasBackup
}

// refresh runs all fetchers for the local caller in ctx, and caches the last good answer for each
// part. It returns the cached answers, and the freshness of each part by the part's name.
func (c *answerCache) refresh(ctx context.Context, fetchers map[string]fetcher, timeout time.Duration) (*continuityv1.Kept, map[string]*registerv1.Freshness) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	visible := c.Host.Caller.Visible(ctx)
	fetched := &continuityv1.Kept{}
	errByPart := map[string]*error{}
	var fetching sync.WaitGroup
	for part, fetch := range fetchers {
		fetchErr := new(errNoController)
		errByPart[part] = fetchErr
		if c.Host.Controllers.Reachable() {
			fetching.Go(func() { *fetchErr = fetch(ctx, fetched) })
		}
	}
	fetching.Wait()

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.answers == nil {
		c.answers = &continuityv1.Kept{}
		c.LoadCache(cacheFile, c.answers)
	}

	old := c.answers
	next := &continuityv1.Kept{Scope: fmt.Sprint(visible.All, visible.Customers), Read: map[string]int64{}}
	// The old answers may be about a customer who has since been hidden from the caller.
	if !visible.All && old.GetScope() != next.GetScope() {
		old = nil
	}
	maps.Copy(next.Read, old.GetRead())

	freshness := map[string]*registerv1.Freshness{}
	for part, fetchErr := range errByPart {
		stale := ""
		switch err := *fetchErr; {
		case err == nil:
			next.Read[part] = time.Now().UnixMilli()
		case errors.Is(err, context.DeadlineExceeded):
			stale = errNoController.Error()
		default:
			stale = fault.Of(err).Message
		}
		freshness[part] = &registerv1.Freshness{Confirmed: next.GetRead()[part], Stale: stale}
	}

	// Use the new answer for each part that was fetched, and the old answer for the others.
	sourceOf := func(part string) *continuityv1.Kept {
		if *errByPart[part] == nil {
			return fetched
		}
		return old
	}
	next.Customers = sourceOf(customersPart).GetCustomers()
	next.Backups = sourceOf(backupsPart).GetBackups()
	next.Crises = sourceOf(updatesPart).GetCrises()

	if !proto.Equal(c.answers, next) {
		c.answers = next
		c.SaveCache(cacheFile, next)
	}
	return next, freshness
}
