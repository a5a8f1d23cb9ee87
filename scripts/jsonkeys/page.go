package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const introduction = "# JSON output\n\n" +
	"What each command prints with `--json`, generated from the source. [The command line](cli.md) has the conventions, errors and exit codes.\n\n" +
	"The command lines leave out arguments and the values of flags. A key with a question mark may be missing, as a rule where it is empty, zero or false. `*` stands for keys that come from the data.\n"

// width is the length from which a line of a shape is broken.
const width = 90

// writePage lists the outputs under the headings of commandsPage, and leaves out the headings without any.
func writePage(commandsPage string, outputs []output) (string, error) {
	entries, err := writeEntries(commandsPage, outputs)
	if err != nil {
		return "", err
	}

	page := introduction
	group := ""
	for line := range strings.Lines(commandsPage) {
		command, isCommand := strings.CutPrefix(strings.TrimSpace(line), "### ")
		if strings.HasPrefix(line, "## ") {
			group = "\n" + line
		} else if isCommand && entries[command] != nil {
			page += group + "\n" + line + "\n" + strings.Join(entries[command], "\n")
			group = ""
		}
	}
	return page, nil
}

// writeEntries returns the entries of each command. A shape is written out once, for the command
// that a marker names first, and the other commands link to that one.
func writeEntries(commandsPage string, outputs []output) (map[string][]string, error) {
	placeOf := func(invocation string) int {
		return strings.Index(commandsPage, "\n### "+commandOf(invocation)+"\n")
	}
	slices.SortStableFunc(outputs, func(a, b output) int {
		return cmp.Or(placeOf(a.invocations[0])-placeOf(b.invocations[0]), cmp.Compare(a.invocations[0], b.invocations[0]))
	})

	var problems []error
	entries := map[string][]string{}
	shownAs := map[string]string{}
	for _, o := range outputs {
		text := describe(o.shape)
		for _, invocation := range o.invocations {
			command := commandOf(invocation)
			if placeOf(invocation) < 0 {
				problems = append(problems, fmt.Errorf("%s: there is no command %q", o.position, command))
			}

			entry := writeEntry(invocation, o.remark, text, shownAs)
			if entry == "" || slices.Contains(entries[command], entry) {
				continue
			}

			at := len(entries[command])
			if isUsualOutput := invocation == command && o.remark == ""; isUsualOutput {
				at = 0
			}
			entries[command] = slices.Insert(entries[command], at, entry)
		}
	}
	return entries, errors.Join(problems...)
}

// writeEntry returns what the page says of one invocation. shownAs maps the text of each shape that
// is written out already to its invocation, and writeEntry adds to it.
func writeEntry(invocation, remark, text string, shownAs map[string]string) string {
	sentence := func(what string) string {
		return strings.TrimSpace("`warren "+invocation+" --json` prints "+what+". "+remark) + "\n"
	}
	first, isShown := shownAs[text]
	if !isShown {
		shownAs[text] = invocation
		return sentence("the following") + "\n" + text
	}
	if first == invocation { // a second statement of the same command can only add its remark
		return strings.TrimPrefix(asParagraph(remark), "\n")
	}
	return sentence(fmt.Sprintf("the same keys as [%s](#%s)", first, strings.ReplaceAll(commandOf(first), " ", "-")))
}

func commandOf(invocation string) string {
	command, _, _ := strings.Cut(invocation, " -")
	return command
}

// describe returns a shape as a block of code, followed by the meanings of its keys.
func describe(s shape) string {
	return "```\n" + s.format("") + "\n```\n" + asParagraph(s.listMeanings("", map[string]bool{}))
}

func asParagraph(text string) string {
	if text == "" {
		return ""
	}
	return "\n" + strings.TrimSpace(text) + "\n"
}

// format writes a shape like JSON, with types in the place of values. A nested object has lines of its own.
func (s shape) format(indent string) string {
	text := s.scalar
	switch {
	case s.element != nil:
		text = "[" + s.element.format(indent) + "]"
	case s.scalar == "":
		text = "{" + formatKeys(s.keys, indent+"  ") + "}"
	}
	if s.nullable {
		text += " | null"
	}
	return text
}

func formatKeys(keys []key, indent string) string {
	var lines []string
	for _, k := range keys {
		name := strconv.Quote(k.name)
		if k.name == "" {
			name = "*"
		}
		if k.optional {
			name += "?"
		}

		pair := name + ": " + k.value.format(indent)
		last := len(lines) - 1
		if last >= 0 && !strings.Contains(lines[last]+pair, `{"`) && len(indent+lines[last]+pair) < width {
			lines[last] += ", " + pair
		} else {
			lines = append(lines, pair)
		}
	}
	return strings.Join(lines, ",\n"+indent)
}

// listMeanings returns a Markdown list of the keys that have a meaning, each with its path. Where a
// type occurs twice, its keys are explained once.
func (s shape) listMeanings(path string, explained map[string]bool) string {
	if s.element != nil {
		return s.element.listMeanings(path, explained)
	}
	list := ""
	for _, k := range s.keys {
		keyPath := path + cmp.Or(k.name, "*")
		if k.meaning != "" && !explained[k.name+k.meaning] {
			explained[k.name+k.meaning] = true
			list += "- `" + keyPath + "`" + strings.ReplaceAll(k.meaning, "\n", "\n  ") + "\n"
		}
		list += k.value.listMeanings(keyPath+".", explained)
	}
	return list
}
