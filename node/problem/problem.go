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
	Warning  Severity = "warning"  // it works, and less well or less safely than it should
	Info     Severity = "info"     // nothing is wrong; advice that makes the mesh more robust
)

func (s Severity) rank() int { return slices.Index([]Severity{Critical, Warning, Info}, s) }

// Here is the target of what concerns the machine that reports it: readers get
// its name.
const Here = "."

// Problem is one thing that is wrong.
type Problem struct {
	Code     Code
	Severity Severity
	// Target is the name of the machine it concerns, or Here; of the part of this
	// machine, for PartFailed; empty for the mesh as a whole.
	Target string
	// ID tells apart problems that have the same code and target. Most have none.
	ID string
	// Since is when it began. Where the reporter leaves it zero it is when the
	// problem was first reported.
	Since time.Time
	// Summary says what is wrong and what follows from it, as an error does: lower
	// case, no full stop.
	Summary string
	// Hint says what to do, ready to follow "try: "; empty where nothing helps.
	Hint string
	// Args stand in the sentence that a page says for Code: names and numbers.
	Args []string
}

// String is the problem as one sentence, as the list of warnings has it.
func (p Problem) String() string {
	if p.Hint == "" {
		return p.Summary
	}
	return p.Summary + "; try: " + p.Hint
}

// order puts the worst first, then what began first.
func order(a, b Problem) int {
	return cmp.Or(cmp.Compare(a.Severity.rank(), b.Severity.rank()), a.Since.Compare(b.Since),
		strings.Compare(string(a.Code), string(b.Code)), strings.Compare(a.Target, b.Target), strings.Compare(a.ID, b.ID))
}
