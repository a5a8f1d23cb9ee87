package nesting_test

import (
	"errors"
	"strings"
	"testing"

	"warren/internal/nesting"
)

func TestJSON(t *testing.T) {
	deepest := strings.Repeat("[", nesting.MaxDepth)
	for text, want := range map[string]error{
		deepest:                              nil,
		deepest + "{":                        nesting.ErrTooDeep,
		`["]]]]",` + deepest:                 nesting.ErrTooDeep,
		`{"a": "\"[` + deepest + `"}`:        nil,
		"[" + strings.Repeat("0,", 99):       nil,
		"[" + strings.Repeat("0,", 100):      nesting.ErrTooWide,
		`"` + strings.Repeat(",", 200) + `"`: nil,
	} {
		if err := nesting.CheckJSON([]byte(text), 100); !errors.Is(err, want) {
			t.Errorf("%s gives %v, want %v", text, err, want)
		}
	}
}

func TestXML(t *testing.T) {
	nested := func(tag string, depth int) string { return strings.Repeat(tag, depth) + strings.Repeat("</a>", depth) }
	for text, want := range map[string]error{
		nested("<a>", nesting.MaxDepth):                            nil,
		nested("<a>", nesting.MaxDepth+1):                          nesting.ErrTooDeep,
		nested(`<a b="/>"><!--</a>-->`, nesting.MaxDepth+1):        nesting.ErrTooDeep,
		"<a>" + strings.Repeat("<b/>", 99) + "</a>":                nil,
		"<a>" + strings.Repeat("<b/>", 100) + "</a>":               nesting.ErrTooWide,
		"<a" + strings.Repeat(` b=""`, 101) + "/>":                 nesting.ErrTooWide,
		"<a" + strings.Repeat(` b=""`, 200_000):                    nesting.ErrTooWide,
		"<a>" + strings.Repeat("a=b ", 1000) + "</a>":              nil,
		`<?xml version="1.0" encoding="utf-16"?><a xmlns="b"></a>`: nil,
	} {
		if err := nesting.XML([]byte(text), 100).Decode(&struct{}{}); !errors.Is(err, want) {
			t.Errorf("%.80s gives %v, want %v", text, err, want)
		}
	}
}
