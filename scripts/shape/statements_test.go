package main

import (
	"go/parser"
	"go/token"
	"strings"
	"testing"
)

func TestStatements(t *testing.T) {
	t.Parallel()
	tests := map[string]string{
		"if err := f(); err != nil {}":           "",
		"if v, ok := m[k]; ok { use(v) }":        "",
		"if s.n, err = f(); err != nil {}":       "",
		"if got, want := f(), 1; got != want {}": "",
		"if m[k]++; m[k] > 3 {}":                 "",
		"if s.a = f(); s.a.ready() {}":           "",
		"switch n := f(); { case n > 0: }":       "",
		"switch v := f(); v.(type) {}":           "",
		"for start := now(); !done(); {}":        "",
		"a, b = 1, 2":                            "",
		"a, b, c := f()":                         "",
		"a, b, c = b, c, a":                      "",

		"if s.changed = false; news {}":     hiddenEffect,
		"if s.a = 1; s.b {}":                hiddenEffect,
		"if n = 1; s.n > 0 {}":              hiddenEffect,
		"if a, b = 1, f(); b {}":            hiddenEffect,
		"if n++; done {}":                   hiddenEffect,
		"if f(); done {}":                   hiddenEffect,
		"if _ = f(); done {}":               hiddenEffect,
		"if v := f(); done { use(v) }":      hiddenEffect,
		"if a {} else if n = 0; b {}":       hiddenEffect,
		"switch n = 0; { case a: use(n) }":  hiddenEffect,
		"switch f(); v.(type) {}":           hiddenEffect,
		"a, b, c := 1, 2, 3":                tooManyValues,
		"a, b, c = b, a, 0":                 tooManyValues,
		"var a, b, c = 1, 2, 3":             tooManyValues,
		"for a, b, c := 1, 2, 3; a < b; {}": tooManyValues,
		"go func() { a, b, c = 1, 2, 3 }()": tooManyValues,
	}
	for statement, want := range tests {
		fset := token.NewFileSet()
		tree, err := parser.ParseFile(fset, "a.go", "package a; func _() { "+statement+" }", 0)
		if err != nil {
			t.Fatal(err)
		}
		var r report
		r.statements("a.go", fset, tree)
		if got := strings.TrimPrefix(strings.Join(r.findings, "\n"), "a.go:1: "); got != want {
			t.Errorf("%s: the finding is %q, want %q", statement, got, want)
		}
	}
}
