package sheet

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"warren/node/fault"
)

// shown has a line as "NUMBER:CELL|CELL", with a cell's kind and marks after it.
func shown(s Sheet) string {
	var lines []string
	for _, l := range s.Lines {
		var cells []string
		for _, c := range l.Cells {
			cells = append(cells, c.WithCurrency()+[]string{"", "<n>", "<d>", "<rounded>", "<error>"}[c.Kind]+map[bool]string{true: "<merged>"}[c.MergedAbove])
		}
		lines = append(lines, fmt.Sprint(l.Number, map[bool]string{true: "h"}[l.Hidden], ":", strings.Join(cells, "|")))
	}
	return strings.Join(lines, " ")
}

func mustRead(t testing.TB, data []byte) *File {
	t.Helper()
	f, err := Read(data)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func mustRefuse(t *testing.T, data []byte, cause string) {
	t.Helper()
	_, err := Read(data)
	if fault.KindOf(err) != fault.Invalid || !strings.Contains(err.Error(), cause) || fault.Of(err).Hint == "" {
		t.Errorf("%.40q: %v, want a refusal with %q and a hint", data, err, cause)
	}
}

func inUTF16(order binary.AppendByteOrder, text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

func TestEncodings(t *testing.T) {
	const text, want = "Name\tOrt\r\n„€“\tKöln\r\n", "1:Name|Ort 2:„€“|Köln"
	var utf32 []byte
	for _, r := range "\ufeff" + text {
		utf32 = binary.LittleEndian.AppendUint32(utf32, uint32(r))
	}
	const windows1252 = "Name\tOrt\r\n\x84\x80\x93\tK\xf6ln\r\n"
	for _, data := range []string{
		text, "\ufeff" + text, "\ufeff\ufeff" + text + "\x1a", strings.Replace(text, "ö", "o\u0308", 1), windows1252,
		inUTF16(binary.LittleEndian, "\ufeff"+text), inUTF16(binary.BigEndian, "\ufeff"+text), string(utf32),
	} {
		if f := mustRead(t, []byte(data)); f.Windows1252 != (data == windows1252) || shown(f.Sheets[0]) != want {
			t.Errorf("%q is %s, in Windows-1252: %t", data, shown(f.Sheets[0]), f.Windows1252)
		}
	}
	mustRefuse(t, []byte(inUTF16(binary.LittleEndian, text)), "neither text")
	mustRefuse(t, []byte(inUTF16(binary.BigEndian, text)), "neither text")
	mustRefuse(t, []byte("\ufeff"+windows1252), "line 2 is not UTF-8")
	mustRefuse(t, []byte(inUTF16(binary.LittleEndian, "\ufeffa,b\r\nc,")+"d"), "line 2 is not UTF-8")
	if got := shown(mustRead(t, []byte(inUTF16(binary.LittleEndian, "\ufeff見本,🙂"))).Sheets[0]); got != "1:見本|🙂" {
		t.Error(got)
	}
}

func TestCSVAsProgramsAndPeopleWriteIt(t *testing.T) {
	for name, c := range map[string][2]string{
		"empty":                {"", ""},
		"line ends":            {"a,b\rc,d\ne,f\r\n\r\ng,h\r\r\ni,j", "1:a|b 2:c|d 3:e|f 5:g|h 6:i|j"},
		"lines in a cell":      {"a;b\r\n\"1\r\n2\r3\";x\r\ny;z", "1:a|b 2:1\n2\n3|x 3:y|z"},
		"empty cells":          {"a;;b;;\n;;;;\n ; c ", "1:a||b 3:|c"},
		"sep":                  {"sep=;\r\na,1,2;b\r\n", "1:a,1,2|b"},
		"quoted sep":           {"\"sep=|\"\na|b", "1:a|b"},
		"inches":               {"a,b\nTV 55\",x\nTV 65\",y", "1:a|b 2:TV 55\"|x 3:TV 65\"|y"},
		"quoted word":          {"a,b\n\"Big\" screen,x\n\"y\",z", "1:a|b 2:\"Big\" screen|x 3:y|z"},
		"undoubled quotes":     {"a,b\n\"the \"big\" one\",x", "1:a|b 2:the \"big\" one|x"},
		"quote after a mark":   {"\ufeff\"a\";\"b\"\n\"1,5\";\"\"\"\"", "1:a|b 2:1,5|\""},
		"spaces":               {"a, b\n1, \"x, y\" ", "1:a|b 2:1|x, y"},
		"titles with commas":   {"Assets, all sites, 2026\nKept by A, B, C\nname;cost\npc;1,5\ntv;2,5", "1:Assets, all sites, 2026 2:Kept by A, B, C 3:name|cost 4:pc|1,5 5:tv|2,5"},
		"title with ;":         {"a; b; c\nname,tag\npc,1", "1:a; b; c 2:name|tag 3:pc|1"},
		"sentences":            {"name;note\npc;a, b, c, d\ntv;e, f, g, h", "1:name|note 2:pc|a, b, c, d 3:tv|e, f, g, h"},
		"lists in a cell":      {"name,tags,site\npc,a;b,x\ntv,c;d,y", "1:name|tags|site 2:pc|a;b|x 3:tv|c;d|y"},
		"one column":           {"name\npc 1\n\"a, b\"", "1:name 2:pc 1 3:a, b"},
		"kept zeros":           {"a,b,c\n=\"0012\",\"=\"\"007\"\"\",'0042", "1:a|b|c 2:0012|007|0042"},
		"apostrophes":          {"'=1+1,'+1 202,'t Hooft,'90s,''=x,=A1", "1:=1+1|+1 202|'t Hooft|'90s|'=x|=A1"},
		"damaged by a sheet":   {"1.23E+11;1,23E+11;12E4567;'1.23E+11;########;#N/A;#1", "1:1.23E+11<rounded>|1,23E+11<rounded>|12E4567|1.23E+11|########<error>|#N/A<error>|#1"},
		"a million empty ones": {"a,b\n" + strings.Repeat(",\n", 1_000_000) + "c,d", "1:a|b 1000002:c|d"},
	} {
		f, err := Read([]byte(c[0]))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := shown(f.Sheets[0]); got != c[1] {
			t.Errorf("%s: %q, want %q", name, got, c[1])
		}
	}
}

func TestWidthCountsEmptyCells(t *testing.T) {
	if l := mustRead(t, []byte("a;b;;\n")).Sheets[0].Lines[0]; l.Width != 4 || len(l.Cells) != 2 {
		t.Errorf("%+v", l)
	}
}

func TestWhatIsNoTableIsRefusedWithAdvice(t *testing.T) {
	const compound = "\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1\x00\x00"
	for data, cause := range map[string]string{
		"a,b\n1,2\n\"open,3\n4,5\n":      "line 3",
		"a,b\n\"open,3\n4,\"five\"\n6,7": "line 2",
		compound:                         ".xls",
		compound + inUTF16(binary.LittleEndian, "EncryptedPackage"): "password",
		"%PDF-1.7\n":                              "PDF",
		"\ufeff\n<!DOCTYPE html><table>":          "web page",
		`[{"name": "pc"}]`:                        "JSON",
		"\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR\x00": "neither text",
		"PK\x03\x04 and no more":                  "cut off",
		string(zipped("mimetype", "application/vnd.oasis.opendocument.spreadsheet")): ".ods",
		string(zipped("Index/Document.iwa", "")):                                     "Numbers",
		string(zipped("xl/workbook.bin", "")):                                        ".xlsb",
		string(zipped("devices.csv", "a,b")):                                         "ZIP archive",
		strings.Repeat(",", MaxColumns) + "x":                                        "1000 columns",
		strings.Repeat("x\n", MaxLines+1):                                            "250000 lines",
	} {
		mustRefuse(t, []byte(data), cause)
	}
	mustRefuse(t, make([]byte, MaxBytes+1), "64 MB")
	if err := (&limitUsage{cells: MaxCells - 5}).addCell(&Line{}, 5, Cell{Text: "x"}); err == nil {
		t.Error("the empty cells before one that holds something do not count")
	}
}

// sound checks what Read promises of any file.
func sound(t *testing.T, data []byte) {
	f, err := Read(data)
	if err != nil {
		if fault.KindOf(err) != fault.Invalid {
			t.Fatal(err)
		}
		return
	}
	for _, s := range f.Sheets {
		last := 0
		for _, l := range s.Lines {
			if l.Number <= last || l.Cell(len(l.Cells)-1).Text == "" {
				t.Fatalf("line %d after line %d has %v", l.Number, last, l.Cells)
			}
			last = l.Number
			for _, c := range l.Cells {
				if c.Text != strings.ToValidUTF8(strings.TrimSpace(c.Text), "") {
					t.Fatalf("the cell %q is not trimmed UTF-8", c.Text)
				}
			}
		}
	}
}

func FuzzCSV(f *testing.F) {
	for _, seed := range []string{"sep=;\r\na;\"b\r\n\"\"\";'=1", "\xff\xfea\x00\t\x00=\xd8", "a,\"b\" c\",=\"01\"\r\x80"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(sound)
}
