package sheet

import (
	"bytes"
	"strings"

	"golang.org/x/text/unicode/norm"

	"warren/feature/register/value"
	"warren/node/fault"
)

// The limits of Read.
const (
	// MaxBytes bounds a file.
	MaxBytes = 64 << 20
	// MaxLines bounds the lines that are not empty, in all sheets together.
	MaxLines = 250_000
	// MaxColumns bounds the number of the last column that is not empty.
	MaxColumns = 1_000
	// MaxCells bounds the cells of all lines together. A line counts up to its last cell with text.
	MaxCells = 4_000_000
	// MaxUnpacked bounds the parts of a workbook that are read, and the text of all its cells.
	MaxUnpacked = 256 << 20
)

// File is the content of a CSV file or a workbook.
type File struct {
	// Format is "csv" or "xlsx".
	Format string
	// Windows1252 says that a CSV file was read in that encoding.
	Windows1252 bool
	// Separator is 0 for a workbook.
	Separator byte
	// Sheets are in the workbook's order. A CSV file has one, without a name.
	Sheets []Sheet
}

// Sheet has the lines of one sheet that are not empty, in their order.
type Sheet struct {
	Name   string
	Hidden bool
	Lines  []Line
}

// Line is a row of a workbook or a record of a CSV file.
type Line struct {
	// Number counts from 1. A record that spans several lines has the number of its first line.
	Number int
	Hidden bool
	// Cells end with the last cell that has text.
	Cells []Cell
	// Width counts the fields of a CSV record, with the empty ones at its end. It is 0 in a workbook.
	Width int
}

// Cell returns the cell in a column, which counts from 0. Outside the line it returns an empty
// cell.
func (l Line) Cell(column int) Cell {
	if column < 0 || column >= len(l.Cells) {
		return Cell{}
	}
	return l.Cells[column]
}

// Kind says how a cell's text is to be taken.
type Kind uint8

const (
	// Text is as somebody wrote it. A CSV file has only the kinds Text, Rounded and Error.
	Text Kind = iota
	// Number is written with a decimal point, without separators for thousands, and with the
	// leading zeros of its format.
	Number
	// Date is written as 2026-04-03, and may have a time after it.
	Date
	// Rounded has lost digits in a spreadsheet: 1.23E+11, or a number of more than 15 digits.
	Rounded
	// Error is what a spreadsheet shows in place of a value, such as #N/A or ########, or a
	// formula that was saved without its result.
	Error
)

// Cell is one cell. Its text is trimmed, in Unicode NFC, and without the apostrophes that guard
// adds.
type Cell struct {
	Text string
	Kind Kind
	// Merged says that the cell repeats the one above it, with which it is merged.
	Merged bool
	// Wide says that the cell is merged with the cells to its right, which are empty.
	Wide bool

	epoch1904 bool
	// format is the number format of a Number, and nil for other kinds.
	format *format
}

// Date reads the cell as a date.
func (c Cell) Date(n value.Notation) (value.Date, error) {
	n.Epoch1904 = c.epoch1904
	return n.Date(c.Text)
}

// Money reads the cell as an amount.
func (c Cell) Money(n value.Notation) (value.Money, error) { return c.notation(n).Money(c.Amount()) }

// Number reads the cell as a whole number.
func (c Cell) Number(n value.Notation) (int, error) { return c.notation(n).Number(c.Text) }

// Amount returns the text, after the currency that the format of a Number shows, if any.
func (c Cell) Amount() string {
	if c.format == nil || c.format.currency == "" {
		return c.Text
	}
	return c.format.currency + " " + c.Text
}

// Unit returns the words that the format of a Number shows apart from a currency, such as "years"
// or "/ month".
func (c Cell) Unit() string {
	if c.format == nil {
		return ""
	}
	return c.format.unit
}

// WithUnit returns the text, followed by its Unit.
func (c Cell) WithUnit() string {
	if c.Unit() == "" {
		return c.Text
	}
	return c.Text + " " + c.Unit()
}

// notation adapts a column's notation to the cell: a Number always has a decimal point.
func (c Cell) notation(n value.Notation) value.Notation {
	if c.Kind == Number {
		n.Decimal = '.'
	}
	return n
}

// Read reads a CSV file or a workbook. Its errors are of the kind fault.Invalid.
func Read(data []byte) (*File, error) {
	if len(data) > MaxBytes {
		return nil, tooLarge("%d MB", MaxBytes>>20)
	}
	if bytes.HasPrefix(data, []byte("PK\x03\x04")) {
		return readWorkbook(data)
	}
	return readCSV(data)
}

func tooLarge(limit string, n int) error {
	return fault.New(fault.Invalid, "the file has more than "+limit, n).Try("split it, or copy only the list into a new file")
}

// budget counts how much of each limit a file has used.
type budget struct{ lines, cells, text int }

// addCell puts a cell with text into a column of a line, and returns an error if that exceeds a
// limit.
func (b *budget) addCell(l *Line, column int, c Cell) error {
	if len(l.Cells) == 0 {
		b.lines++
	}
	added := max(0, column+1-len(l.Cells))
	b.cells += added
	b.text += len(c.Text)
	switch {
	case column >= MaxColumns:
		return tooLarge("%d columns", MaxColumns)
	case b.lines > MaxLines:
		return tooLarge("%d lines", MaxLines)
	case b.cells > MaxCells:
		return tooLarge("%d cells", MaxCells)
	case b.text > MaxUnpacked:
		return tooLarge("%d MB of text", MaxUnpacked>>20)
	}
	l.Cells = append(l.Cells, make([]Cell, added)...)
	l.Cells[column] = c
	return nil
}

// tidy returns text trimmed, in Unicode NFC, and with line feeds as its line ends.
func tidy(text string) string { return norm.NFC.String(strings.TrimSpace(withLineFeeds(text))) }

func withLineFeeds(text string) string {
	if !strings.Contains(text, "\r") {
		return text
	}
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
}

// textCell returns the cell for a text that a person or a program has written. It recognises error
// values and rounded numbers, and removes guarding apostrophes.
func textCell(text string) Cell {
	text = tidy(text)
	switch {
	case isError(text):
		return Cell{Text: text, Kind: Error}
	case isRounded(text):
		return Cell{Text: text, Kind: Rounded}
	}
	return Cell{Text: strings.TrimSpace(unguard(text))}
}

func isError(text string) bool {
	switch text {
	case "#N/A", "#REF!", "#VALUE!", "#DIV/0!", "#NAME?", "#NUM!", "#NULL!", "#SPILL!", "#ERROR!", "#NV", "#BEZUG!", "#WERT!", "#ZAHL!":
		return true
	}
	return len(text) >= 3 && strings.Trim(text, "#") == ""
}

// isRounded reports whether text is a number such as 1.23E+11 or 1,23E+11. A serial number such as
// 12E4567 is not, because it has no plus sign.
func isRounded(text string) bool {
	i := strings.IndexAny(text, "Ee")
	lacksExponent := i < 1 || len(text) < i+3 || text[i+1] != '+'
	if lacksExponent || !allDigits(text[:1]) || !allDigits(text[i+2:]) {
		return false
	}
	return i == 1 || (text[1] == '.' || text[1] == ',') && allDigits(text[2:i])
}

func allDigits(text string) bool { return strings.TrimLeft(text, "0123456789") == "" }
