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
	// holdInterval is how often a room is prolonged at the ingress, and so how soon one that has
	// restarted knows it again.
	holdInterval = 10 * time.Second
	// maxEnded bounds the rooms that are listed after their end.
	maxEnded = 100
)

// Needs are the local services that are called with the technician's rights.
type Needs struct {
	Invites interface {
		Create(context.Context, *warrenv1.CreateInviteRequest) (*warrenv1.CreateInviteResponse, error)
	}
	Register interface {
		Get(context.Context, *registerv1.GetRowRequest) (*registerv1.GetRowResponse, error)
		Set(context.Context, *registerv1.SetRowRequest) (*registerv1.SetRowResponse, error)
	}
}

// Config is what Rooms work with.
type Config struct {
	Needs
	Host     *host.Host
	Address  func() (publish.Address, error)
	HoldRoom func(context.Context, trust.Device, *browserv1.HoldRoomRequest) (*browserv1.HoldRoomResponse, error)
}

// Rooms holds the quick support rooms of this machine's technician.
type Rooms struct {
	cfg     Config
	created chan *room
	guesses throttle.Limiter[netip.Addr]

	mu  sync.Mutex
	all []*room // the oldest first
}

// New starts nothing.
func New(cfg Config) *Rooms {
	// A link's four words have only 32 bits, so the guesses of all addresses together are limited too.
	return &Rooms{
		cfg: cfg, created: make(chan *room),
		guesses: throttle.Limiter[netip.Addr]{Interval: 10 * time.Second, Burst: 10, Total: rate.NewLimiter(25, 2500)},
	}
}

// Run looks after each room until ctx ends, and then ends them all.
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

// endWhenDue looks at the clock again and again, since timers stand still while a machine sleeps.
func (rs *Rooms) endWhenDue(ctx context.Context, r *room) {
	for !r.hasEnded() {
		select {
		case <-ctx.Done():
		case <-r.passkey.SignedOut:
			rs.EndSession(r.id, false)
		case <-time.After(time.Second):
		}
		address, err := rs.cfg.Address()
		rs.mu.Lock()
		if ctx.Err() != nil || err != nil || address.Origin != r.address.Origin {
			rs.end(r, withdrawn)
		} else if why := r.overdue(time.Now()); why != "" {
			rs.end(r, why)
		}
		rs.mu.Unlock()
	}
}

// holdAtIngress ignores failures. The pages notice a missing relay themselves, and say so.
func (rs *Rooms) holdAtIngress(ctx context.Context, r *room) {
	request := proto.CloneOf(r.turn)
	for !request.GetRelease() && retry.PauseOrWake(ctx, holdInterval, r.ended) {
		request.Release = r.hasEnded()
		_, _ = rs.cfg.HoldRoom(ctx, r.address.Ingress, request)
	}
}

// end is called with rs.mu held. It does nothing to a room that has ended.
func (rs *Rooms) end(r *room, why ending) {
	if r.hasEnded() {
		return
	}
	r.ending = why
	close(r.ended)
	r.changed.Raise()
	if r.opened.IsZero() {
		rs.note(r, warrenv1.NoteKind_NOTE_KIND_NOTED, "the link was not used: "+why.sentence())
	} else {
		rs.note(r, warrenv1.NoteKind_NOTE_KIND_ENDED, why.sentence())
	}
	if len(rs.all)-len(rs.live()) > maxEnded {
		oldest := slices.IndexFunc(rs.all, func(other *room) bool { return other != r && other.hasEnded() })
		rs.all = slices.Delete(rs.all, oldest, oldest+1)
	}
}

// live is called with rs.mu held.
func (rs *Rooms) live() []*room { return slices.DeleteFunc(slices.Clone(rs.all), (*room).hasEnded) }

func (rs *Rooms) note(r *room, kind warrenv1.NoteKind, cause string) {
	rs.cfg.Host.Activity.Note(auditqueue.Event{
		Kind: kind, Session: r.id, Technician: r.owner.Key, From: rs.cfg.Host.Machine.ID, Verb: Verb, Reason: r.reason, Cause: cause, Time: time.Now(),
	})
}

// Sessions lists the rooms that have not ended. It leaves out their links, since colleagues read it.
func (rs *Rooms) Sessions() (out []*warrenv1.Session) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range rs.live() {
		out = append(out, rs.sessionOf(r))
	}
	return out
}

func (rs *Rooms) sessionOf(r *room) *warrenv1.Session {
	detail := "with a guest"
	if r.opened.IsZero() {
		detail = "the link waits"
	}
	return &warrenv1.Session{
		Id: r.id.String(), Verb: Verb, Technician: r.owner.Name, Device: rs.cfg.Host.Machine.Name(), Since: r.created.UnixMilli(),
		Direction: "out", Detail: detail, Transport: string(session.WebRTC),
	}
}

// EndSession ends the room with an ID and returns it, or nil if there is none.
func (rs *Rooms) EndSession(id session.ID, byAnAdmin bool) *warrenv1.Session {
	why := byTechnician
	if byAnAdmin {
		why = byAdmin
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range rs.live() {
		if r.id == id {
			rs.end(r, why)
			return rs.sessionOf(r)
		}
	}
	return nil
}
