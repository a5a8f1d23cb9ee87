package transfer

import (
	"slices"
	"strings"
	"testing"

	"warren/node/fault"
)

// operands maps to "user|devices|path", or to nothing for an invalid one.
var operands = map[string]string{
	"a":                        "||a",
	"./a:b":                    "||./a:b",
	":a":                       "||:a",
	"me@home":                  "||me@home",
	"web-1:":                   "|web-1|.",
	"web-1:~":                  "|web-1|.",
	"web-1:~//a/":              "|web-1|a/",
	"web-1:a@b:c,d":            "|web-1|a@b:c,d",
	"a@corp@web-1:/x":          "a@corp|web-1|/x",
	"root@[fd7a::5],web-2:/x":  "root|fd7a::5+web-2|/x",
	"tag:web:":                 "|tag:web|.",
	"site:New York,tag:b,c:/x": "|site:New York+tag:b+c|/x",
	`CORP\anna b@desk:C:\a\b`:  `CORP\anna b|desk|C:/a/b`,
	`tag:desks:\\nas\a`:        "|tag:desks|//nas/a",
	"site:notes":               "|site|notes",
	"site:/a:b":                "|site|/a:b",
	"":                         "",
	"@web-1:":                  "",
	"root@:x":                  "",
	"a,,b:x":                   "",
	"[fd7a::5:x":               "",
	"[fd7a::5]":                "",
}

func TestParse(t *testing.T) {
	for operand, want := range operands {
		l, err := Parse(operand)
		got := l.User + "|" + strings.Join(l.Devices, "+") + "|" + l.Path
		if fault.KindOf(err) == fault.Invalid {
			got = ""
		}
		if got != want {
			t.Errorf("%q is %q (%v), want %q", operand, got, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for operand := range operands {
		f.Add(operand)
	}
	f.Fuzz(func(t *testing.T, operand string) {
		if l, err := Parse(operand); err == nil && (l.Path == "" || slices.Contains(l.Devices, "")) {
			t.Errorf("%q is %+v", operand, l)
		}
	})
}
