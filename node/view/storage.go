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

// ErrLater is what a Storage wraps that takes nothing just now. What changed is
// in force all the same, and Run stores it as soon as it can be.
var ErrLater = errors.New("not stored yet")

// Storage keeps one file's bytes; a missing file is nil without an error.
type Storage interface {
	Load() ([]byte, error)
	Store(data []byte) error
}

// load takes over what is stored. A packed log that is damaged counts as missing, since the
// controllers have it.
func (c *Cache) load() error {
	data, err := c.storage.Load()
	if err != nil {
		return fmt.Errorf("read view: %w", err)
	}
	if folder, ok := c.storage.(Folder); ok && isTail(data) {
		if c.packed, data, err = c.unpack(folder, data); errors.Is(err, trust.ErrDamaged) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read view: %w", err)
		}
		c.now.Log = c.packed.log
		c.onDisk = c.packed
	}
	if len(data) == 0 {
		return nil
	}
	v, err := Decode(data)
	if err != nil {
		return err
	}
	// The stored changes were judged when they came, so no revocation holds them back now.
	if c.now, _, err = c.grown(c.now, nil, v); err != nil {
		return fmt.Errorf("stored view: %w", err)
	}
	c.now.Log = c.now.Log.Keep(v.GetKept())
	if c.packed == nil && len(data) > packFrom { // an older version may have left it unpacked
		c.storeLater()
	}
	c.mergeBeside(v)
	c.stored = c.now.Revision
	return nil
}

// Save stores everything held.
func (c *Cache) Save() error {
	c.merging.Lock()
	defer c.merging.Unlock()
	return c.save()
}

// save is Save for who holds merging: one that began with an older picture
// must not end after one with a newer.
func (c *Cache) save() error {
	if err := c.packNow(); err != nil {
		return fmt.Errorf("store view: %w", err)
	}
	now := c.Now()
	v := c.beside(now, Held{})
	if c.packed != nil {
		base := c.packed.log
		v.FromSequence, v.Entries = base.Len(), now.Log.Entries(base.Len())
		v.FromChange, v.Changes = base.Changed(), now.Log.Changes(base.Changed())
		v.Revocations = now.Log.RevocationsSince(base)
	} else if now.Log != nil {
		v.Entries = now.Log.Entries(0)
		v.Changes = now.Log.Changes(0)
		v.Revocations = now.Log.Revocations()
	}
	if now.Log != nil && now.Log.Err() != nil {
		return now.Log.Err()
	}
	v.Kept = now.Log.Kept()
	v.Leader, v.Facts = nil, c.facts.All()
	v.Formats, _ = c.Formats(0)
	v.Formats = slices.DeleteFunc(v.Formats, func(m *warrenv1.MemberFormat) bool { return !c.known(identity.NodeID(m.GetNode())) })
	data, err := proto.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode view: %w", err)
	}
	if err = c.write(data); errors.Is(err, ErrLater) || outOfFiles(err) {
		c.storeLater()
		return nil
	}
	if err != nil {
		return fmt.Errorf("store view: %w", err)
	}
	return nil
}

// outOfFiles tells whether this process or the system has all the open files that it may. That
// passes when connections close, and a node that ended over it would drop all of them.
func outOfFiles(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// mayWait tells whether Run can store what next has beyond before. In a large mesh machines join
// and renew by the thousand, and a machine that loses such entries only fetches them again.
func (c *Cache) mayWait(before, next Now) bool {
	return c.running.Load() && before.Log != nil && before.Log.Size() > packFrom && next.Log.TakesNothing(before.Log) &&
		string(next.PolicyText) == string(before.PolicyText)
}

// storeLater has Run store the View soon.
func (c *Cache) storeLater() {
	select {
	case c.later <- struct{}{}:
	default:
	}
}

// storeShare bounds how much of its time a large View spends being stored: a
// twentieth.
const storeShare = 20

// laterEvery is how long Run waits with what could not be stored, or may wait.
const laterEvery = 5 * time.Second

// In a large mesh somebody always moves, and each time the whole View is
// written. So Run waits twice as long each time, up to longestWait, until nothing
// has come for quietTime.
const (
	longestWait = 5 * time.Minute
	quietTime   = time.Minute
)

// Run stores facts that came without a change of the log: the first after a
// period, more of them less and less often, and once more at the end.
func (c *Cache) Run(ctx context.Context, period time.Duration) error {
	c.running.Store(true)
	defer c.running.Store(false)
	wait := period
	stored := time.Now()
	later := c.later
	watch := c.facts.Watch()
	var due <-chan time.Time // nil while there is nothing to store
	for {
		select {
		case <-ctx.Done():
			c.running.Store(false) // before the last picture is taken
			return c.Save()
		case <-watch:
			watch = nil
			if time.Since(stored) >= quietTime {
				wait = period
			}
			if due == nil {
				due = time.After(wait)
			}
		case <-later:
			due, later = time.After(laterEvery), nil // further news does not put it off
		case <-due:
			began := time.Now()
			// These are read before Save takes its picture.
			watch = c.facts.Watch()
			due = nil
			later = c.later
			select {
			case <-later:
			default:
			}
			if err := c.Save(); err != nil {
				return err
			}
			stored = time.Now()
			wait = max(min(2*wait, longestWait), storeShare*stored.Sub(began))
		}
	}
}
