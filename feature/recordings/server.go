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

// cleanupInterval is how often a controller deletes old recordings and reads the audit log, even if
// it gets no requests.
const cleanupInterval = 10 * time.Minute

// server is the part of the feature that runs on a controller. It implements RecordingStoreService.
type server struct {
	host *host.Host

	mu    sync.Mutex
	store *store.Store // nil until it is first needed
	// appliedSequence is the Sequence of the set of documents whose erasures were last applied to
	// the store.
	appliedSequence uint64

	// used and limit are the store's size and its limit in bytes, as of the last cleanup.
	used, limit atomic.Int64
}

// openStore returns the store, after erasing the recordings of any newly offboarded customers.
func (s *server) openStore() (*store.Store, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.store == nil {
		opened, err := store.Open(store.Config{Dir: s.host.Machine.Files.Dir().Fleet("recordings"), Mesh: s.host.Machine.Mesh})
		if err != nil {
			return nil, explainStoreError(err)
		}
		s.store = opened
	}

	if documents := s.host.Controller.Documents(); documents.Sequence() > s.appliedSequence {
		if err := s.store.Erase(host.Erasures(documents)); err != nil {
			return nil, explainStoreError(err)
		}
		s.appliedSequence = documents.Sequence()
	}
	return s.store, nil
}

// openStoreWithNotes is like openStore, but also brings the store up to date with the audit log's
// notes.
func (s *server) openStoreWithNotes() (*store.Store, error) {
	st, err := s.openStore()
	if err != nil {
		return nil, err
	}
	return st, explainStoreError(st.ReadAudit(s.host.Controller.State().Snapshot().Audit(), s.host.Machine.Retention.Earliest()))
}

func explainStoreError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return fault.New(fault.NotFound, "the controller no longer has this recording").Try("warren sessions recordings").Says(fault.Gone)
	}
	return fault.New(fault.Unavailable, "the controller cannot use its folder of recordings: %w", err).Try("check that folder and its disk").Says(fault.ControllerDisk)
}

// cleanupLoop regularly deletes expired recordings and measures the store, until ctx ends.
func (s *server) cleanupLoop(ctx context.Context) error {
	// Read the retention clock once, so that it notices if the time jumps before the first round.
	s.host.Machine.Retention.Earliest()

	for retry.Pause(ctx, cleanupInterval) {
		st, err := s.openStore()
		if err != nil {
			return err
		}
		if err := st.Expire(s.host.Machine.Retention.Earliest(), s.currentRetention(), s.host.Controller.State().Snapshot().Audit()); err != nil {
			return explainStoreError(err)
		}
		// This call serves only to read the audit log's new notes into the store.
		if _, err := s.openStoreWithNotes(); err != nil {
			return err
		}

		used, limit := st.Usage()
		s.used.Store(used)
		s.limit.Store(limit)
	}
	return nil
}

// problems warns when the recordings are about to run out of room.
func (s *server) problems() []problem.Problem {
	storageLimit := problem.Limit{
		Word: "recordings", Of: "the recordings", Whose: s.host.Machine.Name(), Then: "the oldest go before their time",
		Hint: "free space on that controller, record fewer sessions, or keep some with warren sessions export",
	}
	return storageLimit.Check(s.used.Load(), s.limit.Load())
}

func (s *server) receiveBatch(_ context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	st, err := s.openStore()
	if err != nil {
		return nil, err
	}
	receipt, err := st.Receive(b, s.host.Machine.Retention.Latest())
	return receipt, explainStoreError(err)
}

// Find implements RecordingStoreService.
func (s *server) Find(_ context.Context, req *recordingv1.FindRequest) (*recordingv1.FindResponse, error) {
	st, err := s.openStoreWithNotes()
	if err != nil {
		return nil, err
	}
	out, err := st.Find(req)
	if err != nil {
		return nil, explainStoreError(err)
	}
	out.KeptDays = uint32(s.currentRetention() / day)
	return out, nil
}

// Index implements RecordingStoreService.
func (s *server) Index(_ context.Context, req *recordingv1.IndexRequest) (*recordingv1.IndexResponse, error) {
	st, err := s.openStore()
	if err != nil {
		return nil, err
	}
	out, err := st.Index(req)
	return out, explainStoreError(err)
}

// Fetch implements RecordingStoreService.
func (s *server) Fetch(_ context.Context, req *recordingv1.FetchRequest) (*recordingv1.FetchResponse, error) {
	st, err := s.openStore()
	if err != nil {
		return nil, err
	}
	out, err := st.Fetch(req)
	return out, explainStoreError(err)
}

// AddKeys implements RecordingStoreService.
func (s *server) AddKeys(_ context.Context, req *recordingv1.AddKeysRequest) (*recordingv1.AddKeysResponse, error) {
	st, err := s.openStore()
	if err != nil {
		return nil, err
	}
	return &recordingv1.AddKeysResponse{}, explainStoreError(st.AddKeys(req))
}
