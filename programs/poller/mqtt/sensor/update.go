package sensor

import "strings"

// Outcome is the result of sending an update command to a sensor.
type Outcome uint8

// The outcomes. Only after Missed may the command be sent again.
const (
	// Unanswered means that nothing is known about the command.
	Unanswered Outcome = iota
	// Accepted means that the sensor or its bridge has confirmed the command.
	Accepted
	// Missed means that the command has not reached the sensor.
	Missed
	// Failed means that the command was refused, or that the update has failed.
	Failed
)

// Update is a job's attempt to update a sensor.
type Update struct {
	Outcome Outcome
	// Detail is the text with which the sensor or its bridge explains the outcome. It may be empty.
	Detail string
	// AwaitsConfirmation means that a command is under way, and that the sensor confirms such a
	// command on receipt.
	AwaitsConfirmation bool
	// HeardSinceMissed means that the sensor has been heard since it missed the command.
	HeardSinceMissed bool
	// disconnectedEarly means that the sensor's last will has arrived instead of the confirmation.
	disconnectedEarly bool
}

func (u *Update) recordWill() { u.disconnectedEarly = u.AwaitsConfirmation && u.Outcome == Unanswered }

// ReportUpdate records the outcome of the update command, as the sensor or its bridge reports it.
// It does nothing unless a job is updating the sensor.
func (s *Sensor) ReportUpdate(outcome Outcome, detail string) {
	if u := s.Update; u != nil {
		*u = Update{Outcome: outcome, Detail: detail}
		s.wakeWaiters()
	}
}

// ReportRestart records that the sensor has connected again and has reported its firmware version.
// If the sensor had disconnected without confirming an update command, it has missed that command.
func (s *Sensor) ReportRestart() {
	if s.Update != nil && s.Update.disconnectedEarly {
		s.ReportUpdate(Missed, "it had lost its connection")
		s.Update.HeardSinceMissed = true
	}
}

// EndUpdate lets another job update the sensor.
func (s *Sensor) EndUpdate() {
	s.Update = nil
	s.wakeWaiters()
}

// ReportBuild records another name for the firmware version that the sensor runs, such as a build
// ID.
func (s *Sensor) ReportBuild(build string) {
	if build != s.build {
		s.build = build
		s.notifyChanged()
	}
}

// RunsVersion reports whether version equals the firmware version or the build that the sensor has
// last reported.
func (s *Sensor) RunsVersion(version string) bool {
	return SameVersion(s.Fact(Firmware), version) || SameVersion(s.build, version)
}

// SameVersion reports whether two versions are equal and not empty. It ignores a leading v.
func SameVersion(a, b string) bool {
	return a != "" && strings.TrimPrefix(a, "v") == strings.TrimPrefix(b, "v")
}
