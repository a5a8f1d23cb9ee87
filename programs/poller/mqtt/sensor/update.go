package sensor

import "strings"

// Outcome is what has become of the command to update.
type Outcome uint8

// The outcomes. Only after Missed may the command be sent again.
const (
	// Unanswered means that nothing is known about the command.
	Unanswered Outcome = iota
	// Taken means that the sensor or its bridge has confirmed the command.
	Taken
	// Missed means that the command has not reached the sensor.
	Missed
	// Failed means that the command was refused, or that the update has failed.
	Failed
)

// Update is a job's attempt to update a sensor.
type Update struct {
	Outcome Outcome
	// Detail is what the sensor or its bridge has said, if anything.
	Detail string
	// AwaitsConfirmation means that a command is under way which the sensor confirms when it gets
	// it.
	AwaitsConfirmation bool
	// HeardSinceMissed means that the sensor has been heard since it missed the command.
	HeardSinceMissed bool
	// lost means that the sensor's last will has come instead of the confirmation.
	lost bool
}

func (u *Update) recordWill() { u.lost = u.AwaitsConfirmation && u.Outcome == Unanswered }

// ReportUpdate records what the sensor or its bridge says about the command to update, if a job is
// updating it.
func (s *Sensor) ReportUpdate(outcome Outcome, detail string) {
	if u := s.Update; u != nil {
		*u = Update{Outcome: outcome, Detail: detail}
		s.wake()
	}
}

// Restarted records that the sensor has connected again and has said which firmware it runs. If it
// had disconnected without confirming the command to update, it has missed that command.
func (s *Sensor) Restarted() {
	if s.Update != nil && s.Update.lost {
		s.ReportUpdate(Missed, "it had lost its connection")
		s.Update.HeardSinceMissed = true
	}
}

// EndUpdate lets another job update the sensor.
func (s *Sensor) EndUpdate() {
	s.Update = nil
	s.wake()
}

// ReportBuild records another name for the version that the sensor runs.
func (s *Sensor) ReportBuild(build string) {
	if build != s.build {
		s.build = build
		s.notifyChanged()
	}
}

// Runs reports whether version is the firmware that the sensor has last reported, under either of
// its names.
func (s *Sensor) Runs(version string) bool {
	return SameVersion(s.Fact(Firmware), version) || SameVersion(s.build, version)
}

// SameVersion reports whether two versions are equal and not empty. It ignores a leading v.
func SameVersion(a, b string) bool {
	return a != "" && strings.TrimPrefix(a, "v") == strings.TrimPrefix(b, "v")
}
