package sheet

import (
	"archive/zip"
	"bytes"
	"encoding/csv"
	"encoding/xml"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

func writers(t testing.TB) map[string]func(Table) []byte {
	return map[string]func(Table) []byte{"csv": Table.CSV, "xlsx": func(table Table) []byte {
		data, err := table.XLSX()
		if err != nil {
			t.Fatal(err)
		}
		return data
	}}
}

func awkward() Table {
	return Table{"components", []Column{{"id", Text}, {"text", Text}, {"bought", Date}, {"cost", Number}, {"=extra", Text}}, [][]string{
		{"r1", "000417", "2024-02-29", "EUR 1299.00", "17.10"},
		{"r2", "=1+1", "1900-01-15", "GBP -0.05", "+1 202 555 0101"},
		{"r3", "8949000000001234567", "", "JPY 1200", "12E4567"},
		{"r4", "Łódź, 東京 \"27\"\nsecond line", "2068-12-31", "KWD 1.250", "a;=2+2"},
		{"r5", "'=x", "soon", "25", "<b>&amp;_x0041_"},
		{"r6", "1.23E+11", "", "0", "#N/A"},
		{"r7", "@SUM(1)", "", "", "1/2"},
	}}
}

func cellsOf(t *testing.T, data []byte) (rows [][]string) {
	t.Helper()
	lines := mustRead(t, data).Sheets[0].Lines
	for _, l := range lines {
		row := make([]string, len(lines[0].Cells))
		for i, c := range l.Cells {
			row[i] = c.WithCurrency()
		}
		rows = append(rows, row)
	}
	return rows
}

func readsBack(t *testing.T, table Table) {
	t.Helper()
	for format, write := range writers(t) {
		if diff := cmp.Diff(slices.Concat([][]string{table.headings()}, table.Rows), cellsOf(t, write(table))); diff != "" {
			t.Fatalf("%s: %s", format, diff)
		}
	}
	// Wherever a spreadsheet may split the file, no formula begins.
	if found := regexp.MustCompile(`[;\t\n]"*[=+@]`).Find(table.CSV()); found != nil {
		t.Fatalf("%q is not guarded in %q", found, table.CSV())
	}
}

func TestWhatIsWrittenReadsBack(t *testing.T) {
	readsBack(t, awkward())
	random := rand.New(rand.NewPCG(3, 4))
	pieces := strings.Split("'|'|=|+|-|@|＝|\"|;|,|\t|\n| |0|1|42|.|E+|e|/|#|a|ü|_x0041_|_|<|&|sep=|[|\u200d", "|")
	table := awkward()
	for range 3000 {
		row := []string{"r", "", "", "", ""}
		for i := 1; i < len(row); i++ {
			for range random.IntN(6) {
				row[i] += pieces[random.IntN(len(pieces))]
			}
			row[i] = normaliseText(row[i])
		}
		table.Rows = append(table.Rows, row)
	}
	readsBack(t, table)
}

func FuzzWrite(f *testing.F) {
	f.Add("'=1;'+2", "EUR 1.00")
	f.Fuzz(func(t *testing.T, a, b string) {
		a, b = normaliseText(strings.ToValidUTF8(a, "")), normaliseText(strings.ToValidUTF8(b, ""))
		if strings.ContainsFunc(a+b, func(r rune) bool { return r < ' ' && r != '\n' && r != '\t' }) || len(a+b) > maxCellText {
			return // no row holds these
		}
		table := awkward()
		table.Rows = append(table.Rows, []string{"r", a, b, b, a})
		readsBack(t, table)
	})
}

func TestAWorkbookIsWellFormedAndTyped(t *testing.T) {
	data := writers(t)["xlsx"](awkward())
	if got, want := shown(Sheet{Lines: mustRead(t, data).Sheets[0].Lines[1:2]}), "2:r1|000417|2024-02-29<d>|EUR 1299.00<n>|17.10"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	archive, _ := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	for _, f := range archive.File {
		r, _ := f.Open()
		text, _ := io.ReadAll(r)
		if err := xml.Unmarshal(text, new(struct{})); err != nil {
			t.Errorf("%s: %v", f.Name, err)
		}
	}
	if _, err := (Table{"t", []Column{{Heading: "note"}}, [][]string{{strings.Repeat("x", maxCellText+1)}}}).XLSX(); err == nil {
		t.Error("a cell that Excel would cut is written")
	}
}

func TestLinksReadBack(t *testing.T) {
	links := []Link{{"Example Telecom", ""}, {"Sample, Alex [x]", "r0123456789abcdef"}, {"Rack [row 2]", ""}}
	if got := SplitLinks(JoinLinks(links) + " ; "); !slices.Equal(got, links) {
		t.Errorf("%q", got)
	}
}

func TestLibreOfficeOpensBothFormats(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "soffice")
	dir, table := t.TempDir(), awkward()
	for format, write := range writers(t) {
		if err := os.WriteFile(filepath.Join(dir, format+"."+format), write(table), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	convert := func(result string, args ...string) []byte {
		cmd := exec.CommandContext(t.Context(), "soffice", append([]string{"-env:UserInstallation=file://" + dir + "/profile", "--headless"}, args...)...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8")
		said, err := cmd.CombinedOutput()
		data, missing := os.ReadFile(filepath.Join(dir, "out", result))
		if err != nil || missing != nil {
			t.Fatalf("%v, %v: %s", err, missing, said)
		}
		return data
	}
	want := slices.Concat([][]string{table.headings()}, table.Rows)

	// It shows each cell of the workbook as the register has it. The options are comma, quotation mark and UTF-8.
	seen, err := csv.NewReader(bytes.NewReader(convert("xlsx.csv", "--convert-to", "csv:Text - txt - csv (StarCalc):44,34,76", "--outdir", "out", "xlsx.xlsx"))).ReadAll()
	if diff := cmp.Diff(want, seen); err != nil || diff != "" {
		t.Errorf("the workbook: %v %s", err, diff)
	}
	// It works out no formula and drops no digit of the CSV file, so what it saves reads as before.
	if diff := cmp.Diff(want, cellsOf(t, convert("csv.xlsx", "--infilter=CSV:44,34,76", "--convert-to", "xlsx", "--outdir", "out", "csv.csv"))); diff != "" {
		t.Errorf("the CSV file: %s", diff)
	}
}
