package store

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// The bytes of log entries in one message are limited to what the link to that controller carries
// quickly. That leaves time for heartbeats between messages, and little to resend after a loss.
const (
	initialBatch = 64 << 10
	minBatch     = 16 << 10
	maxBatch     = 4 << 20

	fastRoundTrip = 200 * time.Millisecond // a full batch that is faster doubles the limit
	slowRoundTrip = time.Second            // a batch that is slower halves the limit
)

// sender is Raft's network transport, with the size of each batch adapted to the link's speed.
type sender struct {
	*raft.NetworkTransport

	mu     sync.Mutex
	limits map[raft.ServerID]int // in bytes
}

// AppendEntries implements raft.Transport. It may shorten args.Entries; Raft treats the omitted
// entries as unsent, and sends them next.
func (s *sender) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if len(args.Entries) == 0 {
		return s.NetworkTransport.AppendEntries(id, target, args, resp)
	}
	// A placeholder has only the term of a compacted entry, and must never be replicated.
	if slices.ContainsFunc(args.Entries, func(e *raft.Log) bool { return e.Type == placeholderType }) {
		return raft.ErrLogNotFound
	}

	limit := s.batchLimit(id)
	n := 1
	size := len(args.Entries[0].Data)
	for n < len(args.Entries) && size+len(args.Entries[n].Data) <= limit {
		size += len(args.Entries[n].Data)
		n++
	}
	full := n < len(args.Entries)
	args.Entries = args.Entries[:n]

	began := time.Now()
	err := s.NetworkTransport.AppendEntries(id, target, args, resp)
	s.adjustLimit(id, limit, full, time.Since(began), err)
	return err
}

func (s *sender) batchLimit(id raft.ServerID) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.limits[id]; n != 0 {
		return n
	}
	return initialBatch
}

// adjustLimit sets the size of the next batch from the duration and result of the last batch.
func (s *sender) adjustLimit(id raft.ServerID, limit int, full bool, took time.Duration, err error) {
	switch {
	case err != nil || took > slowRoundTrip:
		limit = max(limit/2, minBatch)
	case full && took < fastRoundTrip:
		limit = min(2*limit, maxBatch)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.limits[id] = limit
}
