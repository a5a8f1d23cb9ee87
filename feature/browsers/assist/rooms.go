package assist

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"

	browserv1 "warren/api/warren/browser/v1"
	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/consensus/trust"
	"warren/feature/browsers/publish"
	"warren/internal/retry"
	"warren/internal/throttle"
	"warren/node/host"
	"warren/session"
)

// Verb names quick support in lists of sessions and in the audit log.
const Verb = "assist"

const (
	// holdInterval is how often a room's reservation at the ingress is renewed. An ingress that has
	// restarted learns of the room again within this time.
	holdInterval = 10 * time.Second
	// maxEndedRooms is how many ended rooms are kept for listing.
	maxEndedRooms = 100
)

// Needs holds the node's local services that Rooms calls with the technician's rights.
type Needs struct {
	Invites interface {
		Create(context.Context, *warrenv1.CreateInviteRequest) (*warrenv1.CreateInviteResponse, error)
	}
	Register interface {
		Get(context.Context, *registerv1.GetRowRequest) (*registerv1.GetRowResponse, error)
		Set(context.Context, *registerv1.SetRowRequest) (*registerv1.SetRowResponse, error)
	}
}

// Config holds the dependencies of Rooms.
type Config struct {
	Needs
	Host *host.Host
	// Address returns this machine's public address.
	Address func() (publish.Address, error)
	// HoldRoom reserves, renews or releases a room at the TURN server of an ingress.
	HoldRoom func(context.Context, trust.Device, *browserv1.HoldRoomRequest) (*browserv1.HoldRoomResponse, error)
}

// Rooms holds the quick support rooms of this machine's technician.
type Rooms struct {
	cfg Config
	// created hands each new room to Run.
	created chan *room
	// wrongGuesses limits attempts to guess a link's words.
	wrongGuesses throttle.Limiter[netip.Addr]

	mu  sync.Mutex
	all []*room // the oldest first
}

// New returns an empty set of rooms. Run must be running for a room to be created.
func New(cfg Config) *Rooms {
	// A link's four words have only 32 bits, so the guesses of all addresses together are limited too.
	return &Rooms{
		cfg: cfg, created: make(chan *room),
		wrongGuesses: throttle.Limiter[netip.Addr]{Interval: 10 * time.Second, Burst: 10, Total: rate.NewLimiter(25, 2500)},
	}
}

// Run enforces each room's time limits and renews its reservation at the ingress. When ctx ends,
// Run ends all rooms.
func (rs *Rooms) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		case r := <-rs.created:
			running.Go(func() { rs.endWhenDue(ctx, r) })
			running.Go(func() { rs.holdAtIngress(ctx, r) })
		}
	}
}

// endWhenDue ends r when a time limit passes, the phone that created r signs out, the public name
// is lost or changed, or ctx ends. It polls the clock, because timers stand still while a machine
// sleeps.
func (rs *Rooms) endWhenDue(ctx context.Context, r *room) {
	for !r.hasEnded() {
		select {
		case <-ctx.Done():
		// This channel is closed when the phone that created the room signs out.
		case <-r.passkey.SignedOut:
			rs.EndSession(r.id, false)
		case <-time.After(time.Second):
		}

		address, err := rs.cfg.Address()
		rs.mu.Lock()
		if ctx.Err() != nil || err != nil || address.Origin != r.address.Origin {
			rs.endRoom(r, endedWithdrawn)
		} else if reason := r.timeoutReason(time.Now()); reason != "" {
			rs.endRoom(r, reason)
		}
		rs.mu.Unlock()
	}
}

// holdAtIngress renews r's reservation at the TURN server until r ends, and then releases it.
// Failures are ignored, because the pages notice a missing relay themselves and report it.
func (rs *Rooms) holdAtIngress(ctx context.Context, r *room) {
	request := proto.CloneOf(r.turnRoom)
	for !request.GetRelease() && retry.PauseOrWake(ctx, holdInterval, r.ended) {
		request.Release = r.hasEnded()
		_, _ = rs.cfg.HoldRoom(ctx, r.address.Ingress, request)
	}
}

// endRoom ends r and records that in the audit log, unless r has already ended. rs.mu must be held.
func (rs *Rooms) endRoom(r *room, reason endReason) {
	if r.hasEnded() {
		return
	}

	r.endReason = reason
	close(r.ended)
	r.changed.Raise()

	if r.openedAt.IsZero() {
		rs.recordAudit(r, warrenv1.NoteKind_NOTE_KIND_NOTED, "the link was not used: "+reason.auditText())
	} else {
		rs.recordAudit(r, warrenv1.NoteKind_NOTE_KIND_ENDED, reason.auditText())
	}

	// Forget the oldest ended room if there are too many.
	if len(rs.all)-len(rs.liveRooms()) > maxEndedRooms {
		oldest := slices.IndexFunc(rs.all, func(other *room) bool { return other != r && other.hasEnded() })
		rs.all = slices.Delete(rs.all, oldest, oldest+1)
	}
}

// liveRooms returns the rooms that have not ended. rs.mu must be held.
func (rs *Rooms) liveRooms() []*room {
	return slices.DeleteFunc(slices.Clone(rs.all), (*room).hasEnded)
}

func (rs *Rooms) recordAudit(r *room, kind warrenv1.NoteKind, cause string) {
	rs.cfg.Host.Activity.Note(auditqueue.Event{
		Kind: kind, Session: r.id, Technician: r.owner.Key, From: rs.cfg.Host.Machine.ID, Verb: Verb, Reason: r.reason, Cause: cause, Time: time.Now(),
	})
}

// Sessions lists the rooms that have not ended. It leaves out their links, because colleagues can
// read the list.
func (rs *Rooms) Sessions() (out []*warrenv1.Session) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range rs.liveRooms() {
		out = append(out, rs.sessionOf(r))
	}
	return out
}

func (rs *Rooms) sessionOf(r *room) *warrenv1.Session {
	detail := "with a guest"
	if r.openedAt.IsZero() {
		detail = "the link waits"
	}
	return &warrenv1.Session{
		Id: r.id.String(), Verb: Verb, Technician: r.owner.Name, Device: rs.cfg.Host.Machine.Name(), Since: r.created.UnixMilli(),
		Direction: "out", Detail: detail, Transport: string(session.WebRTC),
	}
}

// EndSession ends the room with the given ID and returns its session. It returns nil if no live
// room has that ID.
func (rs *Rooms) EndSession(id session.ID, byAdmin bool) *warrenv1.Session {
	reason := endedByTechnician
	if byAdmin {
		reason = endedByAdmin
	}

	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range rs.liveRooms() {
		if r.id == id {
			rs.endRoom(r, reason)
			return rs.sessionOf(r)
		}
	}
	return nil
}
