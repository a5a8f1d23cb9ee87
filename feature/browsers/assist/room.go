package assist

import (
	"encoding/json"
	"time"

	browserv1 "warren/api/warren/browser/v1"
	"warren/consensus/trust"
	"warren/feature/browsers/publish"
	"warren/internal/wake"
	"warren/node/caller"
	"warren/session"
)

const (
	// maxAbsence is how long an open room waits for a page that has gone.
	maxAbsence = 5 * time.Minute
	maxVisit   = 8 * time.Hour
)

// ending says why a room has ended. The pages translate it.
type ending string

const (
	byGuest      ending = "guest"
	byTechnician ending = "technician"
	byAdmin      ending = "admin"
	expired      ending = "expired"
	away         ending = "away"
	tooLong      ending = "too-long"
	withdrawn    ending = "withdrawn"
)

func (e ending) sentence() string {
	return map[ending]string{
		byGuest:      "the guest ended it",
		byTechnician: "the technician ended it",
		byAdmin:      "an admin ended it",
		expired:      "it expired",
		away:         "a page stayed away for five minutes",
		tooLong:      "it reached the limit of eight hours",
		withdrawn:    "the node stopped, or lost its public name",
	}[e]
}

// room is one link and the visit that follows. Its times have no monotonic reading.
type room struct {
	id               session.ID
	words, reason    string
	owner            trust.Technician
	passkey          caller.Passkey // of the phone that has made it
	address          publish.Address
	turn             *browserv1.HoldRoomRequest
	udpPort          uint32
	created, expires time.Time
	changed          wake.Signal
	ended            chan struct{} // closed when ending is set

	// Rooms.mu guards the rest.
	guest, technician seat
	opened            time.Time // zero while the link waits
	ending            ending
	guestName         string
	invite            string
	device            *browserv1.ReportedDevice
	reported          time.Time // set once, with device
	row               string
}

// seat is the place of the guest or of the technician.
type seat struct {
	key   string    // empty until a guest has come
	page  *page     // nil while no page is connected
	since time.Time // when the last page left, or the guest came
}

// page is one WebSocket.
type page struct {
	// id stays when a page connects again, and changes when it is loaded again.
	id      string
	signals chan json.RawMessage // from the other page
}

func (r *room) hasEnded() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}

// overdue returns why the room has to end now, or "".
func (r *room) overdue(now time.Time) ending {
	absent := func(s seat) bool { return s.page == nil && now.Sub(s.since) > maxAbsence }
	switch {
	case r.opened.IsZero() && now.After(r.expires):
		return expired
	case r.opened.IsZero():
		return ""
	case absent(r.guest) || absent(r.technician):
		return away
	case now.Sub(r.opened) > maxVisit:
		return tooLong
	}
	return ""
}

func (r *room) opposite(s *seat) *seat {
	if s == &r.guest {
		return &r.technician
	}
	return &r.guest
}

func (r *room) link() string { return r.address.Origin + "/#" + r.words }

func (r *room) describe() *browserv1.Room {
	out := &browserv1.Room{
		Id: r.id.String(), State: "ended", Reason: r.reason, Created: r.created.UnixMilli(), Expires: r.expires.UnixMilli(),
		Guest: r.guestName, Ending: string(r.ending), Device: r.device, Row: r.row, Invited: r.invite != "",
	}
	if r.hasEnded() {
		return out
	}
	out.State = "open"
	if r.opened.IsZero() {
		out.State = "waiting"
	}
	out.Link = r.link()
	out.TechnicianLink = r.address.Origin + "/#technician=" + r.technician.key
	return out
}

// wallClock is the time without its monotonic reading, which stands still while a machine sleeps.
func wallClock() time.Time { return time.Now().Round(0) }
