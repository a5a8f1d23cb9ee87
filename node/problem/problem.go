package problem

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Severity says how soon a person should act.
type Severity string

// The closed list of severities, the worst first.
const (
	Critical Severity = "critical" // something people rely on does not work
	Warning  Severity = "warning"  // it works, but less well or less safely than it should
	Info     Severity = "info"     // nothing is wrong; advice that makes the mesh more robust
)

func (s Severity) rank() int { return slices.Index([]Severity{Critical, Warning, Info}, s) }

// Here is the Target of a problem that concerns the reporting machine. Readers see that machine's
// name instead.
const Here = "."

// Problem is an ongoing fault of a machine or of the mesh, as warren status and the web console
// show it.
type Problem struct {
	Code     Code
	Severity Severity
	// Target is the name of the affected machine, or Here. For PartFailed it names a part of this
	// node. It is empty for the mesh as a whole.
	Target string
	// ID tells apart problems that have the same code and target. Most have none.
	ID string
	// Since is when the problem began. If the reporter leaves it zero, it becomes the time of the
	// first report.
	Since time.Time
	// Summary says what is wrong and what the consequence is, in the style of an error: lower case,
	// no full stop.
	Summary string
	// Hint says what to do, worded to follow "try: ". It is empty if nothing helps.
	Hint string
	// Args are the names and numbers that the console inserts into its message for Code.
	Args []string
}

// String returns the problem as one sentence, for the list of warnings.
func (p Problem) String() string {
	if p.Hint == "" {
		return p.Summary
	}
	return p.Summary + "; try: " + p.Hint
}

// bySeverityAndAge orders problems by severity, the worst first, and then by when they began.
func bySeverityAndAge(a, b Problem) int {
	return cmp.Or(cmp.Compare(a.Severity.rank(), b.Severity.rank()), a.Since.Compare(b.Since),
		strings.Compare(string(a.Code), string(b.Code)), strings.Compare(a.Target, b.Target), strings.Compare(a.ID, b.ID))
}
