package staging

import (
	"fmt"
	"slices"
	"strings"
)

// Report says what a restore has done. Its paths are paths within the backup.
type Report struct {
	// Files counts the files, links and new folders that were put in place. Bytes is the size of
	// their content.
	Files, Bytes int64
	// Skipped counts the existing files and links that were kept.
	Skipped int64
	// Failed maps each path that was not restored to the reason. A folder's entry covers all its
	// contents.
	Failed   map[string]string
	warnings []warning
}

// warning is the text of a warning with the cases to which it applies, such as paths or accounts.
type warning struct {
	text     string
	examples []string
}

// Fail records why a path was not restored. It keeps the first reason for each path.
func (r *Report) Fail(path, reason string) {
	if r.Failed == nil {
		r.Failed = map[string]string{}
	}
	if r.Failed[path] == "" {
		r.Failed[path] = reason
	}
}

// Warn records a warning with one example. Examples of warnings with the same text are collected
// together.
func (r *Report) Warn(text, example string) {
	i := slices.IndexFunc(r.warnings, func(w warning) bool { return w.text == text })
	if i < 0 {
		i = len(r.warnings)
		r.warnings = append(r.warnings, warning{text: text})
	}
	r.warnings[i].examples = append(r.warnings[i].examples, fmt.Sprintf("%.300s", example))
}

// WarnWithAll records a warning whose examples are all shown, however many there are. It does
// nothing if there are no examples.
func (r *Report) WarnWithAll(text string, examples []string) {
	if len(examples) > 0 {
		r.warnings = append(r.warnings, warning{text: text, examples: []string{strings.Join(examples, ", ")}})
	}
}

// Warnings returns one sentence for each warning, with its first examples.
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
