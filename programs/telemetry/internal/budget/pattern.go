package budget

import (
	"fmt"
	"regexp/syntax"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/strutil"
)

const (
	// instructionBytes is roughly the memory needed to compile and run one instruction of a
	// pattern.
	instructionBytes = 512
	// captureBytes is the memory that each capture group adds to each instruction.
	captureBytes = 16
)

// CheckPatterns refuses PromQL expressions whose regular expressions would together take too much
// memory. A short pattern can be costly: x{1000} compiles to a thousand instructions. CheckPatterns
// treats every string literal as a regular expression, and leaves all other faults to the parser.
func CheckPatterns(expressions ...string) error {
	var bytes int64
	for _, expression := range expressions {
		lexer := parser.Lex(expression)
		var item parser.Item
		for lexer.NextItem(&item); item.Typ != parser.EOF && item.Typ != parser.ERROR; lexer.NextItem(&item) {
			if item.Typ == parser.STRING {
				bytes += patternBytes(item.Val)
			}
		}
	}

	if bytes > MaxBytes {
		return fmt.Errorf("%w: its regular expressions have too many repetitions or groups", ErrExceeded)
	}
	return nil
}

// patternBytes estimates the memory that the repetitions and capture groups of a quoted pattern
// take.
func patternBytes(quoted string) int64 {
	text, _ := strutil.Unquote(quoted) // the parser refuses a string that cannot be unquoted
	pattern, err := syntax.Parse("(?:"+text+")", syntax.Perl)
	if err != nil {
		return 0
	}
	// Only the instructions beyond the pattern's own length are charged in full, since those come
	// from repetitions.
	size := countInstructions(pattern)
	return max(size-int64(len(text)), 0)*instructionBytes + size*int64(pattern.MaxCap())*captureBytes
}

// countInstructions estimates to how many instructions a pattern compiles.
func countInstructions(pattern *syntax.Regexp) int64 {
	size := int64(1)
	if pattern.Op == syntax.OpLiteral {
		size = int64(len(pattern.Rune))
	}
	for _, sub := range pattern.Sub {
		size += countInstructions(sub)
	}
	return size * int64(max(pattern.Min, pattern.Max, 1))
}
