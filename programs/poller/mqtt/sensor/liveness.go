package sensor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/kind"
)

const (
	online  = agentlessv1.PollState_POLL_STATE_ONLINE
	offline = agentlessv1.PollState_POLL_STATE_OFFLINE
	unknown = agentlessv1.PollState_POLL_STATE_UNKNOWN
)

// The reasons why a sensor is offline. Its inventory lists the reason as a fault, so that the next
// poller knows it.
const (
	silent       = "silent"
	disconnected = "disconnected"
)

// awakeFor is how long a sensor that sleeps is assumed to listen after it has sent a message.
const awakeFor = 500 * time.Millisecond

// Hear records a live message from the sensor itself, which is the only sign of life that counts.
func (s *Sensor) Hear() {
	now := time.Now()
	hasBoolean := slices.ContainsFunc(s.values, func(v value) bool { return v.Kind == Boolean })
	s.rhythm.hear(now, s.heardWhileListening(), hasBoolean)
	s.heard = now
	s.waitingSince = now
	s.tableDeaf = s.table.deafTime()
	s.absence = ""
	s.doubt = ""
	s.unconfirmed = false
	s.unanswered = false
	s.confirmedOn = s.table.connection
	s.markChanged(kind.Values)
	s.updateState(now)
	s.wake()
}

// Heard returns when the sensor last sent something, or zero.
func (s *Sensor) Heard() time.Time { return s.heard }

// Offline reports whether the sensor is silent or disconnected.
func (s *Sensor) Offline() bool { return s.absence != "" }

// Silent reports whether the sensor is offline for lack of messages.
func (s *Sensor) Silent() bool { return s.absence == silent }

// InTime reports whether the sensor may be silent for as long as pause.
func (s *Sensor) InTime(pause time.Duration) bool {
	return pause <= cmp.Or(s.silenceLimit(), defaultSilenceLimit)
}

// ConfirmByBridge records that the bridge which watches the sensor has been heard, and so would say
// if the sensor were gone.
func (s *Sensor) ConfirmByBridge() {
	s.confirmedOn = s.table.connection
	s.updateState(time.Now())
}

// MarkUnanswered makes a sensor silent because it no longer answers the questions that it once did.
func (s *Sensor) MarkUnanswered() {
	if s.absence == "" {
		s.absence = silent
		s.unanswered = true
		s.updateState(time.Now())
	}
}

// heardWhileListening reports whether this poller has heard the sensor's last message and has
// listened ever since, so that it cannot have missed a later one.
func (s *Sensor) heardWhileListening() bool {
	return s.heard.Equal(s.waitingSince) && s.tableDeaf == s.table.deafTime()
}

// ReportPresence records what a last will or a bridge says about the sensor. Being present is no
// sign of life: it only cancels an earlier report of absence. A retained report of absence is
// ignored if the sensor was heard on this connection.
func (s *Sensor) ReportPresence(present, live bool) {
	switch {
	case present && s.absence == disconnected:
		s.absence = ""
		s.unconfirmed = true
		s.waitingSince = time.Now()
	case !present && (live || !s.heardWhileListening()):
		s.absence = disconnected
		if u := s.Update; u != nil && live {
			u.recordWill()
		}
	default:
		return
	}
	s.updateState(time.Now())
	s.notifyChanged()
}

// SetDoubt makes the sensor unknown, and says why it cannot be heard although the broker can. An
// empty text ends the doubt.
func (s *Sensor) SetDoubt(why string) {
	if why != s.doubt {
		s.doubt = why
		s.waitingSince = time.Now()
		s.updateState(s.waitingSince)
		s.notifyChanged()
	}
}

// Awake reports whether a command that is sent now is likely to arrive.
func (s *Sensor) Awake() bool {
	reachable := s.table.listening && s.claimed && s.absence == "" && s.doubt == ""
	if !reachable || !s.Sleeps {
		return reachable
	}
	return s.heardWhileListening() && time.Since(s.heard) < awakeFor
}

// silenceLimit returns how long the sensor may be silent, or 0 if there is no limit.
func (s *Sensor) silenceLimit() time.Duration {
	if given := cmp.Or(s.Expiry, s.table.silentAfter); given > 0 || s.Watched {
		return given
	}
	return cmp.Or(s.rhythm.limit, defaultSilenceLimit)
}

// updateState works out whether the sensor is online, offline or unknown. It is silent once the
// poller has listened in vain for its whole limit without a break, or for three times the limit in
// all. It is unknown if it is overdue only because nobody has listened.
func (s *Sensor) updateState(now time.Time) {
	t := s.table
	limit := s.silenceLimit()
	waited := now.Sub(s.waitingSince)
	overdue := limit > 0 && waited > limit
	seemsPresent := s.absence == "" && s.doubt == ""
	if overdue && t.listening && seemsPresent {
		listenedWithoutBreak := now.Sub(t.listeningChangedAt)
		listenedInAll := waited - (t.deaf - s.tableDeaf)
		if listenedWithoutBreak > limit || listenedInAll > 3*limit {
			s.absence = silent
		}
	}
	state := online
	switch {
	case s.absence != "":
		state = offline
	case s.doubt != "", s.unconfirmed, s.heard.IsZero(), !s.claimed, s.HasWill && s.confirmedOn != t.connection:
		state = unknown
	case limit > 0 && now.Sub(s.heard) > limit, limit == 0 && now.Sub(s.heard) > defaultSilenceLimit && !s.heardWhileListening():
		state = unknown
	}
	if state != s.state {
		s.state = state
		if state == offline {
			s.withdrawAll()
		}
		s.notifyChanged()
	}
}

// reason says why the sensor is not online.
func (s *Sensor) reason() string {
	switch {
	case s.state == online:
		return ""
	case s.absence == disconnected:
		return "disconnected: its last will or its bridge says that it is offline"
	case s.absence == silent && (s.unanswered || s.silenceLimit() == 0):
		return "silent: it no longer answers, although the broker has sent no last will for it"
	case s.absence == silent:
		return fmt.Sprintf("silent: it has sent nothing for more than %s", formatDuration(s.silenceLimit()))
	case s.doubt != "":
		return s.doubt
	case s.heard.IsZero():
		return "not heard yet: only a retained message or an announcement tells of it"
	}
	return "not heard yet since the poller could listen for it again"
}

// formatDuration writes 5m0s as 5m, and 26h0m0s as 26h.
func formatDuration(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
