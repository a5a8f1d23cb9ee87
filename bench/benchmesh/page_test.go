package benchmesh

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestAPageSaysWhichTargetsAreMet(t *testing.T) {
	p := &Page{}
	p.TargetSection("Targets", "")
	p.AtMost("100% load", "%.1f %% of a core", 5, 5)
	p.AtMost("memory", "%.0f MB", 81, 80)
	p.TargetSection("Search", "In memory.")
	p.Under("by name", "%.0f ms", 59, 60)
	p.Under("by site", "%.0f ms", 60, 60)
	path := filepath.Join(t.TempDir(), "page.md")
	if err := WritePage(path, p.String()); err != nil {
		t.Fatal(err)
	}
	const want = `
## Targets

| | measured | target | |
|---|--:|--:|---|
| 100% load | 5.0 % of a core | at most 5.0 % of a core | met |
| memory | 81 MB | at most 80 MB | **missed** |

## Search

In memory.

| | measured | target | |
|---|--:|--:|---|
| by name | 59 ms | under 60 ms | met |
| by site | 60 ms | under 60 ms | **missed** |
`
	got, err := os.ReadFile(path)
	if diff := cmp.Diff(want, string(got)); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
}

func TestANewPageSaysWhenAndWhereItWasMeasured(t *testing.T) {
	got := NewPage("Fleet benchmarks", "bench-fleet", "the load generator shares").String()
	want := "^# Fleet benchmarks\n\n`make bench-fleet` wrote this page on [0-9-]{10}, on [0-9]+ cores \\(.+\\) that the load generator shares.\n$"
	if !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("the page begins with %q", got)
	}
}
