package transfer

import (
	"strings"
	"testing"
)

func TestParseOnWindows(t *testing.T) {
	for operand, want := range map[string]string{
		`C:\x`:              "||C:/x",
		`c:x`:               "||c:x",
		`\\nas\share\x`:     "||//nas/share/x",
		`.\a b\c`:           "||./a b/c",
		`desk:Desktop\x`:    "|desk|Desktop/x",
		`desk:~\x`:          "|desk|x",
		`CORP\anna@desk:D:`: `CORP\anna|desk|D:`,
	} {
		l, err := Parse(operand)
		if got := l.User + "|" + strings.Join(l.Devices, "+") + "|" + l.Path; err != nil || got != want {
			t.Errorf("%q is %q (%v), want %q", operand, got, err, want)
		}
	}
}
