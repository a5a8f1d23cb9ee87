package sheet

import (
	"archive/zip"
	"bufio"
	"bytes"
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"warren/feature/register/value"
	"warren/fleet/report"
	"warren/node/fault"
)

// Table is a table to be written to a file. Read returns its cells unchanged.
type Table struct {
	// Name is the name of the sheet.
	Name    string
	Columns []Column
	// Rows have a text for each column, with dates, numbers and amounts in their stored form.
	Rows [][]string
}

// Column describes a column, whose Kind is Text, Date or Number. A Number may be an amount of
// money.
type Column struct {
	Heading string
	Kind    Kind
}

func (t Table) headings() []string {
	headings := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		headings[i] = c.Heading
	}
	return headings
}

// asNumber returns the number that a spreadsheet stores for a value, and the code of its number
// format. Both are empty for text, and for a value that is not of its column's kind.
func (c Column) asNumber(text string) (number, code string) {
	if text == "" || c.Kind == Text {
		return "", ""
	}
	if c.Kind == Date {
		day, _ := value.ParseDate(text)
		if n, ok := day.Serial(); ok && day.String() == text {
			return strconv.Itoa(n), `yyyy\-mm\-dd`
		}
	} else if survivesAsNumber(text) {
		return text, "0"
	} else if m, _ := value.ParseMoney(text); m.String() == text {
		code := "[$" + m.Currency + `]\ ` + value.Money{Currency: m.Currency}.Amount()
		return m.Amount(), code + ";" + strings.Replace(code, " ", ` \-`, 1)
	}
	return "", ""
}

// CSV returns the table as CSV in UTF-8 with a byte-order mark. Text is guarded, so that no
// spreadsheet takes it for a formula or a number.
func (t Table) CSV() []byte {
	records := make([][]string, 0, len(t.Rows)+1)
	for _, row := range slices.Concat([][]string{t.headings()}, t.Rows) {
		record := slices.Clone(row)
		for i, text := range row {
			if number, _ := t.Columns[i].asNumber(text); number == "" {
				record[i] = guard(text)
			}
		}
		records = append(records, record)
	}
	// report.CSV has a guard of its own, which drops line breaks and cannot be reversed, so every
	// column is exempted from it.
	exempt := make([]int, len(t.Columns))
	for i := range exempt {
		exempt[i] = i
	}
	return report.CSV(records, exempt...)
}

const (
	xmlHead   = `<?xml version="1.0" encoding="UTF-8" standalone="yes"?>` + "\n"
	schemas   = "http://schemas.openxmlformats.org/"
	mainNS    = ` xmlns="` + schemas + `spreadsheetml/2006/main"`
	relations = schemas + "officeDocument/2006/relationships"
	relsHead  = `<Relationships xmlns="` + schemas + `package/2006/relationships">`
	mimeType  = "application/vnd.openxmlformats-officedocument.spreadsheetml."

	// These are the limits of Excel.
	maxCellText   = 32_767
	maxColumnsOut = 16_384
	maxRowsOut    = 1 << 20
)

// The indexes of the styles that every workbook has. The styles of number formats follow them.
const (
	textStyle        = 1
	literalStyle     = 2
	headingStyle     = 3
	firstNumberStyle = 4
)

// XLSX returns the table as a workbook of one sheet, with a row of headings that stays in view.
func (t Table) XLSX() ([]byte, error) {
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	var codes []string
	var firstErr error
	addPart := func(name, start string, writeRest func(*bufio.Writer) error) {
		part, err := archive.Create(name)
		if err == nil {
			w := bufio.NewWriterSize(part, 64<<10)
			fmt.Fprint(w, xmlHead, start)
			if writeRest != nil {
				err = writeRest(w)
			}
			err = cmp.Or(err, w.Flush())
		}
		firstErr = cmp.Or(firstErr, err)
	}
	addPart("[Content_Types].xml", `<Types xmlns="`+schemas+`package/2006/content-types">`+
		`<Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>`+
		`<Default Extension="xml" ContentType="application/xml"/>`+
		`<Override PartName="/xl/workbook.xml" ContentType="`+mimeType+`sheet.main+xml"/>`+
		`<Override PartName="/xl/worksheets/sheet1.xml" ContentType="`+mimeType+`worksheet+xml"/>`+
		`<Override PartName="/xl/styles.xml" ContentType="`+mimeType+`styles+xml"/></Types>`, nil)
	addPart("_rels/.rels", relsHead+`<Relationship Id="rId1" Type="`+relations+`/officeDocument" Target="xl/workbook.xml"/></Relationships>`, nil)
	addPart("xl/_rels/workbook.xml.rels", relsHead+`<Relationship Id="rId1" Type="`+relations+`/worksheet" Target="worksheets/sheet1.xml"/>`+
		`<Relationship Id="rId2" Type="`+relations+`/styles" Target="styles.xml"/></Relationships>`, nil)
	addPart("xl/workbook.xml", `<workbook`+mainNS+` xmlns:r="`+relations+`"><bookViews><workbookView/></bookViews>`+
		`<sheets><sheet name="`+escape(t.Name)+`" sheetId="1" r:id="rId1"/></sheets></workbook>`, nil)
	addPart("xl/worksheets/sheet1.xml", `<worksheet`+mainNS+`>`, func(w *bufio.Writer) (err error) {
		codes, err = t.writeSheet(w)
		return err
	})
	addPart("xl/styles.xml", styleSheet(codes), nil)
	if err := cmp.Or(firstErr, archive.Close()); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

// writeSheet writes the content of the worksheet element, and returns the codes of the number
// formats that it has used, in the order of their styles.
func (t Table) writeSheet(w io.Writer) (codes []string, _ error) {
	if len(t.Columns) > maxColumnsOut || len(t.Rows) >= maxRowsOut {
		return nil, fault.New(fault.Invalid, "the table has more rows or columns than a workbook can have").Try("the format csv")
	}
	fmt.Fprint(w, `<sheetViews><sheetView workbookViewId="0"><pane ySplit="1" topLeftCell="A2" activePane="bottomLeft" state="frozen"/></sheetView></sheetViews><cols>`)
	letters := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		for n := i + 1; n > 0; n = (n - 1) / 26 {
			letters[i] = string(rune('A'+(n-1)%26)) + letters[i]
		}
		width := utf8.RuneCountInString(c.Heading) + 2
		styleIndex := 0
		for _, row := range t.Rows {
			width = max(width, utf8.RuneCountInString(row[i]))
		}
		if c.Kind == Text { // what is typed below the last row keeps its leading zeros too
			styleIndex = textStyle
		}
		fmt.Fprintf(w, `<col min="%d" max="%[1]d" width="%d" style="%d" customWidth="1"/>`, i+1, min(width, 50)+3, styleIndex)
	}
	fmt.Fprint(w, `</cols><sheetData>`)
	for n, row := range slices.Concat([][]string{t.headings()}, t.Rows) {
		fmt.Fprintf(w, `<row r="%d">`, n+1)
		for i, text := range row {
			number, code := t.Columns[i].asNumber(text)
			styleIndex := textStyle
			switch {
			case text == "":
				continue
			case number != "":
				if !slices.Contains(codes, code) {
					codes = append(codes, code)
				}
				fmt.Fprintf(w, `<c r="%s%d" s="%d"><v>%s</v></c>`, letters[i], n+1, firstNumberStyle+slices.Index(codes, code), number)
				continue
			case len(text) > maxCellText && utf8.RuneCountInString(text) > maxCellText:
				return nil, fault.New(fault.Invalid, "row %d has more text in %.60q than a cell of a workbook can have", n+1, t.Columns[i].Heading).Try("the format csv")
			case textCell(text) != Cell{Text: text}: // Read would take the text for an error value, a rounded number or a guarded text
				styleIndex = literalStyle
			case n == 0:
				styleIndex = headingStyle
			}
			fmt.Fprintf(w, `<c r="%s%d" s="%d" t="inlineStr"><is><t xml:space="preserve">%s</t></is></c>`, letters[i], n+1, styleIndex, escape(text))
		}
		fmt.Fprint(w, `</row>`)
	}
	fmt.Fprint(w, `</sheetData></worksheet>`)
	return codes, nil
}

// styleSheet returns the part styles.xml, with the fixed styles and one style for each number
// format.
func styleSheet(codes []string) string {
	const (
		textFormat        = 49 // the built-in format "@"
		firstCustomFormat = 164
		xf                = `<xf numFmtId="%d" fontId="%d" fillId="0" borderId="0" xfId="0" applyNumberFormat="1"%s/>`
	)
	styles := fmt.Sprintf(xf, 0, 0, "") +
		fmt.Sprintf(xf, textFormat, 0, "") + // textStyle
		fmt.Sprintf(xf, textFormat, 0, ` quotePrefix="1"`) + // literalStyle
		fmt.Sprintf(xf, textFormat, 1, ` applyFont="1"`) // headingStyle
	formats := ""
	for i, code := range codes {
		formats += fmt.Sprintf(`<numFmt numFmtId="%d" formatCode="%s"/>`, firstCustomFormat+i, code)
		styles += fmt.Sprintf(xf, firstCustomFormat+i, 0, "")
	}
	if formats != "" {
		formats = fmt.Sprintf(`<numFmts count="%d">%s</numFmts>`, len(codes), formats)
	}
	return `<styleSheet` + mainNS + `>` + formats +
		`<fonts count="2"><font><sz val="11"/><name val="Calibri"/></font><font><b/><sz val="11"/><name val="Calibri"/></font></fonts>` +
		`<fills count="2"><fill><patternFill patternType="none"/></fill><fill><patternFill patternType="gray125"/></fill></fills>` +
		`<borders count="1"><border><left/><right/><top/><bottom/><diagonal/></border></borders>` +
		`<cellStyleXfs count="1"><xf numFmtId="0" fontId="0" fillId="0" borderId="0"/></cellStyleXfs>` +
		fmt.Sprintf(`<cellXfs count="%d">%s</cellXfs>`, firstNumberStyle+len(codes), styles) +
		`<cellStyles count="1"><cellStyle name="Normal" xfId="0" builtinId="0"/></cellStyles></styleSheet>`
}

// escape prepares text for XML. It writes the escapes that unescape reads, and XML's entities.
func escape(text string) string {
	var plain, out bytes.Buffer
	for i, r := range text {
		if _, looksEscaped := escapeAt(text[i:]); looksEscaped || r == 0xfffe || r == 0xffff || r < ' ' && r != '\n' && r != '\t' {
			fmt.Fprintf(&plain, "_x%04X_", r)
		} else {
			plain.WriteRune(r)
		}
	}
	_ = xml.EscapeText(&out, plain.Bytes()) // a buffer never fails
	return out.String()
}
