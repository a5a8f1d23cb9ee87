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
	live map[session.ID]*opened
}

// newOpenedSessions is empty.
func newOpenedSessions() *openedSessions { return &openedSessions{live: map[session.ID]*opened{}} }

// opened is one of them; its info is guarded by the list's mutex.
type opened struct {
	list *openedSessions
	conn *broker.Conn
	info *warrenv1.Session // replaced whole, never changed
	end  context.CancelCauseFunc
	// heldOn names the device, if it holds a terminal that outlives the session.
	heldOn atomic.Pointer[string]
}

// errEndedHere ends a session of this node at a person's word.
var errEndedHere = fault.New(fault.Denied, "the session was ended from this machine").Says(fault.EndedHere)

func (o *openedSessions) add(info *warrenv1.Session, conn *broker.Conn, end context.CancelCauseFunc) *opened {
	own := &opened{list: o, conn: conn, info: info, end: end}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.live[conn.ID()] = own
	return own
}

func (o *opened) remove() {
	o.list.mu.Lock()
	defer o.list.mu.Unlock()
	delete(o.list.live, o.conn.ID())
}

// travels notes how the session travels by now, and reports whether that is
// another way than before.
func (o *opened) travels(path *warrenv1.Path) bool {
	o.list.mu.Lock()
	defer o.list.mu.Unlock()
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
	for _, own := range o.live {
		out = append(out, own.info)
	}
	return out
}

func (o *openedSessions) find(id session.ID) *opened {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.live[id]
}

// stop ends the one that id names.
func (o *openedSessions) stop(id session.ID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	own, ok := o.live[id]
	if ok {
		own.end(errEndedHere)
	}
	return ok
}

// describe is a session of this node as lists show it.
func (ss *Sessions) describe(ctx context.Context, conn *broker.Conn, to destination, ask client.SessionRequest, path *warrenv1.Path) *warrenv1.Session {
	out := &warrenv1.Session{
		Id: conn.ID().String(), Verb: ask.Verb, Device: to.name(), OsUser: ask.User, Since: time.Now().UnixMilli(),
		Path: path, Direction: "out", Detail: ask.Detail, Transport: string(conn.Transport()),
	}
	if to.host != nil {
		out.Detail = strings.TrimPrefix(ask.Detail+", "+to.host.Endpoint(ask.Verb)+" through "+to.device.Name, ", ")
	}
	if t, err := ss.caller.Who(ctx); err == nil {
		out.Technician = t.Name
	}
	return out
}

// pathEvery is how often a session looks how it travels.
const pathEvery = 5 * time.Second

// pathWait is how long the device has to answer a look. It allows for a satellite link that loses pings.
const pathWait = 3 * time.Second

// followPath tells the program when the session travels in another way.
func (ss *Sessions) followPath(ctx context.Context, d trust.Device, own *opened, moved func(*warrenv1.Path) error) error {
	if d.ID == ss.machine.ID {
		return nil
	}
	for {
		if !retry.Pause(ctx, pathEvery) {
			return nil
		}
		path, ok := ss.look(ctx, d)
		if !ok || !own.travels(path) {
			continue
		}
		if err := moved(path); err != nil {
			return err
		}
	}
}

// look asks a peer once how it is reached.
func (ss *Sessions) look(ctx context.Context, d trust.Device) (*warrenv1.Path, bool) {
	for _, p := range ss.machine.Plan().Mesh.Peers {
		if p.ID == d.ID {
			ask, cancel := context.WithTimeout(ctx, pathWait)
			defer cancel()
			path := ss.peers.Ask(ask, p).Wire()
			return path, ctx.Err() == nil
		}
	}
	return nil, false
}

// List implements SessionService.
func (s sessionService) List(ctx context.Context, _ *warrenv1.ListSessionsRequest) (*warrenv1.ListSessionsResponse, error) {
	return &warrenv1.ListSessionsResponse{Sessions: client.WithDetached(s.sessions.Live(), s.sessions.heldHere(ctx), "in")}, nil
}

// Live lists the sessions that this node opened and those it serves, the oldest first.
func (ss *Sessions) Live() []*warrenv1.Session {
	out := ss.withForwards(ss.opened.list())
	if ss.Rooms != nil {
		out = append(out, ss.Rooms.Sessions()...)
	}
	if ss.broker != nil {
		self, _ := ss.machine.Trust().Device(ss.machine.ID)
		for _, in := range ss.broker.Sessions() {
			if in.Ending || ss.opened.find(in.ID) != nil {
				continue // over, or of the technician who sits at this very machine
			}
			out = append(out, served(in, self.Name))
		}
	}
	slices.SortFunc(out, func(a, b *warrenv1.Session) int {
		return cmp.Or(cmp.Compare(a.GetSince(), b.GetSince()), strings.Compare(a.GetId(), b.GetId()), strings.Compare(a.GetDirection(), b.GetDirection()))
	})
	return out
}

// End implements SessionService. Whom the node answers to at all may end what
// happens on this machine.
func (s sessionService) End(ctx context.Context, req *warrenv1.EndSessionRequest) (*warrenv1.EndSessionResponse, error) {
	ss := s.sessions
	id, err := session.ParseID(req.GetId())
	if err != nil {
		return nil, fault.New(fault.Invalid, "%.40q is not the ID of a session", req.GetId()).Try("warren sessions")
	}
	// A kept forward is forgotten before the answer, whatever happens next.
	if _, err := ss.forwards.End(id.String()); fault.KindOf(err) != fault.NotFound {
		return &warrenv1.EndSessionResponse{}, err
	}
	other := slices.ContainsFunc(ss.Live(), func(o *warrenv1.Session) bool { return o.GetId() == id.String() && o.GetVerb() != shell.Verb })
	device := ""
	if own := ss.opened.find(id); own != nil && own.heldOn.Load() != nil {
		device = *own.heldOn.Load()
	}
	out := ss.opened.stop(id)
	var in *warrenv1.Session
	if ss.broker != nil {
		in, err = ss.endServed(ctx, id, session.ReasonEnded)
	}
	held := false
	// A session that was still open says itself whether it has a terminal.
	mayBeHeld := in == nil && !other
	if mayBeHeld && (device != "" || !out) {
		held, err = ss.endHeld(ctx, id.String(), device)
	}
	if err != nil {
		return nil, fault.New(fault.KindOf(err), "the session is disconnected, but its terminal may still be running: %w", err).
			Try("warren shell --list, then end it again")
	}
	if !held && !out && in == nil {
		return nil, fault.New(fault.NotFound, "there is no open session %s on this machine", id)
	}
	return &warrenv1.EndSessionResponse{}, nil
}
