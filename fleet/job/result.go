package job

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/safetext"
)

// TimedOut is the reason of a run whose work has taken longer than its timeout.
const TimedOut = "timed out"

// HeldBack is the prefix of the reason of a job or a run that waits for a crisis (a declared
// emergency, in which only essential jobs are rolled out) to end.
const HeldBack = "a crisis holds it back"

// RestartNotice is queued among its results by a machine that starts with unfinished jobs, so that
// the leading controller asks which jobs it has. It is not a result.
const RestartNotice = "restarted"

// Over reports whether s is a final state of a run.
func Over(s jobv1.State) bool { return s >= jobv1.State_STATE_DONE }

// FailuresFirst compares two states for the order in which results are shown.
func FailuresFirst(a, b jobv1.State) int {
	rank := func(s jobv1.State) int {
		if s == jobv1.State_STATE_FAILED {
			return 0
		}
		return 1
	}
	return rank(a) - rank(b)
}

// Pressing compares two states by urgency: failed runs come first. If the request has a limit,
// successful runs come last, so that they are the first to be left out.
func Pressing(req *jobv1.GetJobRequest, a, b jobv1.State) int {
	rank := func(s jobv1.State) int {
		if req.GetLimit() > 0 && s == jobv1.State_STATE_DONE {
			return 1
		}
		return 0
	}
	return cmp.Or(FailuresFirst(a, b), rank(a)-rank(b))
}

// Limited truncates results to the request's limit, and also returns how many it left out.
func Limited[T any](req *jobv1.GetJobRequest, results []T) (kept []T, more uint32) {
	if all := uint32(len(results)); req.GetLimit() > 0 && all > req.GetLimit() {
		return results[:req.GetLimit()], all - req.GetLimit()
	}
	return results, 0
}

// Word returns the name of a state for messages and JSON, such as "done".
func Word(s jobv1.State) string { return strings.ToLower(strings.TrimPrefix(s.String(), "STATE_")) }

// Of converts an amount, which is a count or a percentage of targets, to a number of machines. It
// rounds up, and returns 0 for nil.
func Of(a *jobv1.Amount, targets int) int {
	return int(a.GetCount()) + (int(a.GetPercent())*targets+99)/100
}

// Flags formats the options of an action as command-line flags, sorted by name.
func Flags(a *jobv1.Action) (words []string) {
	for _, name := range slices.Sorted(maps.Keys(a.GetOptions())) {
		switch value := a.GetOptions()[name]; {
		case strings.Contains(name, "."): // a file and its hash, or sealed passwords, which would fill the line
		case value == "true":
			words = append(words, "--"+name)
		default:
			words = append(words, "--"+name+"="+value)
		}
	}
	return words
}

// Summary describes the work in one printable line. It includes an action's options, but not the
// parameters.
func Summary(w *jobv1.Work) string {
	const maxLength = 200
	words := w.GetCommand().GetArgv()
	if s := w.GetScript(); s != nil {
		words = append([]string{"script", cmp.Or(s.GetName(), "-")}, s.GetArgs()...)
	}
	if a := w.GetAction(); a != nil {
		words = slices.Concat(strings.Split(a.GetName(), "."), a.GetArgs(), Flags(a))
	}

	var line []byte
	for _, word := range words {
		line = append(append(line, quoteWord(word)...), ' ')
		if len(line) > maxLength+1 {
			return safetext.Cut(string(line), maxLength-len("...")) + "..."
		}
	}
	return strings.TrimSuffix(string(line), " ")
}

// quoteWord quotes a word if it is empty, contains a space or needs escapes. A Windows path gets
// single quotes, as in a shell, so that its backslashes are not doubled.
func quoteWord(word string) string {
	quoted := strconv.Quote(word)
	backslashes := strings.Count(word, `\`)
	// Quoting adds the two quotes, and at least one byte for each escape. So if escapes equals
	// backslashes, nothing else needs one.
	escapes := len(quoted) - len(word) - 2

	switch {
	case backslashes > 0 && escapes == backslashes && !strings.Contains(word, "'"):
		return "'" + word + "'"
	case word == "" || strings.Contains(word, " ") || escapes > 0:
		return quoted
	}
	return word
}
