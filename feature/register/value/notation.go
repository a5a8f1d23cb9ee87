package value

import "iter"

// Notation is how a file or a column writes its values, as far as a single cell does not show that.
// With the zero Notation, a text that could be read in two ways is refused.
type Notation struct {
	// Order is the order of day and month in dates such as 03/04/2026 and 03-04-2026.
	Order Order
	// Epoch1904 says that a serial date counts from 1904, as in workbooks of old Macs.
	Epoch1904 bool
	// Decimal is the decimal sign: '.', ',', or 0 if it is unknown. If it is known, amounts are
	// rounded to whole minor units.
	Decimal byte
	// Currency is the currency of amounts that name none.
	Currency string
}

// Order says whether the day or the month comes first. The zero Order is unknown.
type Order string

// The orders, as the flag --dates names them.
const (
	DMY Order = "dmy"
	MDY Order = "mdy"
)

// Verdict says whether the cells of a file or column together settle a question of Notation.
type Verdict int

const (
	// Decided says that the cells settle it, or that no cell depends on the answer.
	Decided Verdict = iota
	// Undecided says that a cell depends on the answer, and none gives it.
	Undecided
	// Contradictory says that two cells give different answers.
	Contradictory
)

// Finding is a Verdict with the cells that show it. Undecided has one cell that needs the answer,
// Contradictory has the two cells that disagree, and Decided has the cell that decided, if any.
type Finding struct {
	Verdict  Verdict
	Examples []Example
}

// Example is the text of a cell and the number of its line.
type Example struct {
	Line int
	Text string
}

// decide finds the answer on which all cells agree. ask returns the answer that one cell proves, or
// the zero value if it proves none, and whether the cell cannot be read without the answer.
func decide[T comparable](cells iter.Seq2[int, string], ask func(string) (proves T, needs bool)) (T, Finding) {
	var answer, none T
	var finding Finding
	for line, text := range cells {
		switch proves, needs := ask(text); {
		case proves != none && answer == none:
			answer = proves
			finding = Finding{Decided, []Example{{line, text}}}
		case proves != none && proves != answer:
			return none, Finding{Contradictory, append(finding.Examples, Example{line, text})}
		case needs && finding.Examples == nil:
			finding = Finding{Undecided, []Example{{line, text}}}
		}
	}
	return answer, finding
}
