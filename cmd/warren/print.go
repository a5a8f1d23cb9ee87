package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/term"

	"warren/internal/safetext"
	"warren/node/fault"
)

// printJSON writes v and a line break. Lists in v must not be nil.
func (a *app) printJSON(v any) error {
	enc := json.NewEncoder(a.out)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// table writes rows under a heading, aligned. On a terminal that is too narrow
// for them cells go on below themselves.
func (a *app) table(heading []string, rows [][]string) error {
	return writeLines(a.out, layOut(append([][]string{heading}, rows...), columns(a.out)))
}

func writeLines(w io.Writer, lines []string) error {
	for _, l := range lines {
		if _, err := fmt.Fprintln(w, l); err != nil {
			return err
		}
	}
	return nil
}

// columns is the width of the terminal that w is, 0 where it is none.
func columns(w io.Writer) int {
	f, ok := w.(*os.File)
	if !ok {
		return 0
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return 0
	}
	return width
}

// layOut are the lines of a table, of at most so many columns if not 0.
func layOut(rows [][]string, columns int) (lines []string) {
	const gap = "  "
	widths := fit(rows, columns, len(gap))
	for _, r := range rows {
		cells := make([][]string, len(r))
		height := 0
		for i, c := range r {
			cells[i] = wrap(printable(c), widths[i])
			height = max(height, len(cells[i]))
		}
		for h := range height {
			var b strings.Builder
			for i, c := range cells {
				part := ""
				if h < len(c) {
					part = c[h]
				}
				b.WriteString(ruler().FillRight(part, widths[i]) + gap)
			}
			lines = append(lines, strings.TrimRight(b.String(), " "))
		}
	}
	return lines
}

// dropColumn takes a column out of a table that is too wide.
func dropColumn(rows [][]string, column int) {
	for i := range rows {
		rows[i] = slices.Delete(rows[i], column, column+1)
	}
}

// fit gives each column the room it wants, and where that is too much takes it
// from the widest, for as long as there is one to take from.
func fit(rows [][]string, columns, gap int) []int {
	widths := make([]int, len(rows[0]))
	total := gap * (len(widths) - 1)
	for i := range widths {
		for _, r := range rows {
			widths[i] = max(widths[i], widthOf(printable(r[i])))
		}
		total += widths[i]
	}
	const narrowest = 4
	for ; columns > 0 && total > columns; total-- {
		widest := 0
		for i, w := range widths {
			if w >= widths[widest] {
				widest = i
			}
		}
		if widths[widest] <= narrowest {
			break
		}
		widths[widest]--
	}
	return widths
}

// wrap cuts text between words, and a word only where it has no room in a line
// of its own. It gives one line at least.
func wrap(text string, room int) (lines []string) {
	line := ""
	for i, word := range strings.Split(text, " ") {
		switch {
		case i == 0:
		case widthOf(line)+1+widthOf(word) > room:
			lines = append(lines, line)
			line = ""
		default:
			line += " "
		}
		for line += word; ; {
			head := ruler().Truncate(line, room, "")
			if head == line || head == "" { // a character that is wider than room stays whole
				break
			}
			lines = append(lines, head)
			line = line[len(head):]
		}
	}
	return append(lines, line)
}

// printable keeps what machines say of themselves from driving the terminal.
func printable(s string) string { return safetext.Printable(s, unicode.ReplacementChar) }

// say writes a line for people to stderr.
func (a *app) say(format string, args ...any) { fmt.Fprintf(a.err, format+"\n", args...) }

// declined is the reason of the error of whoever was asked and did not agree.
const declined = "declined"

// confirm asks; --yes answers. Where nobody can be asked it is an error.
func (a *app) confirm(question string) error {
	if a.yes {
		return nil
	}
	if !a.interactive() {
		return fault.New(fault.Invalid, "this needs a confirmation, and there is no terminal to ask on").Try("again with --yes")
	}
	answer, err := a.answer(question + " [y/N] ")
	if err != nil {
		return err
	}
	switch strings.ToLower(answer) {
	case "y", "yes":
		return nil
	}
	return fault.New(fault.Invalid, "not confirmed, so nothing was changed").Because(declined).Try("again, and answer y")
}

// ask has a person type something, or take what is proposed. So does whoever
// cannot be asked.
func (a *app) ask(question, proposed string) (string, error) {
	if a.yes || !a.interactive() {
		return proposed, nil
	}
	answer, err := a.answer(fmt.Sprintf("%s [%s] ", question, printable(proposed)))
	return cmp.Or(answer, proposed), err
}

// answer is one line from the terminal.
func (a *app) answer(prompt string) (string, error) {
	fmt.Fprint(a.err, prompt)
	answer, err := bufio.NewReader(io.LimitReader(a.in, 1024)).ReadString('\n')
	if err != nil && answer == "" {
		return "", fault.New(fault.Invalid, "no answer").Try("again, or with --yes")
	}
	return strings.TrimSpace(answer), nil
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

func (a *app) sayEach(sentences []string) {
	for _, s := range sentences {
		a.say("%s", printable(s))
	}
}
