package recordings

import (
	"context"
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	recordingv1 "warren/api/warren/recording/v1"
	"warren/feature/recordings/store"
	"warren/internal/retry"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/problem"
)

// tidyEvery is how often a controller reads the audit log and deletes what is too old, while nobody asks.
const tidyEvery = 10 * time.Minute

// keeper is the feature on a controller. It implements RecordingStoreService.
type keeper struct {
	host *host.Host

	mu    sync.Mutex
	store *store.Store // nil until it is first needed
	// documents is the Sequence of the documents when their erasures were last applied to the store.
	documents uint64

	// used and limit are the bytes of the store, as of the last round of run.
	used, limit atomic.Int64
}

// open returns the store, without the recordings that are erased by now.
func (k *keeper) open() (*store.Store, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.store == nil {
		opened, err := store.Open(store.Config{Dir: k.host.Machine.Files.Dir().Fleet("recordings"), Mesh: k.host.Machine.Mesh})
		if err != nil {
			return nil, storeFault(err)
		}
		k.store = opened
	}
	if documents := k.host.Controller.Documents(); documents.Sequence() > k.documents {
		if err := k.store.Erase(host.Erasures(documents)); err != nil {
			return nil, storeFault(err)
		}
		k.documents = documents.Sequence()
	}
	return k.store, nil
}

// openWithNotes is open, with all that the audit log says by now.
func (k *keeper) openWithNotes() (*store.Store, error) {
	s, err := k.open()
	if err != nil {
		return nil, err
	}
	return s, storeFault(s.ReadAudit(k.host.Controller.State().Snapshot().Audit(), k.host.Machine.Retention.Earliest()))
}

func storeFault(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return fault.New(fault.NotFound, "the controller no longer has this recording").Try("warren sessions recordings")
	}
	return fault.New(fault.Unavailable, "the controller cannot use its folder of recordings: %w", err).Try("check that folder and its disk")
}

func (k *keeper) run(ctx context.Context) error {
	k.host.Machine.Retention.Earliest() // so that it notices a jump before the first round
	for retry.Pause(ctx, tidyEvery) {
		s, err := k.open()
		if err != nil {
			return err
		}
		if err := s.Expire(k.host.Machine.Retention.Earliest(), k.retention(), k.host.Controller.State().Snapshot().Audit()); err != nil {
			return storeFault(err)
		}
		if _, err := k.openWithNotes(); err != nil {
			return err
		}
		used, limit := s.Usage()
		k.used.Store(used)
		k.limit.Store(limit)
	}
	return nil
}

func (k *keeper) problems() []problem.Problem {
	room := problem.Limit{
		Word: "recordings", Of: "the recordings", Whose: k.host.Machine.Name(), Then: "the oldest go before their time",
		Hint: "free space on that controller, record fewer sessions, or keep some with warren sessions export",
	}
	return room.Check(k.used.Load(), k.limit.Load())
}

func (k *keeper) receive(_ context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	s, err := k.open()
	if err != nil {
		return nil, err
	}
	receipt, err := s.Receive(b, k.host.Machine.Retention.Latest())
	return receipt, storeFault(err)
}

func (k *keeper) Find(_ context.Context, req *recordingv1.FindRequest) (*recordingv1.FindResponse, error) {
	s, err := k.openWithNotes()
	if err != nil {
		return nil, err
	}
	out, err := s.Find(req)
	if err != nil {
		return nil, storeFault(err)
	}
	out.KeptDays = uint32(k.retention() / day)
	return out, nil
}

func (k *keeper) Index(_ context.Context, req *recordingv1.IndexRequest) (*recordingv1.IndexResponse, error) {
	s, err := k.open()
	if err != nil {
		return nil, err
	}
	out, err := s.Index(req)
	return out, storeFault(err)
}

func (k *keeper) Fetch(_ context.Context, req *recordingv1.FetchRequest) (*recordingv1.FetchResponse, error) {
	s, err := k.open()
	if err != nil {
		return nil, err
	}
	out, err := s.Fetch(req)
	return out, storeFault(err)
}

func (k *keeper) AddKeys(_ context.Context, req *recordingv1.AddKeysRequest) (*recordingv1.AddKeysResponse, error) {
	s, err := k.open()
	if err != nil {
		return nil, err
	}
	return &recordingv1.AddKeysResponse{}, storeFault(s.AddKeys(req))
}
