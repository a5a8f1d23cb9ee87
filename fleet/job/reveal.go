package job

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"

	jobv1 "warren/api/warren/job/v1"
)

// A person who approves a job has to see all of it, although its proposer may want to hide a part.
// This file turns a proposed job into lines of text in which nothing can be hidden.

// maxBlanks is the longest run of spaces and tabs that is shown as it is. A longer one could push text out of sight.
const maxBlanks = 40

// Reveal spells out what a screen would hide in one line of text, or obey: control and direction
// characters, invisible ones, bytes that are not UTF-8, and long runs of blanks.
func Reveal(text string) string {
	var out strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		blanks := len(text) - len(strings.TrimLeft(text, " \t"))
		switch {
		case blanks > maxBlanks:
			size = blanks
			fmt.Fprintf(&out, "<%d blanks>", blanks)
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&out, "<0x%02X>", text[0])
		case r == '\t' || unicode.IsPrint(r) && !looksBlankOrTurnsText(r):
			out.WriteRune(r)
		default:
			fmt.Fprintf(&out, "<U+%04X>", r)
		}
		text = text[size:]
	}
	return out.String()
}

// looksBlankOrTurnsText finds the printable characters that show nothing, and the letters that are written
// from right to left, which move the signs beside them.
func looksBlankOrTurnsText(r rune) bool {
	const blankBraille = '\u2800'
	return r == blankBraille || unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector,
		unicode.Hebrew, unicode.Arabic, unicode.Syriac, unicode.Thaana, unicode.Nko)
}

// Parts returns the work and the terms of a job as lines that hide nothing.
func Parts(spec *jobv1.Spec) (parts []*jobv1.ProposalPart) {
	add := func(name string, lines []string) {
		for i, line := range lines {
			lines[i] = Reveal(line)
		}
		if len(lines) > 0 {
			parts = append(parts, &jobv1.ProposalPart{Name: name, Lines: lines})
		}
	}

	work := spec.GetWork()
	if command := work.GetCommand(); command != nil {
		add("command", []string{quoteWords(command.GetArgv())})
	}
	if action := work.GetAction(); action != nil {
		add("action", append([]string{quoteWords(append([]string{action.GetName()}, action.GetArgs()...))}, assignments(action.GetOptions())...))
	}
	add("script", scriptLines(work.GetScript()))
	add("parameters", assignments(work.GetParameters()))

	terms := fieldLines("", spec.GetTerms().ProtoReflect())
	if spec.GetExpires() != 0 {
		terms = append(terms, "expires: "+time.UnixMilli(spec.GetExpires()).UTC().Format(time.RFC3339))
	}
	add("terms", terms)
	if undo := work.GetUndo(); undo != nil {
		add("undo", append([]string{fmt.Sprintf("after_seconds: %d", undo.GetAfterSeconds())}, scriptLines(undo.GetScript())...))
	}
	return parts
}

func quoteWords(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = quoteWord(word)
	}
	return strings.Join(quoted, " ")
}

func assignments(values map[string]string) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		lines = append(lines, quoteWord(name)+"="+quoteWord(values[name]))
	}
	return lines
}

// scriptLines numbers the lines of a script, so that none can pass for something else. Empty lines keep
// their numbers, but of several in a row only the first is shown.
func scriptLines(script *jobv1.Script) (lines []string) {
	if script.GetName() != "" {
		lines = append(lines, "name: "+quoteWord(script.GetName()))
	}
	if len(script.GetArgs()) > 0 {
		lines = append(lines, "arguments: "+quoteWords(script.GetArgs()))
	}
	if script.GetCustomer() != "" {
		lines = append(lines, "customer: "+quoteWord(script.GetCustomer()))
	}

	number := 0
	followsEmpty := false
	for line := range strings.Lines(string(script.GetText())) {
		number++
		line = strings.TrimSuffix(line, "\n")
		isEmpty := strings.Trim(line, " \t") == ""
		if !isEmpty || !followsEmpty {
			lines = append(lines, fmt.Sprintf("%3d | %s", number, line))
		}
		followsEmpty = isEmpty
	}
	return lines
}

// fieldLines lists every field that is set in a message, so that a new term cannot be forgotten here.
func fieldLines(prefix string, m protoreflect.Message) (lines []string) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		if !m.Has(field) {
			continue
		}

		values := []protoreflect.Value{m.Get(field)}
		if field.IsList() {
			values = nil
			for n := range m.Get(field).List().Len() {
				values = append(values, m.Get(field).List().Get(n))
			}
		}
		for _, value := range values {
			if field.Message() != nil {
				lines = append(lines, fieldLines(prefix+string(field.Name())+".", value.Message())...)
			} else {
				lines = append(lines, fmt.Sprintf("%s%s: %s", prefix, field.Name(), quoteWord(value.String())))
			}
		}
	}
	return lines
}
