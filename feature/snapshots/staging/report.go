package staging

import (
	"fmt"
	"slices"
	"strings"
)

// Report says what a restore has done. Its paths are paths within the backup.
type Report struct {
	// Files counts the files, links and new folders that were put in place, and Bytes their content.
	Files, Bytes int64
	// Skipped counts the files and links that existed, and were kept.
	Skipped int64
	// Failed has the reason for each path that was not restored. A folder stands for all that is in it.
	Failed   map[string]string
	warnings []warning
}

type warning struct {
	text     string
	examples []string
}

// Fail records why a path was not restored, unless a reason is known.
func (r *Report) Fail(path, reason string) {
	if r.Failed == nil {
		r.Failed = map[string]string{}
	}
	if r.Failed[path] == "" {
		r.Failed[path] = reason
	}
}

// Warn records one case of a warning.
func (r *Report) Warn(text, example string) {
	i := slices.IndexFunc(r.warnings, func(w warning) bool { return w.text == text })
	if i < 0 {
		i = len(r.warnings)
		r.warnings = append(r.warnings, warning{text: text})
	}
	r.warnings[i].examples = append(r.warnings[i].examples, fmt.Sprintf("%.300s", example))
}

// WarnOfAll records a warning that names every one of its cases, if there are any.
func (r *Report) WarnOfAll(text string, cases []string) {
	if len(cases) > 0 {
		r.warnings = append(r.warnings, warning{text: text, examples: []string{strings.Join(cases, ", ")}})
	}
}

// Warnings returns each warning with its first cases.
func (r *Report) Warnings() (sentences []string) {
	const maxExamples = 10
	for _, w := range r.warnings {
		sentence := w.text + ": " + strings.Join(w.examples[:min(maxExamples, len(w.examples))], ", ")
		if more := len(w.examples) - maxExamples; more > 0 {
			sentence += fmt.Sprintf(" and %d more", more)
		}
		sentences = append(sentences, sentence)
	}
	return sentences
}
