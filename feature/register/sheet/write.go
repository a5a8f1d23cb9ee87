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

// Table is what is to be written. Read gives its cells back as they are.
type Table struct {
	// Name is that of the sheet.
	Name    string
	Columns []Column
	// Rows have a text for each column, with dates, numbers and amounts in their stored form.
	Rows [][]string
}

// Column has values of the Kind Text, Date or Number. A Number may be an amount of money.
type Column struct {
	Heading string
	Kind    Kind
}

func (t Table) headings() []string {
	out := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		out[i] = c.Heading
	}
	return out
}

// typed gives the number that a spreadsheet stores for a value, and the code of its format.
// Both are empty for text, and for a value that is not of its column's kind.
func (c Column) typed(text string) (number, code string) {
	if text == "" || c.Kind == Text {
		return "", ""
	}
	if c.Kind == Date {
		day, _ := value.ParseDate(text)
		if n, ok := day.Serial(); ok && day.String() == text {
			return strconv.Itoa(n), `yyyy\-mm\-dd`
		}
	} else if survives(text) {
		return text, "0"
	} else if m, _ := value.ParseMoney(text); m.String() == text {
		code := "[$" + m.Currency + `]\ ` + value.Money{Currency: m.Currency}.Amount()
		return m.Amount(), code + ";" + strings.Replace(code, " ", ` \-`, 1)
	}
	return "", ""
}

// CSV is the table in UTF-8 with a byte-order mark. No text is taken for a formula or a number.
func (t Table) CSV() []byte {
	records := make([][]string, 0, len(t.Rows)+1)
	for _, row := range slices.Concat([][]string{t.headings()}, t.Rows) {
		record := slices.Clone(row)
		for i, text := range row {
			if number, _ := t.Columns[i].typed(text); number == "" {
				record[i] = guard(text)
			}
		}
		records = append(records, record)
	}
	// The guard of reports drops line breaks and cannot be taken back, so no column gets it.
	all := make([]int, len(t.Columns))
	for i := range all {
		all[i] = i
	}
	return report.CSV(records, all...)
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

// The styles that every workbook has. Those of numbers follow.
const (
	textStyle        = 1
	literalStyle     = 2
	headingStyle     = 3
	firstNumberStyle = 4
)

// XLSX is the table as a workbook of one sheet, with a heading that stays in view.
func (t Table) XLSX() ([]byte, error) {
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	var codes []string
	var failed error
	add := func(name, start string, more func(*bufio.Writer) error) {
		part, err := archive.Create(name)
		if err == nil {
			w := bufio.NewWriterSize(part, 64<<10)
			fmt.Fprint(w, xmlHead, start)
			if more != nil {
				err = more(w)
			}
			err = cmp.Or(err, w.Flush())
		}
		failed = cmp.Or(failed, err)
	}
	add("[Content_Types].xml", `<Types xmlns="`+schemas+`package/2006/content-types">`+
		`<Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>`+
		`<Default Extension="xml" ContentType="application/xml"/>`+
		`<Override PartName="/xl/workbook.xml" ContentType="`+mimeType+`sheet.main+xml"/>`+
		`<Override PartName="/xl/worksheets/sheet1.xml" ContentType="`+mimeType+`worksheet+xml"/>`+
		`<Override PartName="/xl/styles.xml" ContentType="`+mimeType+`styles+xml"/></Types>`, nil)
	add("_rels/.rels", relsHead+`<Relationship Id="rId1" Type="`+relations+`/officeDocument" Target="xl/workbook.xml"/></Relationships>`, nil)
	add("xl/_rels/workbook.xml.rels", relsHead+`<Relationship Id="rId1" Type="`+relations+`/worksheet" Target="worksheets/sheet1.xml"/>`+
		`<Relationship Id="rId2" Type="`+relations+`/styles" Target="styles.xml"/></Relationships>`, nil)
	add("xl/workbook.xml", `<workbook`+mainNS+` xmlns:r="`+relations+`"><bookViews><workbookView/></bookViews>`+
		`<sheets><sheet name="`+escape(t.Name)+`" sheetId="1" r:id="rId1"/></sheets></workbook>`, nil)
	add("xl/worksheets/sheet1.xml", `<worksheet`+mainNS+`>`, func(w *bufio.Writer) (err error) {
		codes, err = t.writeSheet(w)
		return err
	})
	add("xl/styles.xml", stylesOf(codes), nil)
	if err := cmp.Or(failed, archive.Close()); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

// writeSheet gives the codes of the number formats that it has used.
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
		width, look := utf8.RuneCountInString(c.Heading)+2, 0
		for _, row := range t.Rows {
			width = max(width, utf8.RuneCountInString(row[i]))
		}
		if c.Kind == Text { // what is typed below the last row keeps its leading zeros too
			look = textStyle
		}
		fmt.Fprintf(w, `<col min="%d" max="%[1]d" width="%d" style="%d" customWidth="1"/>`, i+1, min(width, 50)+3, look)
	}
	fmt.Fprint(w, `</cols><sheetData>`)
	for n, row := range slices.Concat([][]string{t.headings()}, t.Rows) {
		fmt.Fprintf(w, `<row r="%d">`, n+1)
		for i, text := range row {
			number, code := t.Columns[i].typed(text)
			look := textStyle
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
			case written(text) != Cell{Text: text}:
				look = literalStyle
			case n == 0:
				look = headingStyle
			}
			fmt.Fprintf(w, `<c r="%s%d" s="%d" t="inlineStr"><is><t xml:space="preserve">%s</t></is></c>`, letters[i], n+1, look, escape(text))
		}
		fmt.Fprint(w, `</row>`)
	}
	fmt.Fprint(w, `</sheetData></worksheet>`)
	return codes, nil
}

func stylesOf(codes []string) string {
	const firstOwn, xf = 164, `<xf numFmtId="%d" fontId="%d" fillId="0" borderId="0" xfId="0" applyNumberFormat="1"%s/>`
	formats, styles := "", fmt.Sprintf(xf+xf+xf+xf, 0, 0, "", 49, 0, "", 49, 0, ` quotePrefix="1"`, 49, 1, ` applyFont="1"`)
	for i, code := range codes {
		formats += fmt.Sprintf(`<numFmt numFmtId="%d" formatCode="%s"/>`, firstOwn+i, code)
		styles += fmt.Sprintf(xf, firstOwn+i, 0, "")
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

// escape is the reverse of unescape, and of XML's entities.
func escape(text string) string {
	var plain, out bytes.Buffer
	for i, r := range text {
		if _, alike := escapeAt(text[i:]); alike || r == 0xfffe || r == 0xffff || r < ' ' && r != '\n' && r != '\t' {
			fmt.Fprintf(&plain, "_x%04X_", r)
		} else {
			plain.WriteRune(r)
		}
	}
	_ = xml.EscapeText(&out, plain.Bytes()) // a buffer never fails
	return out.String()
}
