package docs

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	// sourceLink matches the link from a row of benchmarks.md to its page and the keys of its lines there.
	sourceLink    = regexp.MustCompile(` \(\[run\]\((measured/\S+) "([^"]+)"\)\)`)
	figurePattern = regexp.MustCompile(`\b(\d+(?:\.(\d+))?)(?: (%|(?:ms|s|[kMG](?:B|bit)(?:/s)?)\b))?`)
)

// figure is a number with its unit. tolerance is the error of rounding it to the digits shown.
type figure struct {
	text, unit       string
	value, tolerance float64
}

func parseFigures(text string) (figures []figure) {
	for _, match := range figurePattern.FindAllStringSubmatch(text, -1) {
		f := figure{text: match[0], unit: match[3], tolerance: 0.5001 / math.Pow10(len(match[2]))}
		f.value, _ = strconv.ParseFloat(match[1], 64)
		if f.unit == "s" {
			f.unit = "ms"
			f.value *= 1000
			f.tolerance *= 1000
		}
		figures = append(figures, f)
	}
	return figures
}

func (f figure) isRoundedFrom(source figure) bool {
	return f.unit == source.unit && math.Abs(f.value-source.value) <= f.tolerance
}

// selectLines returns the lines of a page that contain a key, or are in the section of that name.
func selectLines(page string, keys []string) (lines []string) {
	section := ""
	for line := range strings.Lines(page) {
		if title, ok := strings.CutPrefix(line, "## "); ok {
			section = strings.TrimSpace(title)
		}
		if slices.ContainsFunc(keys, func(key string) bool { return key == section || strings.Contains(line, key) }) {
			lines = append(lines, line)
		}
	}
	return lines
}

// figureRows returns the rows of a text's tables that have a number after their first cell.
func figureRows(text string) []string {
	return regexp.MustCompile(`(?m)^\|[^|\n]*\|.*\d.*$`).FindAllString(text, -1)
}

// compareFigures returns the differences between the README, benchmarks.md and the measured pages.
func compareFigures(readme, summary string, measured map[string]string) (problems []string) {
	_, misses, _ := strings.Cut(summary, "## Missed targets")
	var listedMisses []string
	for _, row := range figureRows(summary) {
		link := sourceLink.FindStringSubmatch(row)
		if link == nil {
			problems = append(problems, "benchmarks.md has a row without a link to its run: "+row)
			continue
		}

		lines := selectLines(measured[link[1]], strings.Split(link[2], "; "))
		source := strings.Join(lines, "")
		_, cells, _ := strings.Cut(row, link[0])
		for _, f := range parseFigures(cells) {
			if !slices.ContainsFunc(parseFigures(source), f.isRoundedFrom) {
				problems = append(problems, fmt.Sprintf("benchmarks.md has %s for %q, but %s has:\n%s", f.text, link[2], link[1], source))
			}
		}
		if strings.Contains(misses, row) {
			listedMisses = append(listedMisses, lines...)
		}
	}

	for name, page := range measured {
		for _, line := range selectLines(page, []string{"**missed**"}) {
			if !slices.Contains(listedMisses, line) {
				problems = append(problems, "benchmarks.md lacks this miss of "+name+": "+line)
			}
		}
	}

	rows := figureRows(sourceLink.ReplaceAllString(summary, ""))
	for _, row := range figureRows(readme) {
		if !slices.Contains(rows, row) {
			problems = append(problems, "the README has a row that benchmarks.md lacks: "+row)
		}
	}
	return problems
}

func TestCopiesOfFiguresMatchTheirRuns(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	measured := map[string]string{}
	paths, _ := filepath.Glob("measured/*.md")
	for _, path := range paths {
		measured[filepath.ToSlash(path)] = read(path)
	}

	readme := read("../README.md")
	if len(figureRows(readme)) == 0 {
		t.Fatal("the README has no table of figures")
	}
	for _, problem := range compareFigures(readme, read("benchmarks.md"), measured) {
		t.Error(problem)
	}
}

func TestAMismatchedFigureIsFound(t *testing.T) {
	const (
		readme  = "| a join | 0.50 s |\n"
		summary = `| a join ([run](measured/a.md "join")) | 0.50 s |` + "\n"
		run     = "| join | 503.9 ms |\n"
	)
	for name, tt := range map[string]struct{ readme, summary, run, want string }{
		"rounded":       {readme, summary, run, ""},
		"in the README": {"| a join | 0.40 s |\n", summary, run, "the README has a row"},
		"a newer run":   {readme, summary, "| join | 507 ms |\n", "has 0.50 s"},
		"another unit":  {readme, summary, "| join | 500 MB |\n", "has 0.50 s"},
		"another row":   {readme, summary, "| join | 2 s |\n| leave | 0.50 s |\n", "has 0.50 s"},
		"no source":     {readme, readme, run, "without a link"},
		"a hidden miss": {readme, summary, "| join | 0.50 s | **missed** |\n", "lacks this miss"},
	} {
		got := strings.Join(compareFigures(tt.readme, tt.summary, map[string]string{"measured/a.md": tt.run}), "\n")
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
