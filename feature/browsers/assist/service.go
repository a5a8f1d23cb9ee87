package assist

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	browserv1 "warren/api/warren/browser/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/feature/browsers/turnserver"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/fault"
	"warren/session"
)

// DefaultWait is how long a link waits for its guest unless the technician says otherwise.
const DefaultWait = 15 * time.Minute

const (
	maxWait  = 24 * time.Hour
	maxRooms = 64
	// maxReason is what the audit log keeps, in bytes.
	maxReason  = 256
	inviteLife = time.Hour
)

// Create implements AssistService.
func (rs *Rooms) Create(ctx context.Context, request *browserv1.CreateRoomRequest) (*browserv1.Room, error) {
	// Nothing is signed, but the guest is told that this technician asks.
	technician, _, err := rs.cfg.Host.Caller.Person(ctx)
	if err != nil {
		return nil, err
	}
	longest := maxWait
	if caller.PasskeyOf(ctx).Name != "" { // a stolen phone must not lay in links beyond its sign-in
		longest = DefaultWait
	}
	if request.GetWaitMs() < 0 || request.GetWaitMs() > longest.Milliseconds() {
		return nil, fault.New(fault.Invalid, "a link can wait for at most 24 hours, or 15 minutes if a phone makes it").Try("--for 15m")
	}
	if !identity.ValidText(request.GetReason(), maxReason) {
		return nil, fault.New(fault.Invalid, "the reason has to be one line of at most %d bytes", maxReason).Try("a shorter one")
	}
	address, err := rs.cfg.Address()
	if err != nil {
		return nil, err
	}
	turn := turnserver.NewRoom()
	held, err := rs.cfg.HoldRoom(ctx, address.Ingress, turn)
	if err != nil {
		return nil, err
	}
	now := wallClock()
	wait := cmp.Or(time.Duration(request.GetWaitMs())*time.Millisecond, DefaultWait)
	r := &room{
		id: session.NewID(), words: drawWords(), reason: request.GetReason(), owner: technician, passkey: caller.PasskeyOf(ctx), address: address,
		turn: turn, udpPort: held.GetUdpPort(), created: now, expires: now.Add(wait), ended: make(chan struct{}), technician: seat{key: rand.Text()},
	}
	answer := r.describe()
	if err := rs.add(r); err != nil {
		turn.Release = true
		_, _ = rs.cfg.HoldRoom(ctx, address.Ingress, turn) // it would lapse by itself
		return nil, err
	}
	select {
	case rs.created <- r:
		return answer, nil
	case <-ctx.Done():
		rs.EndSession(r.id, false)
		return nil, ctx.Err()
	}
}

func (rs *Rooms) add(r *room) error {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if len(rs.live()) >= maxRooms {
		return fault.New(fault.Conflict, "you have %d links and guests, which is the limit", maxRooms).Try("warren sessions, and end one")
	}
	rs.all = append(rs.all, r)
	return nil
}

// List implements AssistService.
func (rs *Rooms) List(ctx context.Context, _ *browserv1.ListRoomsRequest) (*browserv1.ListRoomsResponse, error) {
	if _, err := rs.cfg.Host.Caller.Who(ctx); err != nil {
		return nil, err
	}
	_, err := rs.cfg.Address()
	out := &browserv1.ListRoomsResponse{Published: err == nil}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range slices.Backward(rs.shown(ctx)) {
		out.Rooms = append(out.Rooms, r.describe())
	}
	return out, nil
}

// shown is called with rs.mu held. A phone gets only the rooms that it has made, since the links
// of the others would outlast its passkey.
func (rs *Rooms) shown(ctx context.Context) []*room {
	passkey := caller.PasskeyOf(ctx)
	return slices.DeleteFunc(slices.Clone(rs.all), func(r *room) bool { return passkey.Name != "" && r.passkey != passkey })
}

// find returns the room whose ID begins with id, and its description.
func (rs *Rooms) find(ctx context.Context, id string) (*room, *browserv1.Room, error) {
	if _, err := rs.cfg.Host.Caller.Who(ctx); err != nil {
		return nil, nil, err
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	found := slices.DeleteFunc(rs.shown(ctx), func(r *room) bool { return !strings.HasPrefix(r.id.String(), strings.ToLower(id)) })
	switch {
	case id == "" || len(found) == 0:
		return nil, nil, fault.New(fault.NotFound, "there is no session of quick support with that ID").Try("warren assist list")
	case len(found) > 1:
		return nil, nil, fault.New(fault.Invalid, "%d sessions begin with %q", len(found), id).Try("more of the ID")
	}
	return found[0], found[0].describe(), nil
}

// End implements AssistService.
func (rs *Rooms) End(ctx context.Context, request *browserv1.EndRoomRequest) (*browserv1.Room, error) {
	r, _, err := rs.find(ctx, request.GetId())
	if err != nil {
		return nil, err
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.end(r, byTechnician)
	return r.describe(), nil
}

// Invite implements AssistService.
func (rs *Rooms) Invite(ctx context.Context, request *browserv1.InviteGuestRequest) (*browserv1.Room, error) {
	r, found, err := rs.find(ctx, request.GetId())
	if err != nil {
		return nil, err
	}
	if found.GetState() != "open" {
		return nil, fault.New(fault.Conflict, "no guest is in that session").Try("warren invite --owner-device, and send its link")
	}
	invite, err := rs.cfg.Invites.Create(ctx, &warrenv1.CreateInviteRequest{
		Role: "device", OwnerDevice: true, Support: "screen", Customer: request.GetCustomer(), Uses: 1, Expires: int64(inviteLife.Seconds()),
	})
	if err != nil {
		return nil, err
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r.invite = invite.GetLink()
	r.changed.Raise()
	rs.note(r, warrenv1.NoteKind_NOTE_KIND_NOTED, "showed the guest the invite "+invite.GetId())
	return r.describe(), nil
}
