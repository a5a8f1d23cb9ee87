package sheet

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
)

// worksheet is the state of reading one sheet. It keeps nothing of empty cells and rows.
type worksheet struct {
	*workbook
	lines []Line
	line  Line
	// extensionDepth counts the open extLst elements, whose content belongs to other programs.
	extensionDepth int

	// These fields describe the cell that is being read. cellType is its attribute t, and stored
	// the content of its element v.
	column     int
	cellType   string
	styleIndex int
	stored     string
	formula    string
	hasFormula bool
	inline     richText
}

func (w *workbook) readSheet(part string) ([]Line, error) {
	s := &worksheet{workbook: w}
	err := w.walkPart(part, s.visit)
	return s.lines, err
}

func (s *worksheet) visit(t *tag) error {
	switch isExtension := string(t.name) == "extLst"; {
	case isExtension && t.end:
		s.extensionDepth--
		return nil
	case isExtension:
		s.extensionDepth++
		return nil
	case s.extensionDepth > 0:
		return nil
	case t.end:
		return s.visitEnd(t)
	}

	switch string(t.name) {
	case "row":
		s.line = Line{Number: max(parseDigits(t.rawAttribute("r")), s.line.Number+1), Hidden: t.boolAttribute("hidden"), Cells: s.line.Cells[:0]}
		s.column = -1
	case "c":
		s.column++
		if len(t.rawAttribute("r")) > 0 {
			s.column, _ = parseReference(t.rawAttribute("r"))
		}
		s.cellType = string(t.rawAttribute("t"))
		s.styleIndex = max(0, parseDigits(t.rawAttribute("s")))
		s.stored = ""
		s.hasFormula = false
		s.inline.runs = s.inline.runs[:0]
	case "mergeCell":
		return s.merge(t.rawAttribute("ref"))
	}
	return s.inline.visit(t)
}

func (s *worksheet) visitEnd(t *tag) error {
	switch string(t.name) {
	case "v":
		s.stored = strings.TrimSpace(t.text())
	case "f":
		s.formula = t.text()
		s.hasFormula = true
	case "c":
		c, err := s.finishCell()
		if err != nil || c.Text == "" {
			return err
		}
		if s.column < 0 {
			return errors.New("a cell has no column")
		}
		return s.used.addCell(&s.line, s.column, c)
	case "row":
		if len(s.line.Cells) > 0 {
			s.lines = append(s.lines, Line{Number: s.line.Number, Hidden: s.line.Hidden, Cells: slices.Clone(s.line.Cells)})
			s.line.Cells = s.line.Cells[:0]
		}
	}
	return s.inline.visit(t)
}

// finishCell returns the cell whose element has just ended.
func (s *worksheet) finishCell() (Cell, error) {
	var cellStyle style
	if s.styleIndex < len(s.styles) {
		cellStyle = s.styles[s.styleIndex]
	}
	text := s.stored
	switch {
	case len(s.inline.runs) > 0:
		text = s.inline.take()
	case text == "" && s.hasFormula && s.cellType != "str": // a formula that was saved without its result
		return Cell{Text: tidy("=" + unescape(s.formula)), Kind: Error}, nil
	case text == "":
		return Cell{}, nil
	case s.cellType == "s": // an index into the shared strings
		i := parseDigits([]byte(text))
		if i < 0 || i >= len(s.sharedStrings) {
			return Cell{}, errors.New("a cell refers to a text that is missing")
		}
		text = s.sharedStrings[i]
	case s.cellType == "e":
		return Cell{Text: tidy(unescape(text)), Kind: Error}, nil
	case s.cellType == "b" && (text == "0" || text == "false"):
		return Cell{Text: "FALSE"}, nil
	case s.cellType == "b" && (text == "1" || text == "true"):
		return Cell{Text: "TRUE"}, nil
	case s.cellType == "d":
		return isoDateCell(tidy(unescape(text))), nil
	default:
		if s.cellType == "" || s.cellType == "n" {
			if c, ok := cellStyle.numberCell(text, s.epoch1904); ok {
				return c, nil
			}
		}
		text = tidy(unescape(text))
	}
	if cellStyle.literal {
		return Cell{Text: text}, nil
	}
	return textCell(text), nil
}

// isoDateCell returns the cell for a date of strict OOXML, such as 2026-04-03T00:00:00.
func isoDateCell(text string) Cell {
	day, clock, _ := strings.Cut(text, "T")
	switch {
	case len(day) != len("2026-04-03") || day[4] != '-':
		return Cell{Text: text}
	case len(clock) >= len("09:30") && strings.Trim(clock, "0:.Z") != "":
		day += " " + clock[:len("09:30")]
	}
	return Cell{Text: strings.ToValidUTF8(strings.TrimSpace(day), "\ufffd"), Kind: Date}
}

// parseReference reads a cell reference such as B7, which is column 1 and row 7. A missing part is
// -1.
func parseReference(text []byte) (column, row int) {
	for len(text) > 0 && text[0]|0x20 >= 'a' && text[0]|0x20 <= 'z' && column < 1<<20 {
		column = column*26 + int(text[0]|0x20-'a') + 1
		text = text[1:]
	}
	return column - 1, parseDigits(text)
}

// merge applies a range of merged cells, such as A2:B5. It marks the range's first cell as Wide if
// the range has several columns, and repeats that cell in the range's other lines that are not
// empty.
func (s *worksheet) merge(ref []byte) error {
	from, to, _ := bytes.Cut(ref, []byte(":"))
	column, firstRow := parseReference(from)
	lastColumn, lastRow := parseReference(to)
	i, found := slices.BinarySearchFunc(s.lines, firstRow, func(l Line, n int) int { return cmp.Compare(l.Number, n) })
	if !found || s.lines[i].Cell(column).Text == "" {
		return nil
	}
	s.lines[i].Cells[column].Wide = lastColumn > column
	c := s.lines[i].Cells[column]
	c.Merged = true
	// Stopping at a cell that another range has filled bounds the work, however many ranges
	// overlap.
	for i++; i < len(s.lines) && s.lines[i].Number <= lastRow && !s.lines[i].Cell(column).Merged; i++ {
		if err := s.used.addCell(&s.lines[i], column, c); err != nil {
			return err
		}
	}
	return nil
}
