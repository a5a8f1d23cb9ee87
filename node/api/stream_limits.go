package api

import (
	"context"
	"sync"

	"warren/mesh/identity"
	"warren/node/fault"
)

// Limits on a controller's long-lived streams of one kind. A member needs only one; the others
// allow for broken streams that have not been noticed yet.
const (
	maxStreamsPerMember = 4
	maxStreams          = 16384
)

// streamSet tracks the open streams of one kind, by member.
type streamSet struct {
	mu      sync.Mutex
	members map[identity.NodeID][]*trackedStream // the oldest first
	total   int
}

type trackedStream struct{ cancel context.CancelCauseFunc }

// Follow registers a member's stream of state updates, and returns the context for serving it. If
// the member is at its limit, the context of its oldest stream is cancelled with a fault.Error as
// the cause. The caller must call leave when the stream has ended.
func (r *Rates) Follow(ctx context.Context, id identity.NodeID) (_ context.Context, leave func(), err error) {
	if err := r.Allow(ctx, id); err != nil {
		return nil, nil, err
	}
	return r.follows.add(ctx, id)
}

// Attend registers a member's heartbeat stream, under the same rules but with a separate count.
func (r *Rates) Attend(ctx context.Context, id identity.NodeID) (_ context.Context, leave func(), err error) {
	if err := r.Allow(ctx, id); err != nil {
		return nil, nil, err
	}
	return r.heartbeats.add(ctx, id)
}

func (s *streamSet) add(ctx context.Context, id identity.NodeID) (_ context.Context, leave func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.members == nil {
		s.members = map[identity.NodeID][]*trackedStream{}
	}

	live := s.members[id]
	switch {
	case len(live) >= maxStreamsPerMember:
		live[0].cancel(fault.New(fault.Unavailable, "node %s follows in %d newer streams", id.Short(), maxStreamsPerMember))
		s.remove(id, live[0])
	case s.total >= maxStreams:
		return nil, nil, fault.New(fault.Unavailable, "this controller already serves %d streams", maxStreams).
			Try("another controller, or again in a moment")
	}

	ctx, cancel := context.WithCancelCause(ctx)
	stream := &trackedStream{cancel}
	s.members[id] = append(s.members[id], stream)
	s.total++

	return ctx, func() {
		cancel(nil)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.remove(id, stream)
	}, nil
}

// remove forgets a stream if it is still tracked. The caller holds mu.
func (s *streamSet) remove(id identity.NodeID, gone *trackedStream) {
	live := s.members[id]
	for i, have := range live {
		if have == gone {
			s.total--
			if len(live) == 1 {
				delete(s.members, id)
				return
			}
			s.members[id] = append(live[:i:i], live[i+1:]...)
			return
		}
	}
}
