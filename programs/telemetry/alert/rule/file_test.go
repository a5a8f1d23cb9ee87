package rule

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/text/encoding/unicode"
)

const small = "groups:\n  - name: büro\n    rules:\n      - alert: Down\n        expr: warren_up == 0\n"

func TestFilesAreReadAsEditorsSaveThem(t *testing.T) {
	windows := strings.ReplaceAll(small, "\n", "\r\n")
	files := []string{"\ufeff" + windows, strings.ReplaceAll(small, "\n", "\r")}
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		file, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(windows)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	for _, file := range files {
		if f, err := Parse([]byte(file)); err != nil || f.Text != small || len(f.Rules) != 1 {
			t.Errorf("%q: %v, %v", file, f, err)
		}
	}
}

func TestFaultyFilesAreRefusedWithTheCause(t *testing.T) {
	edit := func(old, with string) string { return strings.Replace(small, old, with, 1) }
	for want, file := range map[string]string{
		"the file is empty":                          "# nothing\n",
		"file of Prometheus Alertmanager, not a":     "route: {receiver: a}\nreceivers: [{name: a}]",
		"the file has no groups":                     "groups:\n",
		"line 3: this line is indented with a tab":   edit("    rules", "\trules"),
		"line 1: this line is a Markdown code fence": "```yaml\n" + small + "```\n",
		"line 5: this line has a non-breaking space": edit("expr: ", "expr:\u00a0"),
		"line 3: this line has a non-breaking space": edit("    rules", "\u00a0\u00a0rules"),
		"line 1: the file is not UTF-8":              strings.Join(strings.Split(small, ""), "\x00"),
		"line 2: the file is not UTF-8":              edit("ü", "\xfc"),
		`line 5: unknown key "exp"`:                  edit("expr", "exp"),
		`line 5: group "büro", rule 1, "Down"`:       edit("== 0", "=="),
		"line 4: expected a list":                    edit("- alert", "  alert"),
		"range vector, not an instant vector":        edit(" == 0", "[5m]"),
		`function "nope" not defined`:                small + "        annotations: {a: '{{ nope }}'}\n",
		"line 7: expected text; put it in quot":      small + "        annotations:\n          a: {{ $value }}\n",
		`line 6: unknown unit " minutes"`:            small + "        for: 5 minutes\n",
		"second YAML document":                       small + "---\n" + small,
		"larger than 256 KiB":                        small + strings.Repeat("#", MaxFileSize),
		"more than 1000 rules":                       small + strings.Repeat("      - {alert: A, expr: a}\n", maxRules),
		"longer than 16 KiB":                         edit("0", strings.Repeat("(", maxExpressionBytes)),
	} {
		if _, err := Parse([]byte(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestLikelyMistakesAreWarnedOf(t *testing.T) {
	for file, want := range map[string][]string{
		Defaults: nil,
		"groups: [{name: a, rules: [{alert: Down, expr: warren_up, labels: {severity: '{{ $labels.site }}'}}]}]": nil,
		"groups: [{name: a, rules: [{alert: Down, expr: warren_up, labels: {severity: critcal}}]}]": {
			`rule "Down" has the severity "critcal"; the usual ones are critical, warning and info`,
		},
		strings.Replace(small, "warren_up", "warren_upp", 1): {
			`rule "Down" reads warren_upp, which no machine reports`,
			"no alert reads warren_up: this file replaces the default rules, so machines that are down will not be reported",
		},
	} {
		f, err := Parse([]byte(file))
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, f.Warnings()); diff != "" {
			t.Error(diff)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(small))
	f.Fuzz(func(t *testing.T, content []byte) {
		file, err := Parse(content)
		if err != nil {
			return
		}
		if again, err := Parse([]byte(file.Text)); err != nil || len(again.Rules) != len(file.Rules) {
			t.Errorf("the text that is shown reads differently: %v", err)
		}
	})
}
