package update

import (
	"os"
	"strings"
	"testing"

	"warren/internal/small"
)

func TestWhoTakesTheSmallPackage(t *testing.T) {
	full := Package{Version: "1.1", Arch: "amd64", Format: formatDeb, Sum: strings.Repeat("a", 64), Size: 2}
	device := Package{Version: "1.1", Arch: "amd64", Format: formatDeb, Sum: strings.Repeat("b", 64), Size: 1, Small: true}
	for name, c := range map[string]struct {
		small, fetched bool
		given          []Package
		want           *Package
	}{
		"a small device stays small":         {small: true, given: []Package{full, device}, want: &device},
		"a small device can take the full":   {small: true, given: []Package{full}, want: &full},
		"a small gateway becomes full":       {small: true, fetched: true, given: []Package{full, device}, want: &full},
		"a small gateway keeps its programs": {small: true, fetched: true, given: []Package{device}},
		"a full machine stays full":          {given: []Package{device, full}, want: &full},
		"a full machine refuses the small":   {given: []Package{device}},
	} {
		h := host{root: t.TempDir(), arch: "amd64", isSmall: c.small}
		if c.fetched {
			must(t, os.MkdirAll(small.Folder(h.path(defaultStateDir)), 0o700))
		}
		action, err := Request(c.given, false)
		must(t, err)
		r, err := parseRequest(action)
		must(t, err)
		got, refusal := h.choosePackage(installation{version: "v1.0", format: formatDeb, packageVersion: "1.0"}, r)
		if c.want == nil && (refusal == nil || !strings.Contains(refusal.Reason, "needs the full package")) {
			t.Errorf("%s: it takes %v, and the refusal is %v", name, got, refusal)
		}
		if c.want != nil && (got == nil || *got != *c.want) {
			t.Errorf("%s: it takes %v: %v", name, got, refusal)
		}
	}
}
