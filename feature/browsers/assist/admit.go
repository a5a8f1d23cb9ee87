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

// signalQueue holds an offer and all its candidates.
const signalQueue = 64

// attendance says in which room and on which seat a WebSocket is.
type attendance struct {
	room *room
	seat *seat
	page *page
}

// admit seats a page. For one that is refused or has only asked, it returns the answer instead.
func (rs *Rooms) admit(h hello, remote string) (attendance, *toPage) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r, s, refusal := rs.findSeat(h, remote)
	if refusal != "" {
		return attendance{}, &toPage{Over: refusal}
	}
	if why := r.overdue(time.Now()); why != "" {
		rs.end(r, why)
	}
	if r.hasEnded() {
		return attendance{}, &toPage{Over: string(r.ending)}
	}
	if h.Page == "" {
		return attendance{}, &toPage{State: rs.stateFor(r, nil)}
	}
	if s.key == "" {
		s.key = h.Key
		r.guestName = h.Name
		r.opened = wallClock()
		r.technician.since = r.opened
		ip, _, _ := net.SplitHostPort(remote)
		cause := "a guest came from " + ip
		if h.Name != "" {
			cause += fmt.Sprintf(" and gave the name %q", h.Name)
		}
		rs.note(r, warrenv1.NoteKind_NOTE_KIND_OPENED, cause)
	}
	s.page = &page{id: h.Page, signals: make(chan json.RawMessage, signalQueue)}
	r.changed.Raise()
	return attendance{r, s, s.page}, nil
}

// findSeat is called with rs.mu held. A key is too long to be guessed, so whoever has one gets in
// even while their address is throttled.
func (rs *Rooms) findSeat(h hello, remote string) (_ *room, _ *seat, refusal string) {
	for _, r := range rs.all {
		if h.Words == "" && sameSecret(h.Key, r.technician.key) {
			return r, &r.technician, ""
		}
		if sameSecret(h.Key, r.guest.key) && sameSecret(h.Words, r.words) {
			return r, &r.guest, ""
		}
	}
	from := peertls.SourceOf(remote)
	if rs.guesses.Exhausted(from) {
		return nil, nil, throttled
	}
	index := slices.IndexFunc(rs.all, func(r *room) bool { return sameSecret(h.Words, r.words) })
	if index < 0 {
		rs.guesses.Allow(from)
		return nil, nil, unknownLink
	}
	r := rs.all[index]
	if r.guest.key != "" {
		return nil, nil, takenLink
	}
	return r, &r.guest, ""
}

func sameSecret(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// leave frees the seat, unless a newer connection has taken it.
func (rs *Rooms) leave(at attendance) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if at.seat.page == at.page {
		at.seat.page = nil
		at.seat.since = wallClock()
		at.room.changed.Raise()
	}
}
