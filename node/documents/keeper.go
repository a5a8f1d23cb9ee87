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

// retryAfter is how long Run waits after a failure.
const retryAfter = 5 * time.Second

// Config of a Keeper.
type Config struct {
	// State is the replica's.
	State func() *state.State
	// Trust is the trust log of this machine's View; nil while it has none.
	Trust func() *trust.Log
	Key   identity.NodeKey
	// File is where the copy is kept.
	File    string
	Propose func(context.Context, proto.Message) (uint64, error)
	Log     *slog.Logger
}

// Keeper holds the newest documents that this controller has seen.
type Keeper struct {
	cfg Config

	mu   sync.Mutex
	held held
}

// held is a set with its documents unsealed. It is immutable.
type held struct {
	document.Set
	// opened has those newest versions that this controller can read, by hash.
	opened map[[32]byte]*fleetv1.Document
	// sealed are the newest versions that have secrets.
	sealed []*document.Version
}

// New reads the copy, and does without one that it cannot use.
func New(cfg Config) *Keeper {
	cfg.Log = cfg.Log.With("part", "documents")
	k := &Keeper{cfg: cfg}
	set, err := k.load()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Log.Warn("copy of the documents was not used", "err", err)
	}
	k.advance(set)
	return k
}

func (k *Keeper) load() (document.Set, error) {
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

func (k *Keeper) now() held { return k.advance(k.cfg.State().Snapshot().Documents()) }

// Set is the newest that this controller has seen.
func (k *Keeper) Set() document.Set { return k.now().Set }

// advance takes set over if it is newer than the one held.
func (k *Keeper) advance(set document.Set) held {
	k.mu.Lock()
	defer k.mu.Unlock()
	if set.Sequence() <= k.held.Sequence() {
		return k.held
	}
	next := held{Set: set, opened: map[[32]byte]*fleetv1.Document{}}
	for v := range set.Newest() {
		if kind, _ := document.KindOf(v.Kind); !kind.InRoster {
			continue
		}
		if v.Sealed() {
			next.sealed = append(next.sealed, v)
		}
		if d := k.held.opened[v.Hash]; d != nil {
			next.opened[v.Hash] = d
		} else if body, err := v.Unseal(k.cfg.Key); err == nil { // else Problems tells
			next.opened[v.Hash] = &fleetv1.Document{
				Kind: v.Kind, Name: v.Name, Revision: v.Revision, Author: v.Author, Time: v.Time.UnixMilli(), Body: body,
				Customer: v.Customer,
			}
		}
	}
	k.held = next
	return next
}

// InForce lists the documents that count at that time, unsealed, by kind and name,
// of the kinds that rosters have. They are shared: an unchanged document is the same
// pointer in every call.
func (k *Keeper) InForce(now time.Time) []*fleetv1.Document {
	var out []*fleetv1.Document
	h := k.now()
	for v := range h.Newest() {
		if d := h.opened[v.Hash]; d != nil && v.InForce(now) {
			out = append(out, d)
		}
	}
	return out
}

// Run keeps the copy current and seals secrets to new controllers, until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	var saved uint64
	save := func(context.Context) error {
		set := k.now().Set
		if set.Sequence() == saved {
			return nil
		}
		err := k.save(set)
		if err == nil {
			saved = set.Sequence()
		}
		return err
	}
	// Apart, because sealing waits for a leader.
	var wait sync.WaitGroup
	wait.Go(func() { k.follow(ctx, save) })
	k.follow(ctx, k.reseal)
	wait.Wait()
	return nil
}

// follow calls step after every change of the state, and again while it fails.
func (k *Keeper) follow(ctx context.Context, step func(context.Context) error) {
	for failing := false; ; {
		changed := k.cfg.State().Watch()
		err := step(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			k.cfg.Log.Warn("documents were not saved or passed on", "err", err)
		}
		var retry <-chan time.Time
		if failing = err != nil; failing {
			changed = nil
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

func (k *Keeper) save(set document.Set) error {
	raw, err := proto.Marshal(set.Snapshot())
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(k.cfg.File), 0o700); err != nil {
		return err
	}
	return platform.WriteFile(k.cfg.File, raw, 0o600)
}

func (k *Keeper) reseal(ctx context.Context) error {
	h := k.now()
	log := k.cfg.State().Log()
	newest := k.cfg.Trust()
	if log == nil || newest == nil {
		return nil
	}
	// A replica that reads its log anew still lists controllers that were removed.
	if newest.Len() >= log.Len() {
		log = newest
	}
	for _, v := range h.sealed {
		if h.opened[v.Hash] == nil || !log.IsController(k.cfg.Key.ID()) {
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
