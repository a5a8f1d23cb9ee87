package assist

import (
	"crypto/subtle"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/node/peertls"
)

// maxQueuedSignals is enough for a WebRTC offer and all its ICE candidates.
const maxQueuedSignals = 64

// participant is an admitted page, with the room and the seat that it was given.
type participant struct {
	room *room
	seat *seat
	page *page
}

// admitPage seats the page that sent h, in place of any page that had the seat before. If the page
// is refused, or only asks who made the link, admitPage instead returns the last message to send to
// it.
func (rs *Rooms) admitPage(h hello, remoteAddr string) (participant, *serverMessage) {
	rs.mu.Lock()
	defer rs.mu.Unlock()

	r, s, refusal := rs.findSeat(h, remoteAddr)
	if refusal != "" {
		return participant{}, &serverMessage{Over: refusal}
	}

	if reason := r.timeoutReason(time.Now()); reason != "" {
		rs.endRoom(r, reason)
	}
	if r.hasEnded() {
		return participant{}, &serverMessage{Over: string(r.endReason)}
	}
	// A hello without a page ID only asks who made the link, and takes no seat.
	if h.Page == "" {
		return participant{}, &serverMessage{State: rs.stateFor(r, nil)}
	}

	// A seat without a key belongs to a guest who arrives for the first time. That opens the room.
	if s.key == "" {
		s.key = h.Key
		r.guestName = h.Name
		r.openedAt = wallClock()
		r.technician.absentSince = r.openedAt
		ip, _, _ := net.SplitHostPort(remoteAddr)
		cause := "a guest came from " + ip
		if h.Name != "" {
			cause += fmt.Sprintf(" and gave the name %q", h.Name)
		}
		rs.recordAudit(r, warrenv1.NoteKind_NOTE_KIND_OPENED, cause)
	}

	s.page = &page{id: h.Page, signals: make(chan json.RawMessage, maxQueuedSignals)}
	r.changed.Raise()
	return participant{r, s, s.page}, nil
}

// findSeat returns the room and the seat that h gives access to, or else the reason for refusing
// the page. rs.mu must be held.
func (rs *Rooms) findSeat(h hello, remoteAddr string) (_ *room, _ *seat, refusal string) {
	// A key is too long to be guessed, so a page with a known key gets in even while its address is
	// throttled.
	for _, r := range rs.all {
		if h.Words == "" && sameSecret(h.Key, r.technician.key) {
			return r, &r.technician, ""
		}
		if sameSecret(h.Key, r.guest.key) && sameSecret(h.Words, r.words) {
			return r, &r.guest, ""
		}
	}

	// A new guest has only the link's words. Those could be guessed, so wrong attempts are limited.
	source := peertls.SourceOf(remoteAddr)
	if rs.wrongGuesses.Exhausted(source) {
		return nil, nil, refusedThrottled
	}
	index := slices.IndexFunc(rs.all, func(r *room) bool { return sameSecret(h.Words, r.words) })
	if index < 0 {
		// Allow counts the wrong guess.
		rs.wrongGuesses.Allow(source)
		return nil, nil, refusedUnknownLink
	}

	r := rs.all[index]
	if r.guest.key != "" {
		return nil, nil, refusedTakenLink
	}
	return r, &r.guest, ""
}

func sameSecret(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// freeSeat removes p's page from its seat, unless a newer connection has taken the seat.
func (rs *Rooms) freeSeat(p participant) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if p.seat.page == p.page {
		p.seat.page = nil
		p.seat.absentSince = wallClock()
		p.room.changed.Raise()
	}
}
