package sheet

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
)

// worksheet is one sheet while it is read. It keeps nothing of empty cells and rows.
type worksheet struct {
	*workbook
	lines []Line
	line  Line

	// The cell that is open.
	column     int
	kind       string
	style      int
	stored     string
	formula    string
	hasFormula bool
	inline     richText
}

func (w *workbook) readSheet(part string) ([]Line, error) {
	s := &worksheet{workbook: w}
	err := w.walk(part, s.visit)
	return s.lines, err
}

func (s *worksheet) visit(t *tag) error {
	if t.end {
		return s.end(t)
	}
	switch string(t.name) {
	case "row":
		s.line = Line{Number: max(natural(t.raw("r")), s.line.Number+1), Hidden: t.flag("hidden"), Cells: s.line.Cells[:0]}
		s.column = -1
	case "c":
		s.column++
		if len(t.raw("r")) > 0 {
			s.column, _ = reference(t.raw("r"))
		}
		s.kind = string(t.raw("t"))
		s.style = max(0, natural(t.raw("s")))
		s.stored = ""
		s.hasFormula = false
		s.inline.runs = s.inline.runs[:0]
	case "mergeCell":
		return s.merge(t.raw("ref"))
	}
	return s.inline.visit(t)
}

func (s *worksheet) end(t *tag) error {
	switch string(t.name) {
	case "v":
		s.stored = strings.TrimSpace(t.text())
	case "f":
		s.formula, s.hasFormula = t.text(), true
	case "c":
		c, err := s.cell()
		if err != nil || c.Text == "" {
			return err
		}
		if s.column < 0 {
			return errors.New("a cell has no column")
		}
		return s.used.place(&s.line, s.column, c)
	case "row":
		if len(s.line.Cells) > 0 {
			s.lines = append(s.lines, Line{Number: s.line.Number, Hidden: s.line.Hidden, Cells: slices.Clone(s.line.Cells)})
			s.line.Cells = s.line.Cells[:0]
		}
	}
	return s.inline.visit(t)
}

func (s *worksheet) cell() (Cell, error) {
	var look style
	if s.style < len(s.styles) {
		look = s.styles[s.style]
	}
	text := s.stored
	switch {
	case len(s.inline.runs) > 0:
		text = s.inline.take()
	case text == "" && s.hasFormula && s.kind != "str":
		return Cell{Text: tidy("=" + unescape(s.formula)), Kind: Error}, nil
	case text == "":
		return Cell{}, nil
	case s.kind == "s":
		i := natural([]byte(text))
		if i < 0 || i >= len(s.shared) {
			return Cell{}, errors.New("a cell refers to a text that is missing")
		}
		text = s.shared[i]
	case s.kind == "e":
		return Cell{Text: tidy(unescape(text)), Kind: Error}, nil
	case s.kind == "b" && (text == "0" || text == "false"):
		return Cell{Text: "FALSE"}, nil
	case s.kind == "b":
		return Cell{Text: "TRUE"}, nil
	case s.kind == "d":
		return isoCell(tidy(unescape(text))), nil
	default:
		if s.kind == "" || s.kind == "n" {
			if c, ok := look.cell(text, s.epoch1904); ok {
				return c, nil
			}
		}
		text = tidy(unescape(text))
	}
	if look.literal {
		return Cell{Text: text}, nil
	}
	return written(text), nil
}

// isoCell is a date of strict OOXML, such as 2026-04-03T00:00:00.
func isoCell(text string) Cell {
	day, clock, _ := strings.Cut(text, "T")
	switch {
	case len(day) != len("2026-04-03") || day[4] != '-':
		return Cell{Text: text}
	case len(clock) >= len("09:30") && strings.Trim(clock, "0:.Z") != "":
		day += " " + clock[:len("09:30")]
	}
	return Cell{Text: strings.ToValidUTF8(strings.TrimSpace(day), "\ufffd"), Kind: Date}
}

// reference reads B7 as column 1 and row 7. What is missing is -1.
func reference(text []byte) (column, row int) {
	for len(text) > 0 && text[0]|0x20 >= 'a' && text[0]|0x20 <= 'z' && column < 1<<20 {
		column, text = column*26+int(text[0]|0x20-'a')+1, text[1:]
	}
	return column - 1, natural(text)
}

// merge marks the first cell of a range, and repeats it in the lines below it that hold something.
func (s *worksheet) merge(ref []byte) error {
	from, to, _ := bytes.Cut(ref, []byte(":"))
	column, first := reference(from)
	lastColumn, last := reference(to)
	i, found := slices.BinarySearchFunc(s.lines, first, func(l Line, n int) int { return cmp.Compare(l.Number, n) })
	if !found || s.lines[i].Cell(column).Text == "" {
		return nil
	}
	s.lines[i].Cells[column].Wide = lastColumn > column
	c := s.lines[i].Cells[column]
	c.Merged = true
	// Stopping where another range has been bounds the work, however many ranges overlap.
	for i++; i < len(s.lines) && s.lines[i].Number <= last && !s.lines[i].Cell(column).Merged; i++ {
		if err := s.used.place(&s.lines[i], column, c); err != nil {
			return err
		}
	}
	return nil
}
