package sensor

import (
	"slices"
	"strings"
	"time"

	"warren/programs/poller/kind"
)

// maxProblems bounds the problems of one sensor.
const maxProblems = 16

// problem is an error that a sensor reports for one of its parts, such as a relay. code is the
// sensor's name for the error.
type problem struct {
	part, code string
	reportedAt unixSeconds
}

// ReportProblems replaces the problems of a part by the error codes in a live message. Without
// codes, it ends all problems of that part.
func (s *Sensor) ReportProblems(part string, codes ...string) {
	oldCount := len(s.problems)
	s.problems = slices.DeleteFunc(s.problems, func(p problem) bool { return p.part == part && !slices.Contains(codes, p.code) })
	changed := len(s.problems) != oldCount

	now := toUnixSeconds(time.Now())
	for _, code := range codes {
		i := slices.IndexFunc(s.problems, func(p problem) bool { return p.part == part && p.code == code })
		if i >= 0 {
			s.problems[i].reportedAt = now
		} else if len(s.problems) < maxProblems && isValidName(part) {
			s.problems = append(s.problems, problem{strings.Clone(part), strings.Clone(code), now})
			changed = true
		}
	}

	if changed {
		s.markChanged(kind.Urgent)
	}
}

// EndProblems ends the problems of the parts for which isHealthy returns true. A dialect calls it
// after a whole report.
func (s *Sensor) EndProblems(isHealthy func(part string) bool) {
	oldCount := len(s.problems)
	s.problems = slices.DeleteFunc(s.problems, func(p problem) bool { return isHealthy(p.part) })
	if len(s.problems) != oldCount {
		s.markChanged(kind.Urgent)
	}
}

// addProblems adds the sensor's problems to r, except those that were last reported more than
// maxValueAge ago.
func (s *Sensor) addProblems(r *kind.Reading) {
	for _, p := range s.problems {
		if toUnixSeconds(time.Now()).since(p.reportedAt) <= maxValueAge {
			r.AddProblem(kind.Warning, p.part+" reports "+p.code)
		}
	}
}
