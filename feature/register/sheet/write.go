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

// Table is a table to be written as CSV or xlsx. Reading the written file with Read gives the same
// cells back.
type Table struct {
	// Name is the name of the sheet.
	Name    string
	Columns []Column
	// Rows holds one text for each column of each row. Dates, numbers and amounts are in the stored
	// form of package value.
	Rows [][]string
}

// Column describes a column of a Table. Its Kind is Text, Date or Number. A Number column may also
// hold amounts of money.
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

// encodeNumber returns the number that a spreadsheet stores for a value, and the code of the number
// format that displays it. Both are empty in a Text column, and for a value that does not fit the
// column's kind.
func (c Column) encodeNumber(text string) (number, formatCode string) {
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
		formatCode := "[$" + m.Currency + `]\ ` + value.Money{Currency: m.Currency}.Amount()
		return m.Amount(), formatCode + ";" + strings.Replace(formatCode, " ", ` \-`, 1)
	}
	return "", ""
}

// CSV returns the table as CSV in UTF-8 with a byte order mark. Text that a spreadsheet could
// mistake for a formula or a number is guarded with an apostrophe.
func (t Table) CSV() []byte {
	records := make([][]string, 0, len(t.Rows)+1)
	for _, row := range slices.Concat([][]string{t.headings()}, t.Rows) {
		record := slices.Clone(row)
		for i, text := range row {
			if number, _ := t.Columns[i].encodeNumber(text); number == "" {
				record[i] = addGuards(text)
			}
		}
		records = append(records, record)
	}

	// report.CSV has its own protection against formulas, which drops line breaks and cannot be
	// reversed. Exempt every column from that protection.
	exempt := make([]int, len(t.Columns))
	for i := range exempt {
		exempt[i] = i
	}
	return report.CSV(records, exempt...)
}

const (
	xmlDeclaration   = `<?xml version="1.0" encoding="UTF-8" standalone="yes"?>` + "\n"
	schemaPrefix     = "http://schemas.openxmlformats.org/"
	mainNS           = ` xmlns="` + schemaPrefix + `spreadsheetml/2006/main"`
	relationshipsNS  = schemaPrefix + "officeDocument/2006/relationships"
	relationshipsTag = `<Relationships xmlns="` + schemaPrefix + `package/2006/relationships">`
	mimePrefix       = "application/vnd.openxmlformats-officedocument.spreadsheetml."

	// These are the limits of Excel.
	maxCellText     = 32_767
	maxExcelColumns = 16_384
	maxExcelRows    = 1 << 20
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
	var formatCodes []string
	var firstErr error

	// addPart adds an XML file to the archive. If writeRest is not nil, its output follows content.
	addPart := func(name, content string, writeRest func(*bufio.Writer) error) {
		part, err := archive.Create(name)
		if err == nil {
			w := bufio.NewWriterSize(part, 64<<10)
			fmt.Fprint(w, xmlDeclaration, content)
			if writeRest != nil {
				err = writeRest(w)
			}
			err = cmp.Or(err, w.Flush())
		}
		firstErr = cmp.Or(firstErr, err)
	}

	addPart("[Content_Types].xml", `<Types xmlns="`+schemaPrefix+`package/2006/content-types">`+
		`<Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>`+
		`<Default Extension="xml" ContentType="application/xml"/>`+
		`<Override PartName="/xl/workbook.xml" ContentType="`+mimePrefix+`sheet.main+xml"/>`+
		`<Override PartName="/xl/worksheets/sheet1.xml" ContentType="`+mimePrefix+`worksheet+xml"/>`+
		`<Override PartName="/xl/styles.xml" ContentType="`+mimePrefix+`styles+xml"/></Types>`, nil)
	addPart("_rels/.rels", relationshipsTag+`<Relationship Id="rId1" Type="`+relationshipsNS+`/officeDocument" Target="xl/workbook.xml"/></Relationships>`, nil)
	addPart("xl/_rels/workbook.xml.rels", relationshipsTag+`<Relationship Id="rId1" Type="`+relationshipsNS+`/worksheet" Target="worksheets/sheet1.xml"/>`+
		`<Relationship Id="rId2" Type="`+relationshipsNS+`/styles" Target="styles.xml"/></Relationships>`, nil)
	addPart("xl/workbook.xml", `<workbook`+mainNS+` xmlns:r="`+relationshipsNS+`"><bookViews><workbookView/></bookViews>`+
		`<sheets><sheet name="`+escapeText(t.Name)+`" sheetId="1" r:id="rId1"/></sheets></workbook>`, nil)
	addPart("xl/worksheets/sheet1.xml", `<worksheet`+mainNS+`>`, func(w *bufio.Writer) (err error) {
		formatCodes, err = t.writeSheet(w)
		return err
	})
	addPart("xl/styles.xml", styleSheet(formatCodes), nil)

	if err := cmp.Or(firstErr, archive.Close()); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

// writeSheet writes the content of the worksheet element. It returns the codes of the number
// formats that it used. The format at index i belongs to the style firstNumberStyle+i.
func (t Table) writeSheet(w io.Writer) (formatCodes []string, _ error) {
	if len(t.Columns) > maxExcelColumns || len(t.Rows) >= maxExcelRows {
		return nil, fault.New(fault.Invalid, "the table has more rows or columns than a workbook can have").Try("the format csv")
	}

	fmt.Fprint(w, `<sheetViews><sheetView workbookViewId="0"><pane ySplit="1" topLeftCell="A2" activePane="bottomLeft" state="frozen"/></sheetView></sheetViews><cols>`)
	columnLetters := make([]string, len(t.Columns))
	// Name the columns A to Z, AA and so on, and fit their widths to their text.
	for i, c := range t.Columns {
		for n := i + 1; n > 0; n = (n - 1) / 26 {
			columnLetters[i] = string(rune('A'+(n-1)%26)) + columnLetters[i]
		}

		width := utf8.RuneCountInString(c.Heading) + 2
		styleIndex := 0
		for _, row := range t.Rows {
			width = max(width, utf8.RuneCountInString(row[i]))
		}
		// Give the whole column the text style, so that values typed below the last row keep their
		// leading zeros too.
		if c.Kind == Text {
			styleIndex = textStyle
		}
		fmt.Fprintf(w, `<col min="%d" max="%[1]d" width="%d" style="%d" customWidth="1"/>`, i+1, min(width, 50)+3, styleIndex)
	}

	// Write the headings and the rows.
	fmt.Fprint(w, `</cols><sheetData>`)
	for n, row := range slices.Concat([][]string{t.headings()}, t.Rows) {
		fmt.Fprintf(w, `<row r="%d">`, n+1)
		for i, text := range row {
			number, formatCode := t.Columns[i].encodeNumber(text)

			styleIndex := textStyle
			switch {
			case text == "":
				continue
			case number != "":
				if !slices.Contains(formatCodes, formatCode) {
					formatCodes = append(formatCodes, formatCode)
				}
				fmt.Fprintf(w, `<c r="%s%d" s="%d"><v>%s</v></c>`, columnLetters[i], n+1, firstNumberStyle+slices.Index(formatCodes, formatCode), number)
				continue
			case len(text) > maxCellText && utf8.RuneCountInString(text) > maxCellText:
				return nil, fault.New(fault.Invalid, "row %d has more text in %.60q than a cell of a workbook can have", n+1, t.Columns[i].Heading).Try("the format csv")
			case textCell(text) != Cell{Text: text}:
				// Read would mistake the text for an error value, a rounded number or a guarded
				// text.
				styleIndex = literalStyle
			case n == 0:
				styleIndex = headingStyle
			}

			fmt.Fprintf(w, `<c r="%s%d" s="%d" t="inlineStr"><is><t xml:space="preserve">%s</t></is></c>`, columnLetters[i], n+1, styleIndex, escapeText(text))
		}
		fmt.Fprint(w, `</row>`)
	}

	fmt.Fprint(w, `</sheetData></worksheet>`)
	return formatCodes, nil
}

// styleSheet returns the part styles.xml, with the fixed styles and one style for each number
// format.
func styleSheet(formatCodes []string) string {
	const (
		textFormat        = 49 // the built-in format "@"
		firstCustomFormat = 164
		styleTemplate     = `<xf numFmtId="%d" fontId="%d" fillId="0" borderId="0" xfId="0" applyNumberFormat="1"%s/>`
	)

	styles := fmt.Sprintf(styleTemplate, 0, 0, "") +
		fmt.Sprintf(styleTemplate, textFormat, 0, "") + // textStyle
		fmt.Sprintf(styleTemplate, textFormat, 0, ` quotePrefix="1"`) + // literalStyle
		fmt.Sprintf(styleTemplate, textFormat, 1, ` applyFont="1"`) // headingStyle

	formats := ""
	for i, code := range formatCodes {
		formats += fmt.Sprintf(`<numFmt numFmtId="%d" formatCode="%s"/>`, firstCustomFormat+i, code)
		styles += fmt.Sprintf(styleTemplate, firstCustomFormat+i, 0, "")
	}
	if formats != "" {
		formats = fmt.Sprintf(`<numFmts count="%d">%s</numFmts>`, len(formatCodes), formats)
	}

	return `<styleSheet` + mainNS + `>` + formats +
		`<fonts count="2"><font><sz val="11"/><name val="Calibri"/></font><font><b/><sz val="11"/><name val="Calibri"/></font></fonts>` +
		`<fills count="2"><fill><patternFill patternType="none"/></fill><fill><patternFill patternType="gray125"/></fill></fills>` +
		`<borders count="1"><border><left/><right/><top/><bottom/><diagonal/></border></borders>` +
		`<cellStyleXfs count="1"><xf numFmtId="0" fontId="0" fillId="0" borderId="0"/></cellStyleXfs>` +
		fmt.Sprintf(`<cellXfs count="%d">%s</cellXfs>`, firstNumberStyle+len(formatCodes), styles) +
		`<cellStyles count="1"><cellStyle name="Normal" xfId="0" builtinId="0"/></cellStyles></styleSheet>`
}

// escapeText prepares text for a workbook's XML. It writes escapes such as _x000D_ for the
// characters that XML does not allow, and entities for XML's special characters.
func escapeText(text string) string {
	var plain, out bytes.Buffer
	for i, r := range text {
		if _, looksEscaped := parseEscape(text[i:]); looksEscaped || r == 0xfffe || r == 0xffff || r < ' ' && r != '\n' && r != '\t' {
			fmt.Fprintf(&plain, "_x%04X_", r)
		} else {
			plain.WriteRune(r)
		}
	}

	_ = xml.EscapeText(&out, plain.Bytes()) // a buffer never fails
	return out.String()
}
