package job

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	jobv1 "warren/api/warren/job/v1"
)

// TimedOut is the reason of a run whose work has taken longer than its timeout.
const TimedOut = "timed out"

// HeldBack begins the reason of a job, or of a run, that waits for the end of a crisis.
const HeldBack = "a crisis holds it back"

// RestartNotice is the entry of the lane "results" by which a machine says that it has started
// while it holds stored jobs. It is no result, so older controllers drop it.
const RestartNotice = "restarted"

// Over tells whether a run will not change any more.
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

// Pressing orders states as FailuresFirst does. For a request with a limit it also puts done
// last, so that the cut takes those first.
func Pressing(req *jobv1.GetJobRequest, a, b jobv1.State) int {
	rank := func(s jobv1.State) int {
		if req.GetLimit() > 0 && s == jobv1.State_STATE_DONE {
			return 1
		}
		return 0
	}
	return cmp.Or(FailuresFirst(a, b), rank(a)-rank(b))
}

// Limited cuts results to the limit of a request, and says how many it has left out.
func Limited[T any](req *jobv1.GetJobRequest, results []T) (kept []T, more uint32) {
	if all := uint32(len(results)); req.GetLimit() > 0 && all > req.GetLimit() {
		return results[:req.GetLimit()], all - req.GetLimit()
	}
	return results, 0
}

// Word is a state as people and JSON have it: "done".
func Word(s jobv1.State) string { return strings.ToLower(strings.TrimPrefix(s.String(), "STATE_")) }

// Of is how many machines an amount is among that many targets; 0 for nil.
func Of(a *jobv1.Amount, targets int) int {
	return int(a.GetCount()) + (int(a.GetPercent())*targets+99)/100
}

// Flags are the options of an action as people read them, in the order of their names.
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

// Summary is the work in one printable line, with an action's options and without
// parameters.
func Summary(w *jobv1.Work) string {
	const longest = 200
	words := w.GetCommand().GetArgv()
	if s := w.GetScript(); s != nil {
		words = append([]string{"script", cmp.Or(s.GetName(), "-")}, s.GetArgs()...)
	}
	if a := w.GetAction(); a != nil {
		words = slices.Concat(strings.Split(a.GetName(), "."), a.GetArgs(), Flags(a))
	}
	var line []byte
	for _, word := range words {
		if line = append(append(line, quote(word)...), ' '); len(line) > longest+1 {
			end := longest - len("...")
			for !utf8.RuneStart(line[end]) {
				end--
			}
			return string(line[:end]) + "..."
		}
	}
	return strings.TrimSuffix(string(line), " ")
}

// quote marks where a word ends and makes it printable. A Windows path gets single
// quotes, as in a shell, so that its backslashes are not doubled.
func quote(word string) string {
	quoted := strconv.Quote(word)
	backslashes := strings.Count(word, `\`)
	escapes := len(quoted) - len(word) - 2
	switch {
	case backslashes > 0 && escapes == backslashes && !strings.Contains(word, "'"):
		return "'" + word + "'"
	case word == "" || strings.Contains(word, " ") || escapes > 0:
		return quoted
	}
	return word
}
