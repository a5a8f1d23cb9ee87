package kind

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/fleet/source"
)

// maxText bounds a text from a device, in bytes. Controllers keep no more.
const maxText = 256

// Reading collects what one poll finds. The program adds warren_agentless_up, and
// warren_probe_seconds unless the kind has.
type Reading struct {
	Series []*agentlessv1.Series
	// Inventory is never nil. It is reported only when it changes, so it holds nothing that
	// changes with each poll. Its texts go through Text.
	Inventory *fleetv1.Inventory
	Events    []*fleetv1.Event
	// Findings are what a test shows.
	Findings []string
	Hosts    []*agentlessv1.Host
	// Omitted counts what was left out, by its kind: "interface", "series".
	Omitted map[string]int
}

// NewReading is empty.
func NewReading() *Reading {
	return &Reading{Inventory: &fleetv1.Inventory{}, Omitted: map[string]int{}}
}

// Add adds a sample. labels are names, each followed by its value, and Add keeps the slice.
func (r *Reading) Add(name string, value float64, labels ...string) {
	if len(r.Series) >= source.MaxSeries-100 { // which leaves room to say so
		r.Omitted["series"]++
		return
	}
	for i := 1; i < len(labels); i += 2 {
		labels[i] = series.LabelValue(labels[i])
	}
	r.Series = append(r.Series, &agentlessv1.Series{Name: name, Labels: labels, Value: value})
}

// AddBool adds a sample of 1 or 0.
func (r *Reading) AddBool(name string, value bool, labels ...string) {
	if value {
		r.Add(name, 1, labels...)
	} else {
		r.Add(name, 0, labels...)
	}
}

// Severity is that of a problem.
type Severity int

// The values of series.DeviceProblem.
const (
	Warning  Severity = 1
	Critical Severity = 2
)

// Problem reports a state that is not known to be healthy, and that has no metric of its own.
// Its alert reads "DEVICE: problem", and ends with the first whole reading that lacks it. The
// text identifies the alert, so it holds nothing that changes from poll to poll. A text that
// is reported twice is one problem, of the higher severity.
func (r *Reading) Problem(severity Severity, problem string) {
	problem = series.LabelValue(Text(problem))
	for _, s := range r.Series {
		if s.GetName() == series.DeviceProblem && slices.Contains(s.GetLabels(), problem) {
			s.Value = max(s.GetValue(), float64(severity))
			return
		}
	}
	r.Add(series.DeviceProblem, float64(severity), "problem", problem)
}

// Unlisted is the text of the problem that a device reports a value whose meaning warren does
// not know. what names the enumeration: "output status".
func Unlisted(what, value string) string {
	return fmt.Sprintf("%s %.60s is not known to be healthy", what, value)
}

// Unread notes that a part of a device which answers could not be read. No alert about the
// device ends by a series that is missing from such a reading.
func (r *Reading) Unread(section string, why error) {
	r.Inventory.Unread = append(r.Inventory.Unread, &fleetv1.UnreadSection{Section: section, Cause: "failed", Reason: Text(why.Error())})
	r.Add(series.SectionUnreadable, 1, "section", section)
}

// Found adds a sentence to what a test shows.
func (r *Reading) Found(format string, args ...any) {
	r.Findings = append(r.Findings, Text(fmt.Sprintf(format, args...)))
}

// Text makes a device's text safe to show: valid UTF-8 on one line, without control
// characters. One that is too long ends in an ellipsis.
func Text(s string) string {
	s = strings.TrimSpace(strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, s))
	if len(s) > maxText {
		return strings.ToValidUTF8(s[:maxText-len("…")], "") + "…"
	}
	return s
}

// Redact takes each line of a secret out of s. A short one is hidden only as a whole word, since
// a gap in a known word would give it away.
func Redact(s string, secret []byte) string {
	for line := range strings.Lines(strings.TrimPrefix(string(secret), "\ufeff")) {
		switch line = strings.TrimSpace(line); {
		case line == "" || !strings.Contains(s, line):
		case len(line) >= 8:
			s = strings.ReplaceAll(s, line, "[secret]")
		default:
			if word, err := regexp.Compile(`(^|\W)` + regexp.QuoteMeta(line) + `(\W|$)`); err == nil {
				s = word.ReplaceAllString(s, "${1}[secret]${2}")
			}
		}
	}
	return s
}
