package store

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

const fullSettings = `retention: 90d
max_size: 20GiB
remote:
  write: https://metrics.example/push?sesame
  query: https://metrics.example/prometheus
  username: warren
  password: sesame
recordings: 730d
`

func TestSettingsAreReadAsSavedAndShownWithoutSecrets(t *testing.T) {
	crlf := strings.ReplaceAll(fullSettings, "\n", "\r\n")
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(crlf)
	for _, file := range []string{fullSettings, "\ufeff" + crlf, utf16, "---\n" + fullSettings + "\t\n---\n"} {
		s, err := ParseSettings([]byte(file))
		if err != nil || s.Remote.Password != "sesame" {
			t.Fatalf("%q gave %+v, %v", file, s, err)
		}
		summary, shown, err := s.Describe()
		if err != nil || shown != strings.ReplaceAll(fullSettings, "sesame", hiddenSecret) || strings.Contains(strings.Join(summary, ""), "sesame") {
			t.Errorf("shown as %q, %q, %v", summary, shown, err)
		}
	}
}

func TestBadSettings(t *testing.T) {
	for file, want := range map[string]string{
		"remote: {write: 'http://a.example', primary: true}": "both write and query",
		"remote: {primary: false}":                           "remove the line",
		"remote: {write: 'http://a.example', query: 'http://a.example', tenant: a|b, primary: true}": "one tenant",
		"retention: 30":                            "such as 90d",
		"```yaml":                                  "code fence",
		"retention:\u00a01d":                       "non-breaking space",
		"retention: 6m":                            "between 1d and 10y",
		"retention: 1d\nretention: 2d":             "line 2: retention is set twice",
		"recordings: 36h":                          "whole days",
		"recordings: 0d":                           "neither audit",
		"retension: 1d":                            `unknown key "retension"`,
		"max_size: 1MB":                            "at least 256MiB",
		"remote:\n\twrite: x":                      "line 2: this line is indented with a tab",
		"remote: http://a.example":                 "key: value",
		"remote: {write: a.example}":               "https:// or http://",
		"remote: {write: 'http://a:b@a.example'}":  "not in the URL",
		"remote: {write: 'http://[fe80::1]/push'}": "link-local",
		"remote: {password: <secret>}":             "put the real one",
		"remote: {tenant: a}":                      "needs a URL",
		"retention: 1d\n---\nretention: 2d":        "line 2: a second YAML document",
		"remote: {password: *sesame}":              "names no anchor",
		strings.Repeat("#", 1<<20):                 "larger than 64 KiB",
	} {
		if _, err := ParseSettings([]byte(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.50q gave %v, want %q", file, err, want)
		}
	}
}

func FuzzSettings(f *testing.F) {
	f.Add([]byte(fullSettings))
	f.Fuzz(func(t *testing.T, file []byte) {
		s, err := ParseSettings(file)
		if err != nil {
			return
		}
		_, shown, err := s.Describe()
		if err != nil {
			t.Fatal(err)
		}
		if again, err := ParseSettings([]byte(shown)); !strings.Contains(shown, hiddenSecret) && (err != nil || again != s) {
			t.Errorf("%q was read back as %+v, %v", shown, again, err)
		}
	})
}
