package kind

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/fleet/source"
	"warren/internal/safetext"
)

// maxText bounds a text from a device, in bytes. Controllers keep no more than this.
const maxText = 256

// Reading collects the results of one poll. The scheduler adds warren_agentless_up, and also
// warren_probe_seconds unless the kind has added it.
type Reading struct {
	Series []*agentlessv1.Series
	// Inventory is never nil. It is reported only when it changes, so it must hold nothing that
	// changes with each poll. Kinds pass each of its strings through Text.
	Inventory *fleetv1.Inventory
	Events    []*fleetv1.Event
	// Findings are the sentences that the test of a source shows.
	Findings []string
	// Hosts are the hosts that a sweep of a subnet has found.
	Hosts []*agentlessv1.Host
	// Omitted counts the items that were left out because of a limit. The key is the type of item,
	// such as "interface" or "series".
	Omitted map[string]int
}

// NewReading returns an empty Reading.
func NewReading() *Reading {
	return &Reading{Inventory: &fleetv1.Inventory{}, Omitted: map[string]int{}}
}

// Add adds a sample. labels alternates between names and values. Add keeps and changes the slice.
func (r *Reading) Add(name string, value float64, labels ...string) {
	// The last 100 places are kept for the series that report the counts in Omitted.
	if len(r.Series) >= source.MaxSeries-100 {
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

// Severity is how serious a problem is.
type Severity int

// The values of series.DeviceProblem.
const (
	Warning  Severity = 1
	Critical Severity = 2
)

// AddProblem reports a state that is not known to be healthy, and that has no metric of its own.
// The resulting alert reads "DEVICE: text", and ends with the first complete reading that lacks the
// problem.
//
// The text identifies the alert, so it must hold nothing that changes from poll to poll. A text
// that is reported twice counts as one problem, with the higher severity.
func (r *Reading) AddProblem(severity Severity, text string) {
	text = series.LabelValue(Text(text))
	for _, s := range r.Series {
		if s.GetName() == series.DeviceProblem && slices.Contains(s.GetLabels(), text) {
			s.Value = max(s.GetValue(), float64(severity))
			return
		}
	}
	r.Add(series.DeviceProblem, float64(severity), "problem", text)
}

// UnknownValueText returns the text of the problem for a value whose meaning warren does not know.
// enumName names the enumeration, such as "output status".
func UnknownValueText(enumName, value string) string {
	return fmt.Sprintf("%s %.60s is not known to be healthy", enumName, value)
}

// MarkUnread records that the device answers, but that one section of its data could not be read. A
// series that is missing from such a reading ends none of the device's alerts.
func (r *Reading) MarkUnread(section string, reason error) {
	r.Inventory.Unread = append(r.Inventory.Unread, &fleetv1.UnreadSection{Section: section, Cause: "failed", Reason: Text(reason.Error())})
	r.Add(series.SectionUnreadable, 1, "section", section)
}

// AddFinding adds a sentence to the findings that the test of a source shows.
func (r *Reading) AddFinding(format string, args ...any) {
	r.Findings = append(r.Findings, Text(fmt.Sprintf(format, args...)))
}

// Text makes a device's text safe to show: valid UTF-8 on one line, without control characters. A
// text that is too long is cut, and ends in an ellipsis.
func Text(s string) string {
	return safetext.Shorten(strings.TrimSpace(safetext.Printable(s, ' ')), maxText)
}

// Redact hides each line of a secret in s. A line under 8 bytes is hidden only where it stands as a
// whole word, since a gap inside a known word would let readers guess the line.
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
