package view

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// The Cache is stored as one View message: the trust log, the policy, and the members' signed keys
// and endpoints (facts). A long log is packed, which means written to files of its own. The stored
// View is then a tail: it names those files, and holds only the newer part of the log.

// ErrLater is wrapped by a Storage that cannot write at the moment. The change takes effect anyway,
// and Run stores it as soon as possible.
var ErrLater = errors.New("not stored yet")

// Storage holds the file with the Cache's contents. For a missing file, Load returns nil and no
// error.
type Storage interface {
	Load() ([]byte, error)
	Store(data []byte) error
}

// loadStored reads and verifies the stored View. A damaged packed log counts as missing, since it
// can be fetched from the controllers.
func (c *Cache) loadStored() error {
	data, err := c.storage.Load()
	if err != nil {
		return fmt.Errorf("read view: %w", err)
	}

	if folder, ok := c.storage.(Folder); ok && isTail(data) {
		if c.packed, data, err = c.openPacked(folder, data); errors.Is(err, trust.ErrDamaged) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read view: %w", err)
		}
		c.current.Log = c.packed.log
		c.onDisk = c.packed
	}

	if len(data) == 0 {
		return nil
	}
	v, err := Decode(data)
	if err != nil {
		return err
	}

	// The stored changes were checked when they arrived, so a later revocation does not block them.
	if c.current, _, err = c.applyView(c.current, nil, v); err != nil {
		return fmt.Errorf("stored view: %w", err)
	}
	if len(v.GetKept()) > 0 && c.current.Log != nil { // remembered from before a restore
		c.current.Log = c.current.Log.Keep(v.GetKept())
		applyPolicy(&c.current, nil)
	}
	if c.packed == nil && len(data) > packFrom { // an older version may have left it unpacked
		c.storeLater()
	}

	c.mergeMetadata(v)
	c.stored = c.current.Revision
	return nil
}

// Save writes the cache's contents to storage.
func (c *Cache) Save() error {
	c.mergeMu.Lock()
	defer c.mergeMu.Unlock()
	return c.saveLocked()
}

// saveLocked is Save for a caller that holds c.mergeMu. The lock keeps the save of an older state
// from finishing after the save of a newer one.
func (c *Cache) saveLocked() error {
	if err := c.packCurrent(); err != nil {
		return fmt.Errorf("store view: %w", err)
	}

	// Collect the entries, changes of records and revocations that no packed file has.
	snapshot := c.Now()
	v := c.viewWithoutLog(snapshot, Held{})
	if c.packed != nil {
		base := c.packed.log
		v.FromSequence = base.Len()
		v.Entries = snapshot.Log.Entries(base.Len())
		packedChanges := base.Changed()
		v.FromChange = packedChanges
		v.Changes = snapshot.Log.Changes(packedChanges)
		v.Revocations = snapshot.Log.RevocationsSince(base)
	} else if snapshot.Log != nil {
		v.Entries = snapshot.Log.Entries(0)
		v.Changes = snapshot.Log.Changes(0)
		v.Revocations = snapshot.Log.Revocations()
	}
	if snapshot.Log != nil && snapshot.Log.Err() != nil { // reading a packed file failed, so v is incomplete
		return snapshot.Log.Err()
	}

	// Add the data outside the signed history, such as the schema version that each member reads.
	v.Kept = snapshot.Log.Kept()
	v.Leader = nil
	v.Facts = c.facts.All()
	v.Formats, _ = c.Formats(0)
	v.Formats = slices.DeleteFunc(v.Formats, func(m *warrenv1.MemberFormat) bool { return !c.isMemberNode(identity.NodeID(m.GetNode())) })

	data, err := proto.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode view: %w", err)
	}
	if err = c.writeView(data); errors.Is(err, ErrLater) || outOfFiles(err) {
		c.storeLater()
		return nil
	}
	if err != nil {
		return fmt.Errorf("store view: %w", err)
	}
	return nil
}

// outOfFiles reports whether the process or the system has run out of file descriptors. That passes
// when connections close, whereas a node that exited because of it would drop all its connections.
func outOfFiles(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// canDeferSave reports whether saving next can be left to Run: the log is long, and the update
// removes no rights. In a large mesh machines join and renew by the thousand, and a machine that
// loses such entries simply fetches them again.
func (c *Cache) canDeferSave(before, next Now) bool {
	if !c.running.Load() || before.Log == nil || before.Log.Size() <= packFrom {
		return false
	}
	return next.Log.TakesNothing(before.Log) && string(next.PolicyText) == string(before.PolicyText)
}

// storeLater asks Run to save the View soon.
func (c *Cache) storeLater() {
	select {
	case c.saveRequests <- struct{}{}:
	default:
	}
}

// storeShare limits the time that Run spends saving a large View to one twentieth.
const storeShare = 20

// deferredSaveDelay is how long Run waits before a deferred save, or before it retries a save.
const deferredSaveDelay = 5 * time.Second

// In a large mesh some machine's endpoints are always changing, and each save writes the whole
// View. So Run doubles its wait after each save, up to longestWait, until nothing changes for
// quietTime.
const (
	longestWait = 5 * time.Minute
	quietTime   = time.Minute
)

// Run makes the deferred saves, and saves changed facts (members' keys and endpoints): at first
// after period, then less and less often, and once more when ctx ends.
func (c *Cache) Run(ctx context.Context, period time.Duration) error {
	c.running.Store(true)
	defer c.running.Store(false)

	wait := period
	lastSave := time.Now()
	requests := c.saveRequests
	factsChanged := c.facts.Watch()
	var due <-chan time.Time // nil while there is nothing to store

	for {
		select {
		case <-ctx.Done():
			c.running.Store(false) // before the last save reads the state
			return c.Save()
		case <-factsChanged:
			factsChanged = nil // it stays closed, so ignore it until the save
			if time.Since(lastSave) >= quietTime {
				wait = period
			}
			if due == nil {
				due = time.After(wait)
			}
		case <-requests:
			due = time.After(deferredSaveDelay)
			requests = nil // further requests do not postpone the save
		case <-due:
			began := time.Now()
			// Reset these before Save reads the state, so that no later change is missed.
			factsChanged = c.facts.Watch()
			due = nil
			requests = c.saveRequests
			select {
			case <-requests:
			default:
			}

			if err := c.Save(); err != nil {
				return err
			}
			lastSave = time.Now()
			wait = max(min(2*wait, longestWait), storeShare*lastSave.Sub(began))
		}
	}
}
