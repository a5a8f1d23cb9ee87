package documents

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/platform"
)

// Documents are signed settings, such as alert rules, that controllers replicate through Raft. A
// document with secrets is sealed: its text is encrypted, and the key is stored once for each
// controller. A new controller therefore needs another controller to seal those keys to it.

// retryAfter is how long Run waits after a failure.
const retryAfter = 5 * time.Second

// Config configures a Keeper.
type Config struct {
	// State returns the state of this controller's Raft replica.
	State func() *state.State
	// Trust returns this machine's own copy of the trust log, or nil if there is none yet. Unlike
	// the replica's copy, it does not have to be replayed after a restart.
	Trust func() *trust.Log
	Key   identity.NodeKey
	// File is the path of the copy on disk.
	File string
	// Propose commits a command through Raft.
	Propose func(context.Context, proto.Message) (uint64, error)
	Log     *slog.Logger
}

// Keeper holds the newest signed documents that this controller has seen. It keeps a copy on disk,
// which serves after a restart until the replica has caught up.
type Keeper struct {
	cfg Config

	mu     sync.Mutex
	newest unsealedSet
}

// unsealedSet is a set of documents together with their decrypted bodies. It is immutable.
type unsealedSet struct {
	document.Set
	// decrypted maps the hash of each newest version to its document, if this controller can
	// decrypt it.
	decrypted map[[32]byte]*fleetv1.Document
	// sealed lists the newest versions that have secrets.
	sealed []*document.Version
}

// New returns a Keeper that starts from the copy on disk. It logs and ignores an unusable copy.
func New(cfg Config) *Keeper {
	cfg.Log = cfg.Log.With("part", "documents")
	k := &Keeper{cfg: cfg}
	set, err := k.loadCopy()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Log.Warn("copy of the documents was not used", "err", err)
	}
	k.adoptIfNewer(set)
	return k
}

func (k *Keeper) loadCopy() (document.Set, error) {
	raw, _, err := platform.ReadFile(k.cfg.File)
	log := k.cfg.Trust()
	if err != nil || log == nil {
		return document.Set{}, err
	}

	var m warrenv1.DocumentSnapshot
	if err := proto.Unmarshal(raw, &m); err != nil {
		return document.Set{}, err
	}
	return document.Restore(&m, log)
}

func (k *Keeper) currentSet() unsealedSet {
	return k.adoptIfNewer(k.cfg.State().Snapshot().Documents())
}

// Set returns the newest documents that this controller has seen.
func (k *Keeper) Set() document.Set { return k.currentSet().Set }

// adoptIfNewer replaces the Keeper's documents by set if set is newer, and returns the newest
// documents.
func (k *Keeper) adoptIfNewer(set document.Set) unsealedSet {
	k.mu.Lock()
	defer k.mu.Unlock()
	if set.Sequence() <= k.newest.Sequence() { // the sequence counts the changes that led to a set
		return k.newest
	}

	next := unsealedSet{Set: set, decrypted: map[[32]byte]*fleetv1.Document{}}
	for v := range set.Newest() {
		// Only the kinds that the controller's own features use (InRoster) need decrypting.
		if kind, _ := document.KindOf(v.Kind); !kind.InRoster {
			continue
		}
		if v.Sealed() {
			next.sealed = append(next.sealed, v)
		}
		if d := k.newest.decrypted[v.Hash]; d != nil {
			next.decrypted[v.Hash] = d
		} else if body, err := v.Unseal(k.cfg.Key); err == nil { // Problems reports a failure
			next.decrypted[v.Hash] = &fleetv1.Document{
				Kind: v.Kind, Name: v.Name, Revision: v.Revision, Author: v.Author, Time: v.Time.UnixMilli(), Body: body,
				Customer: v.Customer,
			}
		}
	}

	k.newest = next
	return next
}

// InForce returns the decrypted documents that are in force at now, sorted by kind and name. It
// includes only the kinds that the controller's own features use. The documents are shared: an
// unchanged document is the same pointer in every call.
func (k *Keeper) InForce(now time.Time) []*fleetv1.Document {
	var out []*fleetv1.Document
	current := k.currentSet()
	for v := range current.Newest() {
		if d := current.decrypted[v.Hash]; d != nil && v.InForce(now) {
			out = append(out, d)
		}
	}
	return out
}

// Run keeps the copy on disk current and seals secrets to new controllers, until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	var savedSequence uint64
	save := func(context.Context) error {
		set := k.currentSet().Set
		if set.Sequence() == savedSequence {
			return nil
		}
		err := k.saveCopy(set)
		if err == nil {
			savedSequence = set.Sequence()
		}
		return err
	}

	// Saving has its own goroutine, because sealing waits for a leader.
	var wait sync.WaitGroup
	wait.Go(func() { k.runOnChange(ctx, save) })
	k.runOnChange(ctx, k.sealToNewControllers)
	wait.Wait()
	return nil
}

// runOnChange calls step after every change of the state, and retries while it fails.
func (k *Keeper) runOnChange(ctx context.Context, step func(context.Context) error) {
	for failing := false; ; {
		changed := k.cfg.State().Watch()
		err := step(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			k.cfg.Log.Warn("documents were not saved or passed on", "err", err)
		}

		var retry <-chan time.Time
		failing = err != nil
		if failing {
			changed = nil // wait out the pause, even if the state changes
			retry = time.After(retryAfter)
		}

		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-retry:
		}
	}
}

func (k *Keeper) saveCopy(set document.Set) error {
	raw, err := proto.Marshal(set.Snapshot())
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(k.cfg.File), 0o700); err != nil {
		return err
	}
	return platform.WriteFile(k.cfg.File, raw, 0o600)
}

// sealToNewControllers encrypts the keys of sealed documents for the controllers that lack them.
func (k *Keeper) sealToNewControllers(ctx context.Context) error {
	current := k.currentSet()
	log := k.cfg.State().Log()
	cachedLog := k.cfg.Trust()
	if log == nil || cachedLog == nil {
		return nil
	}

	// A replica that is replaying its log still lists controllers that were removed.
	if cachedLog.Len() >= log.Len() {
		log = cachedLog
	}

	for _, v := range current.sealed {
		// Only a current controller that can read the document may pass its key on.
		if current.decrypted[v.Hash] == nil || !log.IsController(k.cfg.Key.ID()) {
			continue
		}
		keys, err := v.Reseal(k.cfg.Key, log)
		if err != nil {
			return err
		}
		for _, key := range keys {
			if _, err := k.cfg.Propose(ctx, &warrenv1.DocumentChanged{Change: &warrenv1.DocumentChanged_Key{Key: key}}); err != nil {
				return err
			}
		}
	}
	return nil
}
