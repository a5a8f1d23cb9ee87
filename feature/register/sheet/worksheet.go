package sheet

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
)

// worksheetReader collects the lines of one sheet from its XML tags. It discards empty cells and
// rows.
type worksheetReader struct {
	*workbookReader
	// lines holds the finished lines, and line is the line that is being read.
	lines []Line
	line  Line
	// extensionDepth counts the open extLst elements, whose content belongs to other programs.
	extensionDepth int

	// The remaining fields describe the cell that is being read. cellType is its XML attribute "t",
	// and storedValue is the content of its element "v".
	column      int
	cellType    string
	styleIndex  int
	storedValue string
	formula     string
	hasFormula  bool
	inlineText  richText
}

func (w *workbookReader) readSheet(part string) ([]Line, error) {
	s := &worksheetReader{workbookReader: w}
	err := w.walkPart(part, s.visitTag)
	return s.lines, err
}

func (s *worksheetReader) visitTag(t *tag) error {
	switch isExtension := string(t.name) == "extLst"; {
	case isExtension && t.isEnd:
		s.extensionDepth--
		return nil
	case isExtension:
		s.extensionDepth++
		return nil
	case s.extensionDepth > 0:
		return nil
	case t.isEnd:
		return s.visitEndTag(t)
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
		s.storedValue = ""
		s.hasFormula = false
		s.inlineText.runs = s.inlineText.runs[:0]
	case "mergeCell":
		return s.applyMerge(t.rawAttribute("ref"))
	}
	return s.inlineText.visitTag(t)
}

func (s *worksheetReader) visitEndTag(t *tag) error {
	switch string(t.name) {
	case "v":
		s.storedValue = strings.TrimSpace(t.decodeText())
	case "f":
		s.formula = t.decodeText()
		s.hasFormula = true
	case "c":
		c, err := s.finishCell()
		if err != nil || c.Text == "" {
			return err
		}
		if s.column < 0 {
			return errors.New("a cell has no column")
		}
		return s.usage.addCell(&s.line, s.column, c)
	case "row":
		if len(s.line.Cells) > 0 {
			s.lines = append(s.lines, Line{Number: s.line.Number, Hidden: s.line.Hidden, Cells: slices.Clone(s.line.Cells)})
			s.line.Cells = s.line.Cells[:0]
		}
	}
	return s.inlineText.visitTag(t)
}

// finishCell returns the cell whose element has just ended. The cell's type is "s" for a shared
// string, "str" for a formula's text result, "e" for an error value, "b" for a boolean, "d" for a
// date in ISO 8601, and "n" or empty for a number.
func (s *worksheetReader) finishCell() (Cell, error) {
	var cellStyle style
	if s.styleIndex < len(s.styles) {
		cellStyle = s.styles[s.styleIndex]
	}

	text := s.storedValue
	switch {
	case len(s.inlineText.runs) > 0:
		text = s.inlineText.takeText()
	case text == "" && s.hasFormula && s.cellType != "str": // a formula that was saved without its result
		return Cell{Text: normaliseText("=" + decodeEscapes(s.formula)), Kind: Error}, nil
	case text == "":
		return Cell{}, nil
	case s.cellType == "s": // an index into the shared strings
		i := parseDigits([]byte(text))
		if i < 0 || i >= len(s.sharedStrings) {
			return Cell{}, errors.New("a cell refers to a text that is missing")
		}
		text = s.sharedStrings[i]
	case s.cellType == "e":
		return Cell{Text: normaliseText(decodeEscapes(text)), Kind: Error}, nil
	case s.cellType == "b" && (text == "0" || text == "false"):
		return Cell{Text: "FALSE"}, nil
	case s.cellType == "b" && (text == "1" || text == "true"):
		return Cell{Text: "TRUE"}, nil
	case s.cellType == "d":
		return isoDateCell(normaliseText(decodeEscapes(text))), nil
	default:
		if s.cellType == "" || s.cellType == "n" {
			if c, ok := cellStyle.numberCell(text, s.epoch1904); ok {
				return c, nil
			}
		}
		text = normaliseText(decodeEscapes(text))
	}

	if cellStyle.hasQuotePrefix {
		return Cell{Text: text}, nil
	}
	return textCell(text), nil
}

// isoDateCell returns the cell for a date of strict OOXML, such as 2026-04-03T00:00:00.
func isoDateCell(text string) Cell {
	day, timeOfDay, _ := strings.Cut(text, "T")
	switch {
	case len(day) != len("2026-04-03") || day[4] != '-':
		return Cell{Text: text}
	case len(timeOfDay) >= len("09:30") && strings.Trim(timeOfDay, "0:.Z") != "":
		day += " " + timeOfDay[:len("09:30")]
	}
	return Cell{Text: strings.ToValidUTF8(strings.TrimSpace(day), "\ufffd"), Kind: Date}
}

// parseReference reads a cell reference such as B7, which is column 1 and row 7: columns count from
// 0, and rows from 1. It returns -1 for a missing column or row.
func parseReference(text []byte) (column, row int) {
	for len(text) > 0 && text[0]|0x20 >= 'a' && text[0]|0x20 <= 'z' && column < 1<<20 {
		column = column*26 + int(text[0]|0x20-'a') + 1
		text = text[1:]
	}
	return column - 1, parseDigits(text)
}

// applyMerge applies a range of merged cells, such as A2:B5. If the range has several columns, it
// marks the first cell as MergedRight. It then copies that cell into each later non-empty line of
// the range.
func (s *worksheetReader) applyMerge(ref []byte) error {
	from, to, _ := bytes.Cut(ref, []byte(":"))
	column, firstRow := parseReference(from)
	lastColumn, lastRow := parseReference(to)
	i, found := slices.BinarySearchFunc(s.lines, firstRow, func(l Line, n int) int { return cmp.Compare(l.Number, n) })
	if !found || s.lines[i].Cell(column).Text == "" {
		return nil
	}

	s.lines[i].Cells[column].MergedRight = lastColumn > column
	c := s.lines[i].Cells[column]
	c.MergedAbove = true

	// Stop at a cell that another range has already filled. This bounds the work, however many
	// ranges overlap.
	for i++; i < len(s.lines) && s.lines[i].Number <= lastRow && !s.lines[i].Cell(column).MergedAbove; i++ {
		if err := s.usage.addCell(&s.lines[i], column, c); err != nil {
			return err
		}
	}
	return nil
}
