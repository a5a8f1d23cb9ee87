package sessions

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/presence"
	"warren/session"
	"warren/session/broker"
	"warren/session/shell"
)

// openedSessions are the live sessions that this node opened.
type openedSessions struct {
	mu   sync.Mutex
	byID map[session.ID]*openedSession
}

func newOpenedSessions() *openedSessions {
	return &openedSessions{byID: map[session.ID]*openedSession{}}
}

// openedSession is one entry of openedSessions.
type openedSession struct {
	owner *openedSessions
	conn  *broker.Conn
	info  *warrenv1.Session // guarded by owner.mu; replaced, never modified
	end   context.CancelCauseFunc
	// heldOn is the name of the device if it holds a terminal that outlives the session, and
	// otherwise nil.
	heldOn atomic.Pointer[string]
}

// errEndedHere is the cause of a session's end if a person on this machine asked for it.
var errEndedHere = fault.New(fault.Denied, "the session was ended from this machine").Says(fault.EndedHere)

func (o *openedSessions) add(info *warrenv1.Session, conn *broker.Conn, end context.CancelCauseFunc) *openedSession {
	entry := &openedSession{owner: o, conn: conn, info: info, end: end}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.byID[conn.ID()] = entry
	return entry
}

func (o *openedSession) remove() {
	o.owner.mu.Lock()
	defer o.owner.mu.Unlock()
	delete(o.owner.byID, o.conn.ID())
}

// updatePath records the session's current network path, and reports whether the path has changed.
func (o *openedSession) updatePath(path *warrenv1.Path) bool {
	o.owner.mu.Lock()
	defer o.owner.mu.Unlock()

	before := o.info.GetPath()
	if presence.SameWay(before, path) {
		return false
	}

	next := proto.CloneOf(o.info)
	next.Path = path
	o.info = next
	return true
}

func (o *openedSessions) list() (out []*warrenv1.Session) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, entry := range o.byID {
		out = append(out, entry.info)
	}
	return out
}

func (o *openedSessions) findByID(id session.ID) *openedSession {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.byID[id]
}

// endByID ends the session with the given ID, and reports whether it existed.
func (o *openedSessions) endByID(id session.ID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	entry, ok := o.byID[id]
	if ok {
		entry.end(errEndedHere)
	}
	return ok
}

// describeOutgoing returns the entry that lists show for a session that this node has opened.
func (ss *Sessions) describeOutgoing(ctx context.Context, conn *broker.Conn, to destination, req client.SessionRequest, path *warrenv1.Path) *warrenv1.Session {
	out := &warrenv1.Session{
		Id: conn.ID().String(), Verb: req.Verb, Device: to.name(), OsUser: req.User, Since: time.Now().UnixMilli(),
		Path: path, Direction: "out", Detail: req.Detail, Transport: string(conn.Transport()),
	}
	if to.host != nil {
		out.Detail = strings.TrimPrefix(req.Detail+", "+to.host.Endpoint(req.Verb)+" through "+to.device.Name, ", ")
	}
	if t, err := ss.caller.Who(ctx); err == nil {
		out.Technician = t.Name
	}
	return out
}

// pathCheckInterval is how often a session checks its network path.
const pathCheckInterval = 5 * time.Second

// pathPingTimeout is how long the device has to answer a path check. It allows for a satellite link
// that loses pings.
const pathPingTimeout = 3 * time.Second

// watchPath calls onPathChange whenever the session takes another network path, until ctx ends.
func (ss *Sessions) watchPath(ctx context.Context, d trust.Device, entry *openedSession, onPathChange func(*warrenv1.Path) error) error {
	if d.ID == ss.machine.ID {
		return nil
	}

	for {
		if !retry.Pause(ctx, pathCheckInterval) {
			return nil
		}
		path, ok := ss.probePath(ctx, d)
		if !ok || !entry.updatePath(path) {
			continue
		}
		if err := onPathChange(path); err != nil {
			return err
		}
	}
}

// probePath pings d and returns the network path to it. The boolean is false if d is not a peer, or
// if ctx has ended.
func (ss *Sessions) probePath(ctx context.Context, d trust.Device) (*warrenv1.Path, bool) {
	for _, p := range ss.machine.Plan().Mesh.Peers {
		if p.ID == d.ID {
			pingCtx, cancel := context.WithTimeout(ctx, pathPingTimeout)
			defer cancel()
			path := ss.peers.Ask(pingCtx, p).Wire()
			return path, ctx.Err() == nil
		}
	}
	return nil, false
}

// List implements SessionService.
func (s sessionService) List(ctx context.Context, _ *warrenv1.ListSessionsRequest) (*warrenv1.ListSessionsResponse, error) {
	return &warrenv1.ListSessionsResponse{Sessions: client.WithDetached(s.sessions.Live(), s.sessions.localTerminals(ctx), "in")}, nil
}

// Live returns the sessions that this node has opened or serves, the oldest first.
func (ss *Sessions) Live() []*warrenv1.Session {
	sessions := ss.refreshForwardDetails(ss.opened.list())
	if ss.Rooms != nil {
		sessions = append(sessions, ss.Rooms.Sessions()...)
	}

	if ss.broker != nil {
		self, _ := ss.machine.Trust().Device(ss.machine.ID)
		for _, incoming := range ss.broker.Sessions() {
			if incoming.Ending || ss.opened.findByID(incoming.ID) != nil {
				continue // it is ending, or is already listed as outgoing
			}
			sessions = append(sessions, describeIncoming(incoming, self.Name))
		}
	}

	slices.SortFunc(sessions, func(a, b *warrenv1.Session) int {
		return cmp.Or(cmp.Compare(a.GetSince(), b.GetSince()), strings.Compare(a.GetId(), b.GetId()), strings.Compare(a.GetDirection(), b.GetDirection()))
	})
	return sessions
}

// End implements SessionService. Any caller who may use the node at all may end a session on this
// machine.
func (s sessionService) End(ctx context.Context, req *warrenv1.EndSessionRequest) (*warrenv1.EndSessionResponse, error) {
	ss := s.sessions
	id, err := session.ParseID(req.GetId())
	if err != nil {
		return nil, fault.New(fault.Invalid, "%.40q is not the ID of a session", req.GetId()).Try("warren sessions")
	}

	// If the session carries a forward, end the forward. A kept forward is thus removed from the
	// state file before the call returns, whatever happens next.
	if _, err := ss.forwards.End(id.String()); fault.KindOf(err) != fault.NotFound {
		return &warrenv1.EndSessionResponse{}, err
	}

	// Before the session ends, note whether it can have a held terminal, and on which device. Only
	// a shell can have one.
	isOtherVerb := slices.ContainsFunc(ss.Live(), func(o *warrenv1.Session) bool { return o.GetId() == id.String() && o.GetVerb() != shell.Verb })
	heldOn := ""
	if entry := ss.opened.findByID(id); entry != nil && entry.heldOn.Load() != nil {
		heldOn = *entry.heldOn.Load()
	}

	// The session may be one that this node opened, one that it serves, or both.
	endedOutgoing := ss.opened.endByID(id)
	var endedIncoming *warrenv1.Session
	if ss.broker != nil {
		endedIncoming, err = ss.endServed(ctx, id, session.ReasonEnded)
	}

	endedTerminal := false
	// A shell on another device may have left a held terminal there. If the session was still open,
	// heldOn tells whether it has one. Otherwise the devices have to be asked.
	mayBeHeld := endedIncoming == nil && !isOtherVerb
	if mayBeHeld && (heldOn != "" || !endedOutgoing) {
		endedTerminal, err = ss.endRemoteTerminal(ctx, id.String(), heldOn)
	}
	if err != nil {
		return nil, fault.New(fault.KindOf(err), "the session is disconnected, but its terminal may still be running: %w", err).
			Try("warren shell --list, then end it again")
	}

	if !endedTerminal && !endedOutgoing && endedIncoming == nil {
		return nil, fault.New(fault.NotFound, "there is no open session %s on this machine", id).Says(fault.Gone)
	}
	return &warrenv1.EndSessionResponse{}, nil
}
