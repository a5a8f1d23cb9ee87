package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAURLIsReadAsPeopleSaveIt(t *testing.T) {
	const url = "https://hooks.example/a?token=hunter2"
	for text, refusal := range map[string]string{
		url + "\n   \n":                     "",
		"\r\n\t" + url + " \r\n\r\n":        "",
		`"` + url + `" ` + "\r\n":           "",
		"\ufeff<" + url + ">\u200b\u00a0\r": "",
		" \n \n":                            "url.txt",
		url + "\n" + url + "\n":             "url.txt has 2 lines",
		"URL: " + url:                       "url.txt holds no URL",
		url + " # for the desk":             "url.txt holds no URL, or more",
	} {
		file := filepath.Join(t.TempDir(), "url.txt")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		got, err := new(app).readURL(file)
		switch {
		case refusal == "" && string(got) != url:
			t.Errorf("%q is read as %q, %v", text, got, err)
		case refusal != "" && (err == nil || !strings.Contains(err.Error(), refusal) || strings.Contains(err.Error(), "hunter2")):
			t.Errorf("%q gives the error %v", text, err)
		}
	}

	file := filepath.Join(t.TempDir(), "url.txt")
	if err := os.WriteFile(file, []byte(url+"'"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := new(app).readURL(file); string(got) != url+"'" {
		t.Errorf("a URL that ends in a quote is read as %q, %v", got, err)
	}
}
