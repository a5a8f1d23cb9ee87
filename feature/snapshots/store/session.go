package store

import (
	"context"
	"crypto/rand"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
)

const (
	// maxSessions bounds the machines that are backed up at one time. The others wait.
	maxSessions = 32
	// waitStep is how often those who wait look again.
	waitStep = time.Second / 4
	// connections is how many restic opens.
	connections = 5
)

type rights int

const (
	reading rights = iota
	appending
	// maintaining is the store's own restic.
	maintaining
)

// session is one machine's access to one repository.
type session struct {
	place
	rights rights
	peer   identity.NodeID
	access *snapshotv1.Access
	// plan is that of a backup, and permit the ID of a restore's.
	plan, permit string
	// ended, if set, is called when the session is over.
	ended func()

	ownUploads slots
	// stored is the repository's size in bytes, and seen the time of the last request.
	stored, seen atomic.Int64
	failures     atomic.Int32
	// preparing is set while the machine waits for its token, and so cannot be heard from.
	preparing atomic.Bool
	// created has the snapshots that this session has added, by ID.
	created sync.Map
	// running aborts each request that is being answered. It is guarded by Stores.mu.
	running map[*http.Request]func()
}

// inUse needs mu.
func (s *Stores) inUse(r *repository) bool {
	if r.requests > 0 {
		return true
	}
	for _, open := range s.sessions {
		if open.repository == r {
			return true
		}
	}
	return false
}

// admit gives a session its token. A backup waits for a verification, and a restore interrupts one.
// A machine makes one backup at a time, so a new one replaces what a crash has left of the last.
func (s *Stores) admit(ctx context.Context, next *session) error {
	next.access.Token, next.ownUploads = rand.Text(), make(slots, connections)
	next.running = map[*http.Request]func(){}
	for {
		next.seen.Store(time.Now().UnixNano())
		s.mu.Lock()
		for _, open := range s.sessions {
			if next.rights == appending && open.rights == appending && open.peer == next.peer {
				s.drop(open)
			}
		}
		free := next.interrupt == nil && (next.rights == reading || len(s.sessions) < maxSessions)
		if free {
			s.sessions[next.access.GetToken()] = next
		} else if next.rights == reading {
			next.interrupt(fault.New(fault.Conflict, "a restore has interrupted the verification").Try("again when it is done"))
		}
		s.mu.Unlock()
		if free {
			return nil
		}
		if !retry.Pause(ctx, waitStep) {
			return ctx.Err()
		}
	}
}

// session finds the one of a token, if it is the caller's.
func (s *Stores) session(ctx context.Context, token string) (*session, error) {
	from, _ := peertls.PeerFrom(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	open := s.sessions[token]
	if open == nil || open.peer != from.ID {
		return nil, fault.New(fault.Unavailable, "the store has restarted, or has not heard from the machine for too long").Try("again")
	}
	open.seen.Store(time.Now().UnixNano())
	return open, nil
}

// drop ends a session's token and its requests, so that no upload arrives between a check and
// its prune. It needs mu.
func (s *Stores) drop(open *session) {
	delete(s.sessions, open.access.GetToken())
	for _, abort := range open.running {
		abort()
	}
}

func (s *Stores) end(open *session) {
	s.mu.Lock()
	s.drop(open)
	s.mu.Unlock()
	if open.ended != nil {
		open.ended()
	}
}

// expire ends the sessions of machines that have gone silent.
func (s *Stores) expire() {
	var idle []*session
	s.mu.Lock()
	for _, open := range s.sessions {
		if !open.preparing.Load() && time.Since(time.Unix(0, open.seen.Load())) > member.Idle {
			idle = append(idle, open)
		}
	}
	s.mu.Unlock()
	for _, open := range idle {
		s.end(open)
	}
}

// ServeRepository answers below member.RepositoryPath. The token alone names the repository.
func (s *Stores) ServeRepository(w http.ResponseWriter, r *http.Request) {
	open, err := s.session(r.Context(), r.Header.Get(member.TokenHeader))
	if err != nil {
		restic.Refuse(w, err)
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	s.mu.Lock()
	current := s.sessions[open.access.GetToken()] == open
	open.requests++
	open.running[r] = func() {
		cancel()
		conn := http.NewResponseController(w)
		_, _ = conn.SetReadDeadline(time.Now()), conn.SetWriteDeadline(time.Now()) // the connection may be gone
	}
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		open.requests--
		delete(open.running, r)
	}()
	if !current {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	http.StripPrefix(strings.TrimSuffix(member.RepositoryPath, "/"), open).ServeHTTP(w, r.WithContext(ctx))
}
