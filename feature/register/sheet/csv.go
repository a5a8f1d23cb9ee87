package sheet

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"warren/node/fault"
)

func readCSV(data []byte) (*File, error) {
	text, encoding := decode(data)
	text = strings.TrimRight(strings.TrimLeft(text, "\ufeff"), "\x00\x1a") // Ctrl-Z ended files under DOS
	if err := foreign(data, text); err != nil {
		return nil, err
	}
	s := scanner{rest: text, line: 1}
	first := text[:strings.IndexAny(text[:min(len(text), MaxColumns)]+"\n", "\r\n")]
	if hint := strings.TrimPrefix(first, `"`); len(hint) > 4 && strings.EqualFold(hint[:4], "sep=") && hint[4] < utf8.RuneSelf &&
		hint[4] != '"' && strings.Trim(hint[5:], "\",;\t ") == "" {
		s.separator, s.rest = hint[4], text[len(first):]
	} else {
		s.separator = separatorOf(text)
	}
	var lines []Line
	var used budget
	var cells []Cell
	for s.rest != "" {
		line := Line{Number: s.line, Cells: cells[:0]}
		for more := true; more; line.Width++ {
			var field string
			field, more = s.field()
			if s.unclosed != 0 {
				return nil, fault.New(fault.Invalid, "a quotation mark in line %d opens a cell and is never closed", s.unclosed).
					Try("close or remove it; if the file was cut off, export it again")
			}
			if c := cellOf(field); c.Text != "" {
				if err := used.place(&line, line.Width, c); err != nil {
					return nil, err
				}
			}
		}
		if cells = line.Cells; len(cells) > 0 {
			lines = append(lines, Line{Number: line.Number, Cells: slices.Clone(cells), Width: line.Width})
		}
	}
	return &File{Format: "csv", Encoding: encoding, Separator: s.separator, Sheets: []Sheet{{Lines: lines}}}, nil
}

// cellOf knows ="0012", with which some programs keep leading zeros.
func cellOf(field string) Cell {
	if inner, ok := strings.CutPrefix(strings.TrimSpace(field), `="`); ok && inner != "" && strings.IndexByte(inner, '"') == len(inner)-1 {
		return Cell{Text: tidy(inner[:len(inner)-1])}
	}
	return written(field)
}

// decode goes by the byte-order mark. Without one, zero bytes at every second place are UTF-16.
func decode(data []byte) (text, encoding string) {
	var zeros [2]int
	start := data[:min(len(data), 1024)]
	for i, c := range start {
		if c == 0 {
			zeros[i%2]++
		}
	}
	switch starts := func(mark string) bool { return bytes.HasPrefix(data, []byte(mark)) }; {
	case starts("\xff\xfe\x00\x00"):
		return wide(data, 4, binary.LittleEndian), "UTF-32"
	case starts("\x00\x00\xfe\xff"):
		return wide(data, 4, binary.BigEndian), "UTF-32"
	case starts("\xff\xfe"), zeros[1] > len(start)/8+4*zeros[0]:
		return wide(data, 2, binary.LittleEndian), "UTF-16"
	case starts("\xfe\xff"), zeros[0] > len(start)/8+4*zeros[1]:
		return wide(data, 2, binary.BigEndian), "UTF-16"
	case starts("\xef\xbb\xbf"), utf8.Valid(data):
		return strings.ToValidUTF8(string(data), "\ufffd"), "UTF-8"
	}
	// Windows-1252 differs from Latin-1, and so from Unicode, only from 0x80 to 0x9f.
	high := []rune("€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ")
	var b strings.Builder
	b.Grow(len(data))
	for _, c := range data {
		if c >= 0x80 && c <= 0x9f {
			b.WriteRune(high[c-0x80])
		} else {
			b.WriteRune(rune(c))
		}
	}
	return b.String(), "Windows-1252"
}

// wide decodes UTF-16 or UTF-32.
func wide(data []byte, size int, order binary.ByteOrder) string {
	var b strings.Builder
	b.Grow(len(data) / size)
	for ; len(data) >= size; data = data[size:] {
		r := rune(order.Uint16(data))
		if size == 4 {
			r = rune(order.Uint32(data))
		} else if utf16.IsSurrogate(r) && len(data) >= 4 {
			if r = utf16.DecodeRune(r, rune(order.Uint16(data[2:]))); r != utf8.RuneError {
				data = data[2:]
			}
		}
		b.WriteRune(r)
	}
	return b.String()
}

const saveAs = "open it in a spreadsheet program and save it as .xlsx or as CSV"

// foreign refuses the files that people take for tables, and that are neither CSV nor xlsx.
func foreign(data []byte, text string) error {
	start := strings.ToLower(strings.TrimSpace(text[:min(len(text), 1024)]))
	starts := func(marks ...string) bool {
		for _, mark := range marks {
			if strings.HasPrefix(start, mark) {
				return true
			}
		}
		return false
	}
	compound := bytes.HasPrefix(data, []byte("\xd0\xcf\x11\xe0"))
	switch {
	case compound && bytes.Contains(data, []byte("E\x00n\x00c\x00r\x00y\x00p\x00t\x00e\x00d\x00P\x00a\x00c\x00k\x00")):
		return fault.New(fault.Invalid, "the workbook is protected by a password").Try("save a copy without the password")
	case compound:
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
		return fault.New(fault.Invalid, "the file is neither text nor a workbook").Try("unpack it if it is an archive, or save the list as .xlsx or as CSV")
	}
	return nil
}

// separatorOf tries each separator on the first records. The best one gives the most cells to
// the most records, and counts double where they agree in number, so that titles do not decide.
// Among equals, the one that is rarer in text wins.
func separatorOf(text string) byte {
	best, bestScore := byte(','), 0
	for _, separator := range []byte{'\t', ';', ',', '|'} {
		s := scanner{rest: text[:min(len(text), 128<<10)], separator: separator}
		byWidth := map[int]int{}
		score := 0
		most := 0
		for s.rest != "" {
			field, more := s.field()
			width := 1
			weight := 0
			filled := field != ""
			for ; more; width++ {
				field, more = s.field()
				filled = filled || field != ""
				if strings.HasPrefix(field, " ") { // as in a sentence
					weight++
				} else {
					weight += 8
				}
			}
			if filled {
				weight = min(weight, 64)
				byWidth[width] += weight
				score += weight
				most = max(most, byWidth[width])
			}
		}
		if score = 2*(score+most) - min(s.astray, score); score > bestScore {
			best, bestScore = separator, score
		}
	}
	return best
}

// scanner splits text as RFC 4180 says, and forgives what spreadsheet programs forgive.
type scanner struct {
	rest      string
	separator byte
	line      int
	// astray counts quotation marks that neither open nor close a cell.
	astray int
	// unclosed is the line of a quotation mark that swallows the lines after it.
	unclosed int
}

// field gives the next field, and tells whether its record has more.
func (s *scanner) field() (text string, more bool) {
	text, ok := s.quoted()
	if !ok {
		n := 0
		for n < len(s.rest) && !s.ends(s.rest[n]) {
			n++
		}
		text, s.rest = s.rest[:n], s.rest[n:]
		s.astray += strings.Count(text, `"`)
	}
	switch {
	case s.rest == "":
	case s.rest[0] == s.separator:
		s.rest, more = s.rest[1:], true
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

func (s *scanner) ends(c byte) bool { return c == s.separator || c == '\n' || c == '\r' }

func (s *scanner) skipSpaces(text string) string {
	if s.separator == ' ' {
		return text
	}
	return strings.TrimLeft(text, " ")
}

// quoted reads a field in quotation marks. One such as `"Big" screen` is not quoted.
func (s *scanner) quoted() (text string, ok bool) {
	inner, ok := strings.CutPrefix(s.skipSpaces(s.rest), `"`)
	if !ok {
		return "", false
	}
	astray := false
	for n := 0; ; {
		i := strings.IndexByte(inner[n:], '"')
		broken := i < 0 || strings.ContainsAny(inner[n:n+i], "\r\n")
		if astray && (broken || strings.IndexByte(inner[n:n+i], s.separator) >= 0) {
			return "", false
		} else if i < 0 {
			break
		}
		n += i + 1
		after := s.skipSpaces(inner[n:])
		closes := after == "" || s.ends(after[0])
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
		if !astray && strings.ContainsAny(text, "\r\n") {
			break
		}
		astray = true
	}
	s.unclosed, s.rest = max(s.line, 1), ""
	return "", true
}
