package store

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// How many bytes of the log go to another controller in one message: what its
// link carries in a moment, so that heartbeats find room between two of them and
// little is sent again where one is lost.
const (
	firstBatch   = 64 << 10
	leastBatch   = 16 << 10
	mostBatch    = 4 << 20
	quick, tardy = 200 * time.Millisecond, time.Second // double it below, halve it above
)

// sender is Raft's transport with messages that fit the link.
type sender struct {
	*raft.NetworkTransport

	mu    sync.Mutex
	batch map[raft.ServerID]int
}

// AppendEntries implements raft.Transport. What it leaves out of args Raft takes
// as not sent yet, and asks for next.
func (s *sender) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if len(args.Entries) == 0 {
		return s.NetworkTransport.AppendEntries(id, target, args, resp)
	}
	if slices.ContainsFunc(args.Entries, func(e *raft.Log) bool { return e.Type == standIn }) {
		return raft.ErrLogNotFound
	}
	limit := s.limit(id)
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
	s.learn(id, limit, full, time.Since(began), err)
	return err
}

func (s *sender) limit(id raft.ServerID) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.batch[id]; n != 0 {
		return n
	}
	return firstBatch
}

// learn sets the size of the next message by how the last one went.
func (s *sender) learn(id raft.ServerID, limit int, full bool, took time.Duration, err error) {
	switch {
	case err != nil || took > tardy:
		limit = max(limit/2, leastBatch)
	case full && took < quick:
		limit = min(2*limit, mostBatch)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.batch[id] = limit
}
