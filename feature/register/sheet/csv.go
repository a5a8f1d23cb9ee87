package sheet

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"warren/internal/textfile"
	"warren/node/fault"
)

func readCSV(data []byte) (*File, error) {
	text, isWindows1252, err := decodeCSV(data)
	if err != nil {
		return nil, err
	}
	text = strings.TrimRight(strings.TrimLeft(text, "\ufeff"), "\x00\x1a") // Ctrl-Z ended files under DOS
	if err := refuseOtherFormats(data, text); err != nil {
		return nil, err
	}
	s := scanner{rest: text, line: 1}
	firstLine := text[:strings.IndexAny(text[:min(len(text), MaxColumns)]+"\n", "\r\n")]
	if separator, ok := separatorHint(firstLine); ok {
		s.separator = separator
		s.rest = text[len(firstLine):]
	} else {
		s.separator = guessSeparator(text)
	}
	var lines []Line
	var used budget
	var cells []Cell
	for s.rest != "" {
		line := Line{Number: s.line, Cells: cells[:0]}
		for more := true; more; line.Width++ {
			var field string
			field, more = s.nextField()
			if s.unclosedLine != 0 {
				return nil, fault.New(fault.Invalid, "a quotation mark in line %d opens a cell and is never closed", s.unclosedLine).
					Try("close or remove it; if the file was cut off, export it again")
			}
			if c := csvCell(field); c.Text != "" {
				if err := used.addCell(&line, line.Width, c); err != nil {
					return nil, err
				}
			}
		}
		cells = line.Cells // the next line reuses the array
		if len(cells) > 0 {
			lines = append(lines, Line{Number: line.Number, Cells: slices.Clone(cells), Width: line.Width})
		}
	}
	return &File{Format: "csv", Windows1252: isWindows1252, Separator: s.separator, Sheets: []Sheet{{Lines: lines}}}, nil
}

// separatorHint reads a first line such as sep=; by which a file names its separator for Excel.
func separatorHint(firstLine string) (separator byte, ok bool) {
	hint := strings.TrimPrefix(firstLine, `"`)
	if len(hint) <= 4 || !strings.EqualFold(hint[:4], "sep=") {
		return 0, false
	}
	separator, rest := hint[4], hint[5:]
	return separator, separator < utf8.RuneSelf && separator != '"' && strings.Trim(rest, "\",;\t ") == ""
}

// csvCell returns the cell for a field of a CSV file. It unwraps the formula ="0012", with which
// some programs keep leading zeros.
func csvCell(field string) Cell {
	if inner, ok := strings.CutPrefix(strings.TrimSpace(field), `="`); ok && inner != "" && strings.IndexByte(inner, '"') == len(inner)-1 {
		return Cell{Text: tidy(inner[:len(inner)-1])}
	}
	return textCell(field)
}

// decodeCSV converts a file to UTF-8. One that has no byte order mark and is not UTF-8 is read as
// Windows-1252, in which Excel saves CSV in western Europe and the Americas.
func decodeCSV(data []byte) (_ string, isWindows1252 bool, err error) {
	text := textfile.ByMark(data)
	switch hasMark := !bytes.Equal(text, data); {
	case utf8.Valid(text):
		return string(text), false, nil
	case hasMark:
		_, err = textfile.Decode(data) // it names the line
		return "", false, fault.New(fault.Invalid, "%w", err).Try(saveAs)
	}
	text, err = charmap.Windows1252.NewDecoder().Bytes(data)
	return string(text), true, err
}

const saveAs = "open it in a spreadsheet program and save it as .xlsx or as CSV"

// refuseOtherFormats returns an error for the files that people take for tables, but that are
// neither CSV nor xlsx. text is the decoded data.
func refuseOtherFormats(data []byte, text string) error {
	start := strings.ToLower(strings.TrimSpace(text[:min(len(text), 1024)]))
	starts := func(marks ...string) bool {
		for _, mark := range marks {
			if strings.HasPrefix(start, mark) {
				return true
			}
		}
		return false
	}
	isOLE := bytes.HasPrefix(data, []byte("\xd0\xcf\x11\xe0"))
	switch {
	case isOLE && bytes.Contains(data, []byte("E\x00n\x00c\x00r\x00y\x00p\x00t\x00e\x00d\x00P\x00a\x00c\x00k\x00")):
		return fault.New(fault.Invalid, "the workbook is protected by a password").Try("save a copy without the password")
	case isOLE:
		return fault.New(fault.Invalid, "the file is in an old format of Microsoft Office, such as .xls").Try(saveAs)
	case starts("%pdf-"):
		return fault.New(fault.Invalid, "the file is a PDF document").Try("export the list as .xlsx or as CSV from the program that made it")
	case starts("<!doctype", "<html", "<head", "<meta", "<body", "<table", "<?xml", "mime-version:"):
		return fault.New(fault.Invalid, "the file is a web page or XML, whatever its name says").Try(saveAs)
	case starts(`{"`, `[{`, "{\n", "[\n", "{\r", "[\r", `{\rtf`):
		return fault.New(fault.Invalid, "the file is JSON or formatted text, not a table").Try("export the list as .xlsx or as CSV")
	}
	controls := 0
	for _, c := range []byte(start) {
		if c < '\t' || c > '\r' && c < ' ' {
			controls++
		}
	}
	if controls > 2+len(start)/50 || bytes.HasPrefix(data, []byte("\x1f\x8b")) {
		return fault.New(fault.Invalid, "the file is neither text nor a workbook").Try("unpack it if it is an archive, or save the list as .xlsx or as CSV in UTF-8")
	}
	return nil
}

// guessSeparator tries each separator on the first records, and returns the one with the best
// score. A record scores by its number of cells, and the records of the commonest width count
// double, so that title lines do not decide. Stray quotation marks lower the score. Among equal
// scores, the separator that is rarer in text wins.
func guessSeparator(text string) byte {
	best := byte(',')
	bestScore := 0
	for _, separator := range []byte{'\t', ';', ',', '|'} {
		s := scanner{rest: text[:min(len(text), 128<<10)], separator: separator}
		scoreByWidth := map[int]int{}
		score := 0
		bestWidthScore := 0
		for s.rest != "" {
			field, more := s.nextField()
			width := 1
			weight := 0
			filled := field != ""
			for ; more; width++ {
				field, more = s.nextField()
				filled = filled || field != ""
				if strings.HasPrefix(field, " ") { // as in a sentence
					weight++
				} else {
					weight += 8
				}
			}
			if filled {
				weight = min(weight, 64)
				scoreByWidth[width] += weight
				score += weight
				bestWidthScore = max(bestWidthScore, scoreByWidth[width])
			}
		}
		score = 2*(score+bestWidthScore) - min(s.strayQuotes, score)
		if score > bestScore {
			best = separator
			bestScore = score
		}
	}
	return best
}

// scanner splits text as RFC 4180 says, and forgives what spreadsheet programs forgive.
type scanner struct {
	rest      string
	separator byte
	line      int
	// strayQuotes counts quotation marks that neither open nor close a cell.
	strayQuotes int
	// unclosedLine is the line of a quotation mark that is never closed, or 0.
	unclosedLine int
}

// nextField consumes and returns the next field, and reports whether its record has more fields.
func (s *scanner) nextField() (text string, more bool) {
	text, ok := s.nextQuoted()
	if !ok {
		n := 0
		for n < len(s.rest) && !s.endsField(s.rest[n]) {
			n++
		}
		text = s.rest[:n]
		s.rest = s.rest[n:]
		s.strayQuotes += strings.Count(text, `"`)
	}
	switch {
	case s.rest == "":
	case s.rest[0] == s.separator:
		s.rest = s.rest[1:]
		more = true
	case strings.HasPrefix(s.rest, "\r\r\n"): // CRLF that was written in text mode under Windows
		s.rest = s.rest[3:]
		s.line++
	case strings.HasPrefix(s.rest, "\r\n"):
		s.rest = s.rest[2:]
		s.line++
	default:
		s.rest = s.rest[1:]
		s.line++
	}
	return text, more
}

func (s *scanner) endsField(c byte) bool { return c == s.separator || c == '\n' || c == '\r' }

func (s *scanner) skipSpaces(text string) string {
	if s.separator == ' ' {
		return text
	}
	return strings.TrimLeft(text, " ")
}

// nextQuoted consumes and returns a field in quotation marks. If the next field is not quoted, as
// `"Big" screen` is not, it consumes nothing and ok is false. If the quotation mark is never
// closed, it consumes all the rest and sets s.unclosedLine.
func (s *scanner) nextQuoted() (text string, ok bool) {
	inner, ok := strings.CutPrefix(s.skipSpaces(s.rest), `"`)
	if !ok {
		return "", false
	}
	sawStrayQuote := false
	for n := 0; ; {
		i := strings.IndexByte(inner[n:], '"')
		endsLine := i < 0 || strings.ContainsAny(inner[n:n+i], "\r\n")
		if sawStrayQuote && (endsLine || strings.IndexByte(inner[n:n+i], s.separator) >= 0) {
			return "", false
		} else if i < 0 {
			break
		}
		n += i + 1
		after := s.skipSpaces(inner[n:])
		closes := after == "" || s.endsField(after[0])
		if strings.HasPrefix(inner[n:], `"`) {
			n++
			continue
		}
		text = inner[:n-1]
		if closes {
			s.rest = after
			s.line += strings.Count(text, "\n") + strings.Count(text, "\r") - strings.Count(text, "\r\n")
			return strings.ReplaceAll(text, `""`, `"`), true
		}
		if !sawStrayQuote && strings.ContainsAny(text, "\r\n") {
			break
		}
		sawStrayQuote = true
	}
	s.unclosedLine = max(s.line, 1)
	s.rest = ""
	return "", true
}
