package sheet

import (
	"archive/zip"
	"bytes"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"warren/feature/register/value"
	"warren/internal/testing/waittest"
)

// zipped takes names and contents in turn.
func zipped(files ...string) []byte {
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	for file := range slices.Chunk(files, 2) {
		w, _ := archive.CreateHeader(&zip.FileHeader{Name: file[0], Method: zip.Store})
		fmt.Fprint(w, file[1])
	}
	archive.Close()
	return b.Bytes()
}

// parts are the insides of those of a workbook with one sheet.
type parts struct{ properties, styles, strings, rows, after string }

func (p parts) zipped() []byte {
	const strict = "http://purl.oclc.org/ooxml/officeDocument/relationships/"
	return zipped(
		"_rels/.rels", `<Relationships><Relationship Id="a" Type="`+strict+`officeDocument" Target="/xl/workbook.xml"/></Relationships>`,
		`xl\_rels\workbook.xml.rels`, `<Relationships><Relationship Target="../xl/Sheet.xml" Id="s" Type="worksheet"/>`+
			`<Relationship Id="t" Type="`+strict+`sharedStrings" Target="/xl/t.xml"/><Relationship Id="u" Type="`+strict+`styles" Target="u.xml"/></Relationships>`,
		"xl/workbook.xml", "\ufeff"+xmlDeclaration+`<x:workbook>`+p.properties+`<x:sheets><x:sheet name='R&amp;D > 1' sheetId="9" state="veryHidden" r:id="s"/></x:sheets></x:workbook>`,
		"xl/t.xml", "<sst>"+p.strings+"</sst>",
		"xl/u.xml", "<styleSheet>"+p.styles+"</styleSheet>",
		"xl/sheet.xml", "<worksheet><sheetData>"+p.rows+"</sheetData>"+p.after+"</worksheet>")
}

func TestAWorkbookOfLibreOffice(t *testing.T) {
	data, err := os.ReadFile("testdata/libreoffice.xlsx")
	if err != nil {
		t.Fatal(err)
	}
	f := mustRead(t, data)
	if len(f.Sheets) != 2 || f.Sheets[0].Name != "Read me" || f.Sheets[1].Hidden {
		t.Fatalf("the sheets are %+v", f.Sheets)
	}
	want := "4:000042<n>|lt-042|SX4410A|2026-04-03<d>|2029-04-03<d>|1149.90<n>|Office " +
		"5:000043<n>|lt-043|123456789012<n>|2025-12-31<d>|2028-12-30<d>|1188.81<n>|Office<merged> " +
		"6:000044<n>|sim-044|8.94900000000123E+18<rounded>|2024-02-29 23:30<d>||0.00<n>|Office<merged> " +
		"7:000045<n>|srv-045|0077120|2022-06-15|46553<n>|5200.00<n>|Server room " +
		"8h:000046<n>|lt-046|SX4410E|2019-01-07<d>|||Store"
	if got := shown(Sheet{Lines: f.Sheets[1].Lines[2:]}); got != want || len(f.Sheets[1].Lines[0].Cells) != 1 {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	for n := 4; n < len(data); n += 97 {
		mustRefuse(t, data[:n], "cut off")
	}
}

func TestCellsOfAWorkbook(t *testing.T) {
	f := mustRead(t, parts{
		strings: `<si><r><rPr><b/></rPr><t xml:space="preserve">rich </t></r><r><t>text</t></r></si><si/>` +
			`<si><t>東京</t><rPh><t>トウキョウ</t></rPh></si><si><t>a_x000D_&#10;b &lt;&amp;lt; _x005F_x0041_<![CDATA[<i>]]><!-- > --></t></si>`,
		rows: `<row><c t="s"><v>0</v></c><c t="s"><v>1</v></c><c t="s"><v>2</v></c><c t="s"><v>3</v></c></row>` +
			`<row r="5" hidden="1"><c r="B5" t="inlineStr"><is><t>'007</t></is></c><c t="b"><v>1</v></c><c t="d"><v>2026-04-03T00:00:00</v></c></row>` +
			`<row><c t="e"><f>1/0</f><v>#DIV/0!</v></c><c><f>A1+1</f><v/></c><c t="str"><f>""</f><v></v></c><c t="str"><f>A1</f><v>x</v></c></row>` +
			`<row><c><v>1188.8100000000002</v></c><c><v>999999999999999</v></c><c><v>1234567890123450</v></c><c s="99"><v>1E-3</v></c></row>`,
	}.zipped())
	want := "1:rich text||東京|a\nb <&lt; _x0041_<i> 5h:|007|TRUE|2026-04-03<d> 6:#DIV/0!<error>|=A1+1<error>||x " +
		"7:1188.81<n>|999999999999999<n>|1.23456789012345E+15<rounded>|0.001<n>"
	if s := f.Sheets[0]; shown(s) != want || s.Name != "R&D > 1" || !s.Hidden {
		t.Errorf("%q, hidden %v:\ngot  %q\nwant %q", s.Name, s.Hidden, shown(s), want)
	}
	mustRefuse(t, parts{rows: `<row><c t="s"><v>7</v></c></row>`}.zipped(), "missing")
	mustRefuse(t, parts{rows: `<row><c><v>7</v>`}.zipped(), "incomplete")
	mustRefuse(t, parts{rows: `<row><c r="XFD1"><v>7</v></c></row>`}.zipped(), "columns")
}

func TestWhatIsNoValueIsNotReadAsOne(t *testing.T) {
	f := mustRead(t, parts{
		properties: `<x:sheet name="Module" r:id=""/>`,
		rows:       `<row><c><v>1.5</v><extLst><ext><t:v>99</t:v></ext></extLst></c><c t="b"><v>FALSE</v></c><c t="b"><v>#REF!</v></c></row>`,
	}.zipped())
	if got, want := shown(f.Sheets[0]), "1:1.5<n>|FALSE|#REF!<error>"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNumberFormats(t *testing.T) {
	for _, c := range [][3]string{
		{"General", "42", "42<n>"},
		{"@", "42", "42<n>"},
		{"000000", "42", "000042<n>"},
		{"000", "12345", "12345<n>"},
		{`"INV-"0000`, "42", "INV-0042"},
		{`000\-0000`, "5550101", "555-0101"},
		{`0" days"`, "30", "30<n>"},
		{"0.00", "17.1", "17.10<n>"},
		{"0", "2.5", "2.5<n>"},
		{"0.0%", "0.999", "99.9%"},
		{"0.00E+00", "123456789012", "123456789012<n>"},
		{"0.00E+00", "123000000000", "1.23E+11<rounded>"},
		{`#,##0.00\ [$€-407];[Red]\-#,##0.00\ [$€-407]`, "-5", "EUR -5.00<n>"},
		{`_-* #,##0.00\ "€"_-;\-* #,##0.00\ "€"_-`, "1.25", "EUR 1.25<n>"},
		{`#,##0.00\ _€`, "5", "5.00<n>"},
		{`\£#,##0`, "5", "GBP 5<n>"},
		{`_("$"* #,##0_)`, "5", "$ 5<n>"},
		{`[$-F800]dddd\,\ mmmm\ dd\,\ yyyy`, "46115", "2026-04-03<d>"},
		{"mmm-yy", "46114.99999999999", "2026-04-03<d>"},
		{"yyyy-mm-dd hh:mm:ss.000", "46115.5", "2026-04-03 12:00<d>"},
		{"yyyy-mm-dd", "0", "0<n>"},
		{"[h]:mm", "1.5", "36:00"},
		{builtInFormat(46), "1.5", "36:00"},
		{"[Red]h:mm", "46115.25", "06:00"},
	} {
		if got, _ := parseFormat(c[0]).numberCell(c[1], false); shown(Sheet{Lines: []Line{{Cells: []Cell{got}}}}) != "0:"+c[2] {
			t.Errorf("%s as %s is %+v, want %s", c[1], c[0], got, c[2])
		}
	}
}

func TestUnitsInNumberFormats(t *testing.T) {
	for code, want := range map[string]string{
		`0" years"`:                       "3|years",
		`General\ "Jahr(e)"`:              "3|Jahr(e)",
		`[=1]0" month";0" months"`:        "3|month",
		`"€"#,##0.00" / month"`:           "EUR 3.00|/ month",
		`#,##0\ "€/Monat"`:                "EUR 3|/ Monat",
		`[$$-409]0"pm"`:                   "$ 3|pm",
		`#,##0,"k"`:                       "3|",
		`_("$"* #,##0_);_("$"* \(#,##0\)`: "$ 3|",
		`"INV-"000`:                       "INV-003|",
	} {
		if c, _ := parseFormat(code).numberCell("3", false); c.WithCurrency()+"|"+c.Unit() != want {
			t.Errorf("3 as %s is %q with the unit %q, want %s", code, c.WithCurrency(), c.Unit(), want)
		}
	}
}

func TestALineBreakOfAWorkbookIsOneLineFeed(t *testing.T) {
	for _, between := range []string{"_x000D_\r\n", "_x000D_\n", "&#13;\r\n", "&#13;&#10;", "\r\n", "\r"} {
		f := mustRead(t, parts{strings: "<si><t>one" + between + "two</t></si>", rows: `<row><c t="s"><v>0</v></c></row>`}.zipped())
		if got := f.Sheets[0].Lines[0].Cells[0].Text; got != "one\ntwo" {
			t.Errorf("%q gives %q", between, got)
		}
	}
}

func TestANumberKeepsItsMeaningWhateverTheNotation(t *testing.T) {
	cells := mustRead(t, parts{
		properties: `<workbookPr date1904="true"/>`,
		styles:     `<cellStyleXfs><xf numFmtId="9"/></cellStyleXfs><cellXfs><xf numFmtId="0"/><xf numFmtId="14"/></cellXfs><dxfs><numFmt numFmtId="14" formatCode="0"/></dxfs>`,
		rows:       `<row><c s="1"><v>45091</v></c><c><v>45091</v></c><c><v>1.255</v></c></row>`,
	}.zipped()).Sheets[0].Lines[0].Cells
	german := value.Notation{Decimal: ',', Currency: "EUR"}
	formatted, _ := cells[0].Date(german)
	bare, _ := cells[1].Date(german)
	cost, _ := cells[2].Money(german)
	if got := fmt.Sprint(formatted, bare, cost); got != "2027-06-15 2027-06-15 EUR 1.26" {
		t.Error(got)
	}
}

func TestEmptyRowsTakeNoMemory(t *testing.T) {
	n := waittest.Rounds(100_000, 1_000_000)
	data := parts{
		rows:  `<row><c><v>1</v></c></row>` + strings.Repeat(`<row s="1" customFormat="1"><c s="1"/><c s="1"></c></row>`, n) + `<row><c/><c><v>2</v></c></row>`,
		after: strings.Repeat(`<mergeCell ref="A1:XFD1048576"/>`, 1000),
	}.zipped()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f := mustRead(t, data)
	runtime.ReadMemStats(&after)
	if got, want := shown(f.Sheets[0]), fmt.Sprintf("1:1<n> %d:1<n><merged>|2<n>", n+2); got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if used := after.TotalAlloc - before.TotalAlloc; used > 1<<20 {
		t.Errorf("reading took %d bytes", used)
	}
}

func TestAWorkbookThatUnpacksToGigabytesIsRefused(t *testing.T) {
	small := parts{rows: strings.Repeat("<row/>", 1000)}.zipped()
	claiming := func(size uint64) []byte {
		var b bytes.Buffer
		from, _ := zip.NewReader(bytes.NewReader(small), int64(len(small)))
		to := zip.NewWriter(&b)
		for _, f := range from.File {
			if f.Name == "xl/sheet.xml" {
				f.UncompressedSize64 = size
			}
			if err := to.Copy(f); err != nil {
				t.Fatal(err)
			}
		}
		to.Close()
		return b.Bytes()
	}
	mustRefuse(t, claiming(4<<30), "256 MB once it is unpacked")
	mustRefuse(t, claiming(100), "damaged") // it holds more than it says
	long := "<si><t>" + strings.Repeat("x", 30_000) + "</t></si>"
	mustRefuse(t, parts{strings: long, rows: strings.Repeat(`<row><c t="s"><v>0</v></c></row>`, 10_000)}.zipped(), "256 MB of text")
	mustRefuse(t, parts{strings: "<si><t>" + strings.Repeat("x", 2*maxTokenBytes) + "</t></si>"}.zipped(), "too long")
}

func FuzzWorkbook(f *testing.F) {
	f.Add(`"A-"000;@`, `<si><t>a_x000D_<![CDATA[b]]></t></si>`,
		`<row r="2"><c r="B2"><v>42</v></c><c t="s"><v>0</v></c></row><row><c t="d"><v>2026-04-03T01:00</v></c></row><mergeCell ref="B2:B9"/>`)
	f.Fuzz(func(t *testing.T, code, shared, rows string) {
		styles := `<numFmts><numFmt numFmtId="164" formatCode='` + code + `'/></numFmts><cellXfs><xf numFmtId="164"/></cellXfs>`
		sound(t, parts{styles: styles, strings: shared, rows: rows}.zipped())
	})
}

func BenchmarkFiftyThousandRows(b *testing.B) {
	table := Table{Name: "list"}
	for i := range 20 {
		table.Columns = append(table.Columns, Column{fmt.Sprint("column ", i), Kind(i % 3)})
	}
	for n := range 50_000 {
		var row []string
		for _, c := range table.Columns {
			row = append(row, []string{fmt.Sprint("Notebook ", n), fmt.Sprintf("EUR %d.50", n), "2026-04-03"}[c.Kind])
		}
		table.Rows = append(table.Rows, row)
	}
	for format, write := range writers(b) {
		var data []byte
		b.Run("write "+format, func(b *testing.B) {
			for b.Loop() {
				data = write(table)
			}
		})
		b.Run("read "+format, func(b *testing.B) {
			for b.Loop() {
				mustRead(b, data)
			}
		})
	}
}
