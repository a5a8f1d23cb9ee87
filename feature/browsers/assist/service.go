package assist

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strconv"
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
	// maxReason is the longest reason that the audit log keeps, in bytes.
	maxReason      = 256
	inviteLifetime = time.Hour
)

// Create implements AssistService. It makes a room that waits for its guest.
func (rs *Rooms) Create(ctx context.Context, request *browserv1.CreateRoomRequest) (*browserv1.Room, error) {
	// Nothing is signed here. The caller must still be the technician in person, because the guest
	// is told that this technician is asking.
	technician, _, err := rs.cfg.Host.Caller.Person(ctx)
	if err != nil {
		return nil, err
	}

	waitLimit := maxWait
	// A stolen phone must not be able to stock up on links that outlast its sign-in.
	if caller.PasskeyOf(ctx).Name != "" {
		waitLimit = DefaultWait
	}
	if request.GetWaitMs() < 0 || request.GetWaitMs() > waitLimit.Milliseconds() {
		return nil, fault.New(fault.Invalid, "a link can wait for at most 24 hours, or 15 minutes if a phone makes it").Try("--for 15m")
	}
	if !identity.ValidText(request.GetReason(), maxReason) {
		return nil, fault.New(fault.Invalid, "the reason has to be one line of at most %d bytes", maxReason).Try("a shorter one").
			Says(fault.ReasonTooLong, strconv.Itoa(maxReason))
	}

	address, err := rs.cfg.Address()
	if err != nil {
		return nil, err
	}
	turnRoom := turnserver.NewRoom()
	reservation, err := rs.cfg.HoldRoom(ctx, address.Ingress, turnRoom)
	if err != nil {
		return nil, err
	}

	now := wallClock()
	wait := cmp.Or(time.Duration(request.GetWaitMs())*time.Millisecond, DefaultWait)
	r := &room{
		id: session.NewID(), words: randomWords(), reason: request.GetReason(), owner: technician, passkey: caller.PasskeyOf(ctx), address: address,
		turnRoom: turnRoom, udpPort: reservation.GetUdpPort(), created: now, expires: now.Add(wait), ended: make(chan struct{}), technician: seat{key: rand.Text()},
	}
	response := r.toProto()
	if err := rs.addRoom(r); err != nil {
		turnRoom.Release = true
		// If the release fails, the reservation expires by itself.
		_, _ = rs.cfg.HoldRoom(ctx, address.Ingress, turnRoom)
		return nil, err
	}

	select {
	case rs.created <- r:
		return response, nil
	case <-ctx.Done():
		rs.EndSession(r.id, false)
		return nil, ctx.Err()
	}
}

func (rs *Rooms) addRoom(r *room) error {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if len(rs.liveRooms()) >= maxRooms {
		return fault.New(fault.Conflict, "you have %d links and guests, which is the limit", maxRooms).Try("warren sessions, and end one").
			Says(fault.TooManyOpen, strconv.Itoa(maxRooms))
	}
	rs.all = append(rs.all, r)
	return nil
}

// List implements AssistService. The newest room comes first.
func (rs *Rooms) List(ctx context.Context, _ *browserv1.ListRoomsRequest) (*browserv1.ListRoomsResponse, error) {
	if _, err := rs.cfg.Host.Caller.Who(ctx); err != nil {
		return nil, err
	}

	_, err := rs.cfg.Address()
	out := &browserv1.ListRoomsResponse{Published: err == nil}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range slices.Backward(rs.visibleRooms(ctx)) {
		out.Rooms = append(out.Rooms, r.toProto())
	}
	return out, nil
}

// visibleRooms returns the rooms that the caller may see. A phone sees only the rooms that it
// created, because the links of other rooms would stay valid after its passkey is removed. rs.mu
// must be held.
func (rs *Rooms) visibleRooms(ctx context.Context) []*room {
	passkey := caller.PasskeyOf(ctx)
	return slices.DeleteFunc(slices.Clone(rs.all), func(r *room) bool { return passkey.Name != "" && r.passkey != passkey })
}

// findRoom returns the room whose ID begins with idPrefix. It also returns a snapshot of the room,
// which can be read without holding rs.mu.
func (rs *Rooms) findRoom(ctx context.Context, idPrefix string) (*room, *browserv1.Room, error) {
	if _, err := rs.cfg.Host.Caller.Who(ctx); err != nil {
		return nil, nil, err
	}

	rs.mu.Lock()
	defer rs.mu.Unlock()
	matches := slices.DeleteFunc(rs.visibleRooms(ctx), func(r *room) bool { return !strings.HasPrefix(r.id.String(), strings.ToLower(idPrefix)) })
	switch {
	case idPrefix == "" || len(matches) == 0:
		return nil, nil, fault.New(fault.NotFound, "there is no session of quick support with that ID").Try("warren assist list").Says(fault.Gone)
	case len(matches) > 1:
		return nil, nil, fault.New(fault.Invalid, "%d sessions begin with %q", len(matches), idPrefix).Try("more of the ID")
	}
	return matches[0], matches[0].toProto(), nil
}

// End implements AssistService.
func (rs *Rooms) End(ctx context.Context, request *browserv1.EndRoomRequest) (*browserv1.Room, error) {
	r, _, err := rs.findRoom(ctx, request.GetId())
	if err != nil {
		return nil, err
	}

	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.endRoom(r, endedByTechnician)
	return r.toProto(), nil
}

// Invite implements AssistService. It creates a single-use invite to the mesh, and shows it on the
// guest's page.
func (rs *Rooms) Invite(ctx context.Context, request *browserv1.InviteGuestRequest) (*browserv1.Room, error) {
	r, snapshot, err := rs.findRoom(ctx, request.GetId())
	if err != nil {
		return nil, err
	}
	if snapshot.GetState() != "open" {
		return nil, fault.New(fault.Conflict, "no guest is in that session").Try("warren invite --owner-device, and send its link").Says(fault.Gone)
	}

	invite, err := rs.cfg.Invites.Create(ctx, &warrenv1.CreateInviteRequest{
		Role: "device", OwnerDevice: true, Support: "screen", Customer: request.GetCustomer(), Uses: 1, Expires: int64(inviteLifetime.Seconds()),
	})
	if err != nil {
		return nil, err
	}

	rs.mu.Lock()
	defer rs.mu.Unlock()
	r.inviteLink = invite.GetLink()
	r.changed.Raise()
	rs.recordAudit(r, warrenv1.NoteKind_NOTE_KIND_NOTED, "showed the guest the invite "+invite.GetId())
	return r.toProto(), nil
}
