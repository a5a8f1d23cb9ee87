package runner

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// This file extracts a message and a numeric value from the output of a monitoring check, which is
// a script in the style of a Nagios plug-in: "DISK OK, 42% used | used=42%;80;90".

// groupMarks are the thousands separators that are never a decimal mark in a check's output.
const groupMarks = "'’_\u00a0\u202f\u2009"

// lazyPattern returns a regexp that is compiled only when a machine first runs a check.
func lazyPattern(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

//nolint:gochecknoglobals // never written
var (
	// escapes matches a terminal's control sequences, control strings and other escapes (ECMA-48).
	escapes = lazyPattern(`\x1b(?:\[[0-?]*[ -/]*[@-~]|[\]P][^\a\x1b\n]*\a?|[ -/]*[0-~])`)
	// performanceData matches the first item of performance data, "| label=value", as in the
	// Monitoring Plugins' guidelines.
	performanceData = lazyPattern(`\|\s*(?:'(?:[^']|'')+' ?= ?|[^=|']+=)(U\b|;|-?(?i:nan|inf)\b|[-+]?[.,]?\d[^;\s]*)`)
	// strictLabel matches a label that follows the guidelines strictly: spaces need quotes.
	strictLabel = lazyPattern(`^\|\s*(?:'|[^\s=]+=)`)
	// tokens matches a word such as sda1 or HTTP/1.1, an ellipsis, or a number. A number's groups
	// are its sign, its digits with separators, its exponent, and a tail that makes it a name such
	// as 3f2a or 1h30m.
	tokens = lazyPattern(`[\p{Latin}_][\p{Latin}\d_]*(?:[-./][\p{Latin}\d_]+)*|\.\.+|` +
		`([-−–]?)(\d{1,3}(?: \d{3})+\b|\.?\d+(?:[-.,:/` + groupMarks + `]\d+)*)([eE][-+]?\d+)?(\p{Latin}+\d[\w.:+-]*|x[[:xdigit:]]+\b)?`)
	// thousands matches an integer in groups of three digits, or in the Indian style 12,34,567.
	thousands = lazyPattern(`^[1-9]\d{0,2}(?:(?:\D\d{3})*|(?:,\d{2})+,\d{3})$`)
)

// firstLineOf returns the first non-blank line of a check's output, without colours. It masks
// secrets again, since colour codes may have split a secret. If the line has no performance data,
// the first item from a later line is appended.
func firstLineOf(output []byte, secrets map[string]string) []byte {
	// Only the first headSize bytes of the output are kept. If they are used up, drop the last
	// line, unless it is the only one with text.
	if end := bytes.LastIndexByte(output, '\n'); len(output) >= headSize && end >= 0 && len(bytes.TrimSpace(output[:end])) > 0 {
		output = output[:end] // the last line may end within a number
	}

	m := newMask(secrets, nil)
	output = append(m.filter(escapes().ReplaceAll(output, nil)), m.flush()...)

	var first []byte
	for line := range bytes.Lines(bytes.TrimPrefix(output, []byte("\ufeff"))) {
		item := performanceData().Find(line)
		if first == nil && len(bytes.TrimSpace(line)) > 0 {
			first = line
			if item != nil {
				break
			}
		} else if strictLabel().Match(item) {
			first = slices.Concat(bytes.TrimRight(first, "\r\n"), []byte(" "), item, []byte("\n"))
			break
		}
	}
	return bytes.Clone(first[:min(len(first), maxLine)])
}

// failureMessage returns the human-readable message of a failing check, or "" if the check passes.
func failureMessage(res *jobv1.Result) string {
	if res.GetExit() == 0 {
		return ""
	}
	if res.GetExit() == statusTimedOut && res.GetReason() == job.TimedOut {
		return job.TimedOut
	}

	for _, line := range [][]byte{res.GetStdout(), res.GetStderr()} {
		if at := performanceData().FindIndex(line); at != nil {
			line = line[:at[0]]
		}
		if text := strings.TrimSpace(string(line)); text != "" {
			return text
		}
	}

	if res.GetExit() == statusNotRun {
		return res.GetReason()
	}
	return ""
}

// checkValue returns the first value of a line's performance data, or else its first number. It
// returns false if the number is ambiguous, or if the line was truncated and has no such data.
func checkValue(line string) (float64, bool) {
	// A line of the maximum length may have been cut within a number, so its last word is dropped.
	if len(line) >= maxLine {
		line = line[:strings.LastIndexAny(line, " ;")+1]
		if !performanceData().MatchString(line) {
			return 0, false
		}
	}

	item := performanceData().FindStringSubmatch(line)
	if item != nil {
		line = strings.Replace(item[1], ",", ".", 1) // performance data has no thousands separators
	}

	for _, token := range tokens().FindAllStringSubmatch(line, -1) {
		sign := token[1]
		digits := token[2]
		exponent := token[3]
		tail := token[4]
		if strings.Count(digits, "/") == 1 { // 3/10
			digits, _, _ = strings.Cut(digits, "/")
			exponent = ""
			tail = ""
		}
		if digits == "" || tail != "" || strings.ContainsAny(digits, "-:/") { // a word, a date or a time
			continue
		}

		digits, ok := normaliseNumber(digits)
		if !ok && strings.Trim(token[2], ".0123456789") == "" && !thousands().MatchString(token[2]) { // a version or an address
			continue
		}

		if sign != "" {
			sign = "-"
		}
		value, err := strconv.ParseFloat(sign+digits+exponent, 64)
		return value, ok && err == nil
	}
	return 0, false
}

// normaliseNumber removes the thousands separators from a number, and makes its decimal mark a
// point. ok is false if the number is ambiguous.
func normaliseNumber(s string) (_ string, ok bool) {
	digitsOf := func(s string) (digits string, marks map[rune]bool) {
		marks = map[rune]bool{}
		return strings.Map(func(r rune) rune {
			if r < '0' || r > '9' {
				marks[r] = true
				r = -1
			}
			return r
		}, s), marks
	}

	// The last point or comma is the decimal mark, if that character occurs only once.
	whole := s
	fraction := ""
	if i := strings.LastIndexAny(s, ".,"); i >= 0 && strings.Count(s, s[i:i+1]) == 1 {
		whole = s[:i]
		fraction = s[i+1:]
	}

	// Any marks that remain in the whole part must be thousands separators of one kind.
	digits, marks := digitsOf(whole)
	switch {
	case len(marks) == 0:
		// 12,345 is twelve thousand in English, and about twelve in German.
		ok = !strings.Contains(s, ",") || !thousands().MatchString(s)
	case marks[' '], marks['.'] && fraction == "": // maybe two numbers, or an address
		ok = false
	default:
		ok = len(marks) == 1 && thousands().MatchString(whole)
	}

	fraction, _ = digitsOf(fraction)
	return digits + "." + fraction, ok
}
