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
	// maxAbsence is how long an open room waits for a disconnected page to come back.
	maxAbsence  = 5 * time.Minute
	maxOpenTime = 8 * time.Hour
)

// endReason says why a room has ended. The pages translate it into the reader's language.
type endReason string

const (
	endedByGuest      endReason = "guest"
	endedByTechnician endReason = "technician"
	endedByAdmin      endReason = "admin"
	endedExpired      endReason = "expired"
	endedAway         endReason = "away"
	endedTooLong      endReason = "too-long"
	endedWithdrawn    endReason = "withdrawn"
)

func (e endReason) auditText() string {
	return map[endReason]string{
		endedByGuest:      "the guest ended it",
		endedByTechnician: "the technician ended it",
		endedByAdmin:      "an admin ended it",
		endedExpired:      "it expired",
		endedAway:         "a page stayed away for five minutes",
		endedTooLong:      "it reached the limit of eight hours",
		endedWithdrawn:    "the node stopped, or lost its public name",
	}[e]
}

// room is one session of quick support. It waits until a guest follows its link, and is then open
// until it ends. Its times come from wallClock, so they have no monotonic reading.
type room struct {
	id session.ID
	// words are the secret in the guest's link. reason is the session's purpose, for the audit log.
	words, reason string
	owner         trust.Technician
	passkey       caller.Passkey // zero unless a phone created the room
	address       publish.Address
	// turnRoom has the room's name and passwords at the TURN server.
	turnRoom *browserv1.HoldRoomRequest
	// udpPort is the TURN server's UDP port, or 0 if it has none.
	udpPort          uint32
	created, expires time.Time
	changed          wake.Signal
	ended            chan struct{} // closed when endReason is set

	// Rooms.mu guards the following fields.
	guest, technician seat
	openedAt          time.Time // zero until the guest arrives
	endReason         endReason
	guestName         string
	inviteLink        string
	device            *browserv1.ReportedDevice
	reportedAt        time.Time // set once, together with device
	// savedRowID is the row of the register in which device was saved.
	savedRowID string
}

// seat is one side of a room: the guest's or the technician's.
type seat struct {
	key         string    // for the guest, empty until one arrives
	page        *page     // nil while no page is connected
	absentSince time.Time // when the last page left, or else when the room opened
}

// page is the WebSocket connection of one browser page.
type page struct {
	// id stays the same when a page reconnects, and changes when the page is reloaded.
	id      string
	signals chan json.RawMessage // signalling messages from the other side's page
}

func (r *room) hasEnded() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}

// timeoutReason says which of the room's time limits has passed. It returns "" if none has.
func (r *room) timeoutReason(now time.Time) endReason {
	isGone := func(s seat) bool { return s.page == nil && now.Sub(s.absentSince) > maxAbsence }
	switch {
	case r.openedAt.IsZero() && now.After(r.expires):
		return endedExpired
	case r.openedAt.IsZero():
		return ""
	case isGone(r.guest) || isGone(r.technician):
		return endedAway
	case now.Sub(r.openedAt) > maxOpenTime:
		return endedTooLong
	}
	return ""
}

func (r *room) otherSeat(s *seat) *seat {
	if s == &r.guest {
		return &r.technician
	}
	return &r.guest
}

func (r *room) guestLink() string { return r.address.Origin + "/#" + r.words }

func (r *room) toProto() *browserv1.Room {
	out := &browserv1.Room{
		Id: r.id.String(), State: "ended", Reason: r.reason, Created: r.created.UnixMilli(), Expires: r.expires.UnixMilli(),
		Guest: r.guestName, Ending: string(r.endReason), Device: r.device, Row: r.savedRowID, Invited: r.inviteLink != "",
	}
	if r.hasEnded() {
		return out
	}

	out.State = "open"
	if r.openedAt.IsZero() {
		out.State = "waiting"
	}
	out.Link = r.guestLink()
	out.TechnicianLink = r.address.Origin + "/#technician=" + r.technician.key
	return out
}

// wallClock returns the current time without its monotonic reading, because the monotonic clock
// stands still while a machine sleeps.
func wallClock() time.Time { return time.Now().Round(0) }
