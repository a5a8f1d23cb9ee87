package sensor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/poller/kind"
)

const (
	online  = agentlessv1.PollState_POLL_STATE_ONLINE
	offline = agentlessv1.PollState_POLL_STATE_OFFLINE
	unknown = agentlessv1.PollState_POLL_STATE_UNKNOWN
)

// Why a sensor is offline. Its inventory names that as a fault, so that the next poller knows.
const silent, disconnected = "silent", "disconnected"

// awakeFor is how long a sensor that sleeps is taken to listen after a message.
const awakeFor = 500 * time.Millisecond

// Hear notes a live message from the sensor itself.
func (s *Sensor) Hear() {
	now := time.Now()
	s.rhythm.hear(now, s.heardWhileListening(), slices.ContainsFunc(s.values, func(v value) bool { return v.Kind == Boolean }))
	s.heard = now
	s.since = now
	s.deaf = s.table.deafTime()
	s.absence = ""
	s.doubt = ""
	s.unconfirmed = false
	s.unanswered = false
	s.vouched = s.table.connection
	s.news(kind.Values)
	s.judge(now)
	s.wake()
}

// Heard is when it last sent something, or zero.
func (s *Sensor) Heard() time.Time { return s.heard }

// Offline tells whether it is silent or disconnected.
func (s *Sensor) Offline() bool { return s.absence != "" }

// Silent tells whether it is offline for lack of messages.
func (s *Sensor) Silent() bool { return s.absence == silent }

// InTime tells whether a pause of that length is within what the sensor is allowed.
func (s *Sensor) InTime(pause time.Duration) bool { return pause <= cmp.Or(s.limit(), unlearnt) }

// Vouch notes that the bridge which watches the sensor has been heard, and so would say if it were gone.
func (s *Sensor) Vouch() {
	s.vouched = s.table.connection
	s.judge(time.Now())
}

// Unanswered notes that a sensor which has answered questions before no longer does.
func (s *Sensor) Unanswered() {
	if s.absence == "" {
		s.absence = silent
		s.unanswered = true
		s.judge(time.Now())
	}
}

// heardWhileListening tells that no message since the last one can have been missed.
func (s *Sensor) heardWhileListening() bool {
	return s.heard.Equal(s.since) && s.deaf == s.table.deafTime()
}

// Will takes what a last will or a bridge says of the sensor. That it is present is no sign of
// life: it only ends what an earlier will has said.
func (s *Sensor) Will(present, live bool) {
	switch {
	case present && s.absence == disconnected:
		s.absence = ""
		s.unconfirmed = true
		s.since = time.Now()
	case !present && (live || !s.heardWhileListening()):
		s.absence = disconnected
		if u := s.Update; u != nil && live {
			u.sawWill()
		}
	default:
		return
	}
	s.judge(time.Now())
	s.changed()
}

// Doubt says why the sensor cannot be heard although the broker can, or with "" that it can again.
func (s *Sensor) Doubt(why string) {
	if why != s.doubt {
		s.doubt, s.since = why, time.Now()
		s.judge(s.since)
		s.changed()
	}
}

// Awake tells whether a command that is sent now is likely to arrive.
func (s *Sensor) Awake() bool {
	return s.table.listening && s.claimed && s.absence == "" && s.doubt == "" && (!s.Sleeps || s.heardWhileListening() && time.Since(s.heard) < awakeFor)
}

// limit is how long it may be silent, or 0 if there is no limit.
func (s *Sensor) limit() time.Duration {
	if given := cmp.Or(s.Expiry, s.table.silentAfter); given > 0 || s.Watched {
		return given
	}
	return cmp.Or(s.rhythm.limit, unlearnt)
}

// judge works out the state. A sensor is silent once the poller has listened for its whole limit
// in one piece, or for three times that in all. It is unknown where it is overdue only because
// nobody has listened.
func (s *Sensor) judge(now time.Time) {
	t, limit := s.table, s.limit()
	if waited := now.Sub(s.since); limit > 0 && waited > limit && t.listening && s.absence == "" && s.doubt == "" &&
		(now.Sub(t.since) > limit || waited-(t.deaf-s.deaf) > 3*limit) {
		s.absence = silent
	}
	state := online
	switch {
	case s.absence != "":
		state = offline
	case s.doubt != "", s.unconfirmed, s.heard.IsZero(), !s.claimed, s.HasWill && s.vouched != t.connection:
		state = unknown
	case limit > 0 && now.Sub(s.heard) > limit, limit == 0 && now.Sub(s.heard) > unlearnt && !s.heardWhileListening():
		state = unknown
	}
	if state != s.state {
		s.state = state
		if state == offline {
			s.withdrawAll()
		}
		s.changed()
	}
}

// reason says why it is not online.
func (s *Sensor) reason() string {
	switch {
	case s.state == online:
		return ""
	case s.absence == disconnected:
		return "disconnected: its last will or its bridge says that it is offline"
	case s.absence == silent && (s.unanswered || s.limit() == 0):
		return "silent: it no longer answers, although the broker has sent no last will for it"
	case s.absence == silent:
		return fmt.Sprintf("silent: it has sent nothing for more than %s", short(s.limit()))
	case s.doubt != "":
		return s.doubt
	case s.heard.IsZero():
		return "not heard yet: only a retained message or an announcement tells of it"
	}
	return "not heard yet since the poller could listen for it again"
}

// short writes 5m0s as 5m, and 26h0m0s as 26h.
func short(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
