package sheet

import (
	"bytes"
	"slices"
	"strconv"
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
	if separator, ok := parseSeparatorHint(firstLine); ok {
		s.separator = separator
		s.rest = text[len(firstLine):]
		s.line = 0 // spreadsheets do not show that line
	} else {
		s.separator = guessSeparator(text)
	}

	var lines []Line
	var usage limitUsage
	var cellBuffer []Cell
	for s.rest != "" {
		line := Line{Number: s.line, Cells: cellBuffer[:0]}
		for more := true; more; line.Width++ {
			var field string
			field, more = s.nextField()
			if s.unclosedLine != 0 {
				return nil, fault.New(fault.Invalid, "a quotation mark in line %d opens a cell and is never closed", s.unclosedLine).
					Try("close or remove it; if the file was cut off, export it again").Says(fault.UnclosedQuote, strconv.Itoa(s.unclosedLine))
			}
			if c := csvCell(field); c.Text != "" {
				if err := usage.addCell(&line, line.Width, c); err != nil {
					return nil, err
				}
			}
		}

		cellBuffer = line.Cells // the next line reuses the array
		if len(cellBuffer) > 0 {
			lines = append(lines, Line{Number: line.Number, Cells: slices.Clone(cellBuffer), Width: line.Width})
		}
	}

	return &File{Format: "csv", Windows1252: isWindows1252, Separator: s.separator, Sheets: []Sheet{{Lines: lines}}}, nil
}

// parseSeparatorHint reads a first line such as "sep=;", with which a file tells Excel its
// separator.
func parseSeparatorHint(firstLine string) (separator byte, ok bool) {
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
		return Cell{Text: normaliseText(inner[:len(inner)-1])}
	}
	return textCell(field)
}

// decodeCSV converts a file to UTF-8. A file that has no byte order mark and is not valid UTF-8 is
// read as Windows-1252, the encoding in which Excel saves CSV in western Europe and the Americas.
func decodeCSV(data []byte) (_ string, isWindows1252 bool, err error) {
	text := textfile.DecodeLenient(data)
	hasMark := !bytes.Equal(text, data)
	mayBeCutOff := bytes.HasSuffix(text, []byte("\ufffd"))
	if hasMark && (mayBeCutOff || !utf8.Valid(text)) {
		if _, err := textfile.Decode(data); err != nil { // the error names the invalid line
			return "", false, fault.New(fault.Invalid, "%w", err).Try(saveAsHint)
		}
	}
	if utf8.Valid(text) {
		return string(text), false, nil
	}

	text, err = charmap.Windows1252.NewDecoder().Bytes(data)
	return string(text), true, err
}

const saveAsHint = "open it in a spreadsheet program and save it as .xlsx or as CSV"

// refuseOtherFormats returns an error if the file is in a format that people mistake for CSV or
// xlsx, such as .xls or PDF. data is the raw file, and text is the decoded file.
func refuseOtherFormats(data []byte, text string) error {
	start := strings.ToLower(strings.TrimSpace(text[:min(len(text), 1024)]))
	startsWith := func(prefixes ...string) bool {
		for _, prefix := range prefixes {
			if strings.HasPrefix(start, prefix) {
				return true
			}
		}
		return false
	}

	// OLE is the container of old Office files. It also wraps encrypted workbooks, and then has a
	// stream whose name, in UTF-16, is "EncryptedPackage".
	isOLE := bytes.HasPrefix(data, []byte("\xd0\xcf\x11\xe0"))
	switch {
	case isOLE && bytes.Contains(data, []byte("E\x00n\x00c\x00r\x00y\x00p\x00t\x00e\x00d\x00P\x00a\x00c\x00k\x00")):
		return fault.New(fault.Invalid, "the workbook is protected by a password").Try("save a copy without the password").Says(fault.TableProtected)
	case isOLE:
		return fault.New(fault.Invalid, "the file is in an old format of Microsoft Office, such as .xls").Try(saveAsHint).Says(fault.NotATable)
	case startsWith("%pdf-"):
		return fault.New(fault.Invalid, "the file is a PDF document").Try("export the list as .xlsx or as CSV from the program that made it").Says(fault.NotATable)
	case startsWith("<!doctype", "<html", "<head", "<meta", "<body", "<table", "<?xml", "mime-version:"):
		return fault.New(fault.Invalid, "the file is a web page or XML, whatever its name says").Try(saveAsHint).Says(fault.NotATable)
	case startsWith(`{"`, `[{`, "{\n", "[\n", "{\r", "[\r", `{\rtf`):
		return fault.New(fault.Invalid, "the file is JSON or formatted text, not a table").Try("export the list as .xlsx or as CSV").Says(fault.NotATable)
	}

	// Refuse binary files, which have many control characters or the magic number of gzip.
	controlChars := 0
	for _, c := range []byte(start) {
		if c < '\t' || c > '\r' && c < ' ' {
			controlChars++
		}
	}
	if controlChars > 2+len(start)/50 || bytes.HasPrefix(data, []byte("\x1f\x8b")) {
		return fault.New(fault.Invalid, "the file is neither text nor a workbook").Try("unpack it if it is an archive, or save the list as .xlsx or as CSV in UTF-8").
			Says(fault.NotATable)
	}
	return nil
}

// guessSeparator splits the start of text with each possible separator, and returns the separator
// with the best score. A record scores more the more cells it has. The records of the best-scoring
// width count double, so that title lines do not decide. Stray quotation marks lower the score. A
// tie goes to the separator that is rarer in ordinary text.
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
			recordScore := 0
			hasText := field != ""
			for ; more; width++ {
				field, more = s.nextField()
				hasText = hasText || field != ""
				if strings.HasPrefix(field, " ") { // probably punctuation in a sentence
					recordScore++
				} else {
					recordScore += 8
				}
			}

			if hasText {
				recordScore = min(recordScore, 64)
				scoreByWidth[width] += recordScore
				score += recordScore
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

// scanner splits CSV text into fields according to RFC 4180. It tolerates the same mistakes as
// spreadsheet programs do.
type scanner struct {
	// rest is the text that has not been consumed yet.
	rest      string
	separator byte
	// line is the number of the current record.
	line int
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

	// Consume the separator or the line end after the field.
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

// nextQuoted consumes and returns a field in quotation marks. If the next field is not quoted, it
// consumes nothing and ok is false. A field that merely begins with a quoted word, such as `"Big"
// screen`, is not quoted.
//
// If the opening quotation mark is never closed, nextQuoted consumes the rest of the text and sets
// s.unclosedLine.
func (s *scanner) nextQuoted() (text string, ok bool) {
	inner, ok := strings.CutPrefix(s.skipSpaces(s.rest), `"`)
	if !ok {
		return "", false
	}

	sawStrayQuote := false
	for offset := 0; ; {
		// Find the next quotation mark. After a stray one, the field counts as quoted only if it is
		// closed before the next separator or line end.
		i := strings.IndexByte(inner[offset:], '"')
		passesLineEnd := i < 0 || strings.ContainsAny(inner[offset:offset+i], "\r\n")
		if sawStrayQuote && (passesLineEnd || strings.IndexByte(inner[offset:offset+i], s.separator) >= 0) {
			return "", false
		} else if i < 0 {
			break
		}

		offset += i + 1
		after := s.skipSpaces(inner[offset:])
		closesField := after == "" || s.endsField(after[0])
		// A doubled quotation mark is part of the text.
		if strings.HasPrefix(inner[offset:], `"`) {
			offset++
			continue
		}

		text = inner[:offset-1]
		if closesField {
			s.rest = after
			return strings.ReplaceAll(text, `""`, `"`), true
		}
		// The first quotation mark that fails to close the field is on a later line, so the opening
		// mark counts as never closed.
		if !sawStrayQuote && strings.ContainsAny(text, "\r\n") {
			break
		}
		sawStrayQuote = true
	}

	s.unclosedLine = max(s.line, 1)
	s.rest = ""
	return "", true
}
