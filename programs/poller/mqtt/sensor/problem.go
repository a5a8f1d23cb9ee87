package sensor

import (
	"slices"
	"strings"
	"time"

	"warren/programs/poller/kind"
)

// maxProblems bounds the problems of one sensor.
const maxProblems = 16

// problem is an error that a sensor reports for one of its parts. word is the sensor's name for the
// error.
type problem struct {
	part, word string
	reported   unixSeconds
}

// ReportProblems replaces the errors of a part with those in a live message, which may have none.
func (s *Sensor) ReportProblems(part string, words ...string) {
	before := len(s.problems)
	s.problems = slices.DeleteFunc(s.problems, func(p problem) bool { return p.part == part && !slices.Contains(words, p.word) })
	changed := len(s.problems) != before
	now := toSeconds(time.Now())
	for _, word := range words {
		i := slices.IndexFunc(s.problems, func(p problem) bool { return p.part == part && p.word == word })
		if i >= 0 {
			s.problems[i].reported = now
		} else if len(s.problems) < maxProblems && validName(part) {
			s.problems = append(s.problems, problem{strings.Clone(part), strings.Clone(word), now})
			changed = true
		}
	}
	if changed {
		s.markChanged(kind.Urgent)
	}
}

// EndProblems ends the errors of the parts that a whole report shows to be healthy.
func (s *Sensor) EndProblems(healthy func(part string) bool) {
	before := len(s.problems)
	s.problems = slices.DeleteFunc(s.problems, func(p problem) bool { return healthy(p.part) })
	if len(s.problems) != before {
		s.markChanged(kind.Urgent)
	}
}

// addProblems adds the sensor's problems to r, except those that were last reported more than
// maxAge ago.
func (s *Sensor) addProblems(r *kind.Reading) {
	for _, p := range s.problems {
		if toSeconds(time.Now()).since(p.reported) <= maxAge {
			r.Problem(kind.Warning, p.part+" reports "+p.word)
		}
	}
}
