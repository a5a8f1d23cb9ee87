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

// The reasons why a sensor is offline. The sensor's inventory lists the reason as a fault, so that
// the next poller to hold the source knows it too.
const (
	silent       = "silent"
	disconnected = "disconnected"
)

// awakeWindow is how long a sensor that sleeps is assumed to listen after it has sent a message.
const awakeWindow = 500 * time.Millisecond

// MarkHeard records a live message from the sensor itself. No other message counts as a sign of
// life.
func (s *Sensor) MarkHeard() {
	now := time.Now()
	hasBoolean := slices.ContainsFunc(s.values, func(v trackedValue) bool { return v.Kind == Boolean })
	s.rhythm.recordMessage(now, s.hasListenedSinceHeard(), hasBoolean)

	s.lastHeard = now
	s.waitingSince = now
	s.downtimeAtWaitStart = s.table.totalDowntime()
	s.offlineReason = ""
	s.unknownReason = ""
	s.unconfirmed = false
	s.unanswered = false
	s.confirmedConnection = s.table.connectionNumber

	s.markChanged(kind.ValuesChanged)
	s.updateState(now)
	s.wakeWaiters()
}

// LastHeard returns when the sensor last sent a message, or the zero time if that is not known.
func (s *Sensor) LastHeard() time.Time { return s.lastHeard }

// Offline reports whether the sensor is silent or disconnected.
func (s *Sensor) Offline() bool { return s.offlineReason != "" }

// Silent reports whether the sensor is offline for lack of messages.
func (s *Sensor) Silent() bool { return s.offlineReason == silent }

// AllowsSilence reports whether a pause of the given length is within the sensor's silence limit.
func (s *Sensor) AllowsSilence(pause time.Duration) bool {
	return pause <= cmp.Or(s.silenceLimit(), defaultSilenceLimit)
}

// ConfirmByBridge records that the sensor's bridge has been heard on this connection. That vouches
// for the sensor, since a working bridge reports the sensors that are gone.
func (s *Sensor) ConfirmByBridge() {
	s.confirmedConnection = s.table.connectionNumber
	s.updateState(time.Now())
}

// MarkUnanswered marks a sensor as silent because it has stopped answering requests.
func (s *Sensor) MarkUnanswered() {
	if s.offlineReason == "" {
		s.offlineReason = silent
		s.unanswered = true
		s.updateState(time.Now())
	}
}

// hasListenedSinceHeard reports whether this poller received the sensor's last known message and
// has listened ever since, so that it cannot have missed a later message.
func (s *Sensor) hasListenedSinceHeard() bool {
	return s.lastHeard.Equal(s.waitingSince) && s.downtimeAtWaitStart == s.table.totalDowntime()
}

// ReportPresence records that a last will or a bridge reports the sensor as present or absent. A
// report of presence is no sign of life; it only cancels an earlier report of absence. A retained
// report of absence is ignored if the sensor has been heard on this connection.
func (s *Sensor) ReportPresence(present, live bool) {
	switch {
	case present && s.offlineReason == disconnected:
		s.offlineReason = ""
		s.unconfirmed = true
		s.waitingSince = time.Now()
	case !present && (live || !s.hasListenedSinceHeard()):
		s.offlineReason = disconnected
		if u := s.Update; u != nil && live {
			u.recordWill()
		}
	default:
		return
	}

	s.updateState(time.Now())
	s.notifyChanged()
}

// SetUnknownReason makes the sensor's state unknown. reason says why the sensor cannot be heard
// although the broker is connected. An empty reason clears the previous one.
func (s *Sensor) SetUnknownReason(reason string) {
	if reason != s.unknownReason {
		s.unknownReason = reason
		s.waitingSince = time.Now()
		s.updateState(s.waitingSince)
		s.notifyChanged()
	}
}

// Awake reports whether a command that is sent now is likely to arrive.
func (s *Sensor) Awake() bool {
	reachable := s.table.listening && s.claimed && s.offlineReason == "" && s.unknownReason == ""
	if !reachable || !s.Sleeps {
		return reachable
	}
	return s.hasListenedSinceHeard() && time.Since(s.lastHeard) < awakeWindow
}

// silenceLimit returns how long the sensor may be silent, or 0 if there is no limit. A limit that
// the sensor or the source gives takes precedence over a learnt one.
func (s *Sensor) silenceLimit() time.Duration {
	if explicitLimit := cmp.Or(s.Expiry, s.table.silentAfter); explicitLimit > 0 || s.MayStaySilent {
		return explicitLimit
	}
	return cmp.Or(s.rhythm.limit, defaultSilenceLimit)
}

// updateState works out whether the sensor is online, offline or unknown.
//
// A sensor is silent once the poller has listened for a whole silence limit without hearing it. If
// the poller's connection had breaks, the time spent listening must add up to three times the
// limit. A sensor that is overdue only because no poller was listening is unknown.
func (s *Sensor) updateState(now time.Time) {
	t := s.table
	limit := s.silenceLimit()
	waited := now.Sub(s.waitingSince)
	overdue := limit > 0 && waited > limit
	seemsPresent := s.offlineReason == "" && s.unknownReason == ""
	if overdue && t.listening && seemsPresent {
		listenedWithoutBreak := now.Sub(t.listeningChangedAt)
		listenedInTotal := waited - (t.pastDowntime - s.downtimeAtWaitStart)
		if listenedWithoutBreak > limit || listenedInTotal > 3*limit {
			s.offlineReason = silent
		}
	}

	state := online
	switch {
	case s.offlineReason != "":
		state = offline
	// Nothing reliable shows that the sensor is alive.
	case s.unknownReason != "", s.unconfirmed, s.lastHeard.IsZero(), !s.claimed, s.HasWill && s.confirmedConnection != t.connectionNumber:
		state = unknown
	// The sensor's last message is too old, and the poller may have missed a later one.
	case limit > 0 && now.Sub(s.lastHeard) > limit, limit == 0 && now.Sub(s.lastHeard) > defaultSilenceLimit && !s.hasListenedSinceHeard():
		state = unknown
	}

	if state != s.state {
		s.state = state
		if state == offline {
			s.expireAllButBattery()
		}
		s.notifyChanged()
	}
}

// stateReason returns why the sensor is not online, or "" if it is online.
func (s *Sensor) stateReason() string {
	switch {
	case s.state == online:
		return ""
	case s.offlineReason == disconnected:
		return "disconnected: its last will or its bridge says that it is offline"
	case s.offlineReason == silent && (s.unanswered || s.silenceLimit() == 0):
		return "silent: it no longer answers, although the broker has sent no last will for it"
	case s.offlineReason == silent:
		return fmt.Sprintf("silent: it has sent nothing for more than %s", formatDuration(s.silenceLimit()))
	case s.unknownReason != "":
		return s.unknownReason
	case s.lastHeard.IsZero():
		return "not heard yet: only a retained message or an announcement tells of it"
	}
	return "not heard yet since the poller could listen for it again"
}

// formatDuration writes 5m0s as 5m, and 26h0m0s as 26h.
func formatDuration(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
