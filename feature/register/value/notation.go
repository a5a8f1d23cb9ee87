package value

import "iter"

// Notation describes the conventions of a file or a column that a single cell may not reveal. With
// the zero Notation, a text that could be read in two ways is refused.
type Notation struct {
	// Order is the order of day and month in dates such as 03/04/2026 and 03-04-2026.
	Order Order
	// Epoch1904 is true if serial dates count from 1904, as they do in workbooks from old Macs.
	Epoch1904 bool
	// Decimal is the decimal sign: '.', ',', or 0 if it is unknown. If it is known, amounts are
	// rounded to whole minor units.
	Decimal byte
	// Currency is the ISO code that applies to amounts without a currency of their own.
	Currency string
}

// Order says whether the day or the month comes first. The zero Order is unknown.
type Order string

// The values of Order are spelled as in the flag --dates.
const (
	DMY Order = "dmy"
	MDY Order = "mdy"
)

// Verdict is the outcome of inferring one part of a Notation, such as the decimal sign, from all
// the cells of a file or column.
type Verdict int

const (
	// Decided means that the cells give the answer, or that no cell depends on the answer.
	Decided Verdict = iota
	// Undecided means that a cell depends on the answer, but no cell gives the answer.
	Undecided
	// Contradictory means that two cells give different answers.
	Contradictory
)

// Finding is a Verdict with example cells as evidence. For Undecided, the example is a cell that
// needs the answer. For Contradictory, the examples are the two cells that disagree. For Decided,
// the example is the cell that gave the answer, if there is one.
type Finding struct {
	Verdict  Verdict
	Examples []Example
}

// Example is the text of a cell and the number of its line.
type Example struct {
	Line int
	Text string
}

// inferAnswer returns the answer on which all cells agree, such as their decimal sign. It calls
// examine for each cell. examine returns the answer that the cell proves, or the zero value if the
// cell proves nothing. It also reports whether the cell is unreadable without the answer.
func inferAnswer[T comparable](cells iter.Seq2[int, string], examine func(string) (cellAnswer T, needsAnswer bool)) (T, Finding) {
	var answer, none T
	var finding Finding
	for line, text := range cells {
		switch cellAnswer, needsAnswer := examine(text); {
		case cellAnswer != none && answer == none:
			answer = cellAnswer
			finding = Finding{Decided, []Example{{line, text}}}
		case cellAnswer != none && cellAnswer != answer:
			return none, Finding{Contradictory, append(finding.Examples, Example{line, text})}
		case needsAnswer && finding.Examples == nil:
			finding = Finding{Undecided, []Example{{line, text}}}
		}
	}
	return answer, finding
}
