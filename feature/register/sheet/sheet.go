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
	// MaxBytes is the maximum size of a file.
	MaxBytes = 64 << 20
	// MaxLines is the maximum number of non-empty lines in all sheets together.
	MaxLines = 250_000
	// MaxColumns is the highest column number at which a cell may have text.
	MaxColumns = 1_000
	// MaxCells is the maximum number of cells in all lines together. Each line counts up to its
	// last cell with text.
	MaxCells = 4_000_000
	// MaxUnpacked limits two sizes in bytes: the unpacked parts that are read from a workbook, and
	// the text of all cells.
	MaxUnpacked = 256 << 20
)

// File is the content of a CSV file or a workbook.
type File struct {
	// Format is "csv" or "xlsx".
	Format string
	// Windows1252 is true if a CSV file was decoded as Windows-1252.
	Windows1252 bool
	// Separator is the field separator of a CSV file. It is 0 for a workbook.
	Separator byte
	// Sheets are in the workbook's order. A CSV file has one, without a name.
	Sheets []Sheet
}

// Sheet holds the non-empty lines of one sheet, in order.
type Sheet struct {
	Name   string
	Hidden bool
	Lines  []Line
}

// Line is a row of a workbook or a record of a CSV file.
type Line struct {
	// Number is that of the row in a spreadsheet program, from 1. A line break within a cell does
	// not count.
	Number int
	Hidden bool
	// Cells end with the last cell that has text.
	Cells []Cell
	// Width is the number of fields in a CSV record, including empty fields at the end. It is 0 in
	// a workbook.
	Width int
}

// Cell returns the cell in the given column, counting from 0. It returns an empty cell if the
// column is outside the line.
func (l Line) Cell(column int) Cell {
	if column < 0 || column >= len(l.Cells) {
		return Cell{}
	}
	return l.Cells[column]
}

// Kind says how to interpret a cell's text.
type Kind uint8

const (
	// Text is text as somebody typed it. A CSV file has only the kinds Text, Rounded and Error.
	Text Kind = iota
	// Number is written with a decimal point, without separators for thousands, and with the
	// leading zeros of its format.
	Number
	// Date is written as 2026-04-03, and may have a time after it.
	Date
	// Rounded is a number that has lost digits in a spreadsheet, such as 1.23E+11 or any number of
	// more than 15 digits.
	Rounded
	// Error is an error value such as #N/A or ########, or a formula that was saved without its
	// result.
	Error
)

// Cell is one cell. Its text is trimmed and in Unicode NFC, and the protective apostrophes of
// addGuards have been removed.
type Cell struct {
	Text string
	Kind Kind
	// MergedAbove is true if the cell is merged with the cell above it. It then repeats that cell's
	// value.
	MergedAbove bool
	// MergedRight is true if the cell is merged with cells to its right. Those cells are empty.
	MergedRight bool

	// epoch1904 is true if the cell is a Number from a workbook that counts its days from 1904.
	epoch1904 bool

	// format is the number format of a Number, and nil for other kinds.
	format *numberFormat
}

// Date reads the cell as a date.
func (c Cell) Date(n value.Notation) (value.Date, error) {
	n.Epoch1904 = c.epoch1904
	return n.Date(c.Text)
}

// Money reads the cell as an amount.
func (c Cell) Money(n value.Notation) (value.Money, error) {
	return c.adaptNotation(n).Money(c.WithCurrency())
}

// Number reads the cell as a whole number.
func (c Cell) Number(n value.Notation) (int, error) { return c.adaptNotation(n).Number(c.Text) }

// WithCurrency returns the cell's text. If the cell's number format shows a currency, that currency
// precedes the text.
func (c Cell) WithCurrency() string {
	if c.format == nil || c.format.currency == "" {
		return c.Text
	}
	return c.format.currency + " " + c.Text
}

// Unit returns the words other than a currency that the cell's number format shows, such as "years"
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

// adaptNotation adapts a column's notation to the cell. The text of a Number always has a decimal
// point, whichever sign the rest of the column uses.
func (c Cell) adaptNotation(n value.Notation) value.Notation {
	if c.Kind == Number {
		n.Decimal = '.'
	}
	return n
}

// Read reads a CSV file or a workbook. Its errors are of the kind fault.Invalid.
func Read(data []byte) (*File, error) {
	if len(data) > MaxBytes {
		return nil, errTooLarge("%d MB", MaxBytes>>20)
	}
	if bytes.HasPrefix(data, []byte("PK\x03\x04")) {
		return readWorkbook(data)
	}
	return readCSV(data)
}

func errTooLarge(limitFormat string, limit int) error {
	return fault.New(fault.Invalid, "the file has more than "+limitFormat, limit).Try("split it, or copy only the list into a new file").Says(fault.TableTooLarge)
}

// limitUsage counts how much of each limit a file has used.
type limitUsage struct{ lines, cells, textBytes int }

// addCell stores the non-empty cell c in a column of l and counts it against the limits. It returns
// an error if a limit is exceeded.
func (u *limitUsage) addCell(l *Line, column int, c Cell) error {
	if len(l.Cells) == 0 {
		u.lines++
	}
	added := max(0, column+1-len(l.Cells))
	u.cells += added
	u.textBytes += len(c.Text)

	switch {
	case column >= MaxColumns:
		return errTooLarge("%d columns", MaxColumns)
	case u.lines > MaxLines:
		return errTooLarge("%d lines", MaxLines)
	case u.cells > MaxCells:
		return errTooLarge("%d cells", MaxCells)
	case u.textBytes > MaxUnpacked:
		return errTooLarge("%d MB of text", MaxUnpacked>>20)
	}

	l.Cells = append(l.Cells, make([]Cell, added)...)
	l.Cells[column] = c
	return nil
}

// normaliseText returns text trimmed, in Unicode NFC, and with line feeds as its line ends.
func normaliseText(text string) string {
	return norm.NFC.String(strings.TrimSpace(withLineFeeds(text)))
}

func withLineFeeds(text string) string {
	if !strings.Contains(text, "\r") {
		return text
	}
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
}

// textCell returns the cell for a value that the file stores as text. It recognises error values
// and rounded numbers, and removes the apostrophes of addGuards.
func textCell(text string) Cell {
	text = normaliseText(text)
	switch {
	case isErrorValue(text):
		return Cell{Text: text, Kind: Error}
	case isRounded(text):
		return Cell{Text: text, Kind: Rounded}
	}
	return Cell{Text: strings.TrimSpace(removeGuards(text))}
}

// isErrorValue reports whether text is an English or German error value, or the run of # signs that
// a spreadsheet shows in a column that is too narrow.
func isErrorValue(text string) bool {
	switch text {
	case "#N/A", "#REF!", "#VALUE!", "#DIV/0!", "#NAME?", "#NUM!", "#NULL!", "#SPILL!", "#ERROR!", "#NV", "#BEZUG!", "#WERT!", "#ZAHL!":
		return true
	}
	return len(text) >= 3 && strings.Trim(text, "#") == ""
}

// isRounded reports whether text is a number in scientific notation, such as 1.23E+11 or 1,23E+11.
// A serial number such as 12E4567 does not count, because it has no plus sign.
func isRounded(text string) bool {
	i := strings.IndexAny(text, "Ee")
	lacksExponent := i < 1 || len(text) < i+3 || text[i+1] != '+'
	if lacksExponent || !allDigits(text[:1]) || !allDigits(text[i+2:]) {
		return false
	}
	return i == 1 || (text[1] == '.' || text[1] == ',') && allDigits(text[2:i])
}

func allDigits(text string) bool { return strings.TrimLeft(text, "0123456789") == "" }
