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
	// maxSessions is the number of open sessions at which a new backup has to wait. Restores ignore
	// this limit.
	maxSessions = 32
	// pollInterval is how often a waiting session or verification checks whether it may begin.
	pollInterval = time.Second / 4
	// resticConnections is how many connections one restic opens to its server.
	resticConnections = 5
)

// rights says what a session may do in its repository.
type rights int

const (
	// readRights are for the target of a restore.
	readRights rights = iota
	// appendRights are for a machine that is being backed up.
	appendRights
	// maintainRights are for the store's own restic, which may also replace and delete files.
	maintainRights
	// deleteRights mark the session that is held while the whole repository is deleted. Its token
	// is never handed out.
	deleteRights
)

// session is one machine's access to one repository. It serves restic's REST protocol.
type session struct {
	repository
	rights rights
	// peer is the only machine that may use the session's token, which is access.Token.
	peer   identity.NodeID
	access *snapshotv1.Access
	// plan is the name of a backup's plan, and permitID the ID of a restore's permit.
	plan, permitID string
	// onEnd, if set, is called when the session ends.
	onEnd func()

	// uploadSlots limits how many of the slots in Stores.uploadSlots this session can hold.
	uploadSlots semaphore
	// storedBytes is the repository's size, including the uploads that are under way.
	storedBytes atomic.Int64
	// lastRequest is the time of the last request, in Unix nanoseconds.
	lastRequest atomic.Int64
	// failures counts the errors of the disk or bucket since the last successful upload or
	// download.
	failures atomic.Int32
	// failingSince is the time of the first of those errors, in Unix nanoseconds.
	failingSince atomic.Int64
	// failedReads has the errors of each file that could not be read. It is guarded by Stores.mu.
	failedReads map[object][]error
	// preparing is set while the machine waits for its token. It cannot send requests until then, so
	// the session does not count as idle.
	preparing atomic.Bool
	// createdSnapshots is the set of the IDs of the snapshots that this session has uploaded.
	createdSnapshots sync.Map
	// abortFuncs maps each request in progress to a function that aborts it. It is guarded by
	// Stores.mu.
	abortFuncs map[*http.Request]func()
}

// inUseLocked reports whether a repository has a session, or a request that is still being answered.
// The caller holds mu.
func (s *Stores) inUseLocked(state *repositoryState) bool {
	if state.activeRequests > 0 {
		return true
	}
	for _, sess := range s.sessions {
		if sess.repositoryState == state {
			return true
		}
	}
	return false
}

// admitSession gives a new session its token, and waits until the session may begin.
func (s *Stores) admitSession(ctx context.Context, sess *session) error {
	sess.access.Token = rand.Text()
	sess.uploadSlots = make(semaphore, resticConnections)
	sess.abortFuncs = map[*http.Request]func(){}

	for {
		sess.lastRequest.Store(time.Now().UnixNano())
		if admitted := s.tryAdmit(sess); admitted {
			return nil
		}
		if !retry.Pause(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}

// tryAdmit registers a session if it may begin now, and reports whether it did. A backup has to
// wait while its repository is being verified, and while maxSessions are open. A deletion waits for
// the same, and also until the repository is not in use. A restore cancels the verification, and
// waits only for it to stop.
func (s *Stores) tryAdmit(sess *session) (admitted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// A machine makes one backup at a time, so an earlier backup session of the same machine is
	// left over from a crash.
	for _, other := range s.sessions {
		if sess.rights == appendRights && other.rights == appendRights && other.peer == sess.peer {
			s.dropSessionLocked(other)
		}
	}

	isRestore := sess.rights == readRights
	if sess.cancelVerification != nil {
		if isRestore {
			sess.cancelVerification(fault.New(fault.Conflict, "a restore has interrupted the verification").Try("again when it is done").Says(fault.StoreBusy))
		}
		return false
	}
	if sess.rights == deleteRights && s.inUseLocked(sess.repositoryState) {
		return false
	}
	if !isRestore && len(s.sessions) >= maxSessions {
		return false
	}

	s.sessions[sess.access.GetToken()] = sess
	return true
}

// useToken returns the session of a token, if the token was issued to the caller. It also restarts
// the session's idle time.
func (s *Stores) useToken(ctx context.Context, token string) (*session, error) {
	from, _ := peertls.PeerFrom(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	sess := s.sessions[token]
	if sess == nil || sess.peer != from.ID {
		return nil, fault.New(fault.Unavailable, "the store has restarted, or has not heard from the machine for too long").Try("again")
	}
	sess.lastRequest.Store(time.Now().UnixNano())
	return sess, nil
}

// dropSessionLocked revokes a session's token and aborts its requests, so that no upload arrives between a
// verification's check and its prune. The caller holds mu.
func (s *Stores) dropSessionLocked(sess *session) {
	delete(s.sessions, sess.access.GetToken())
	for _, abort := range sess.abortFuncs {
		abort()
	}
}

// endSession drops a session, and calls its onEnd.
func (s *Stores) endSession(sess *session) {
	s.mu.Lock()
	s.dropSessionLocked(sess)
	s.mu.Unlock()
	if sess.onEnd != nil {
		sess.onEnd()
	}
}

// endIdleSessions ends the sessions whose token has not been used for member.TokenIdleTimeout.
func (s *Stores) endIdleSessions() {
	var idle []*session
	s.mu.Lock()
	for _, sess := range s.sessions {
		if !sess.preparing.Load() && time.Since(time.Unix(0, sess.lastRequest.Load())) > member.TokenIdleTimeout {
			idle = append(idle, sess)
		}
	}
	s.mu.Unlock()

	for _, sess := range idle {
		s.endSession(sess)
	}
}

// ServeRepository serves restic's REST protocol below member.RepositoryPath. The token alone selects
// the repository.
func (s *Stores) ServeRepository(w http.ResponseWriter, r *http.Request) {
	sess, err := s.useToken(r.Context(), r.Header.Get(member.TokenHeader))
	if err != nil {
		restic.Refuse(w, err)
		return
	}

	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	s.mu.Lock()
	stillOpen := s.sessions[sess.access.GetToken()] == sess // it may have been dropped since useToken
	sess.activeRequests++
	sess.abortFuncs[r] = func() {
		cancel()
		// The deadlines also end a blocked read or write. Setting them fails only if the connection
		// is gone.
		conn := http.NewResponseController(w)
		_ = conn.SetReadDeadline(time.Now())
		_ = conn.SetWriteDeadline(time.Now())
	}
	s.mu.Unlock()

	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		sess.activeRequests--
		delete(sess.abortFuncs, r)
	}()

	if !stillOpen {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	http.StripPrefix(strings.TrimSuffix(member.RepositoryPath, "/"), sess).ServeHTTP(w, r.WithContext(ctx))
}
