package rule

import (
	"slices"
	"strings"
	"testing"
)

func TestACopyOfOlderDefaultRulesIsStillUnchanged(t *testing.T) {
	diskFull := func(text string) *Rule {
		file, err := Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return file.Rules[slices.IndexFunc(file.Rules, func(r *Rule) bool { return r.Alert == "DiskFull" })]
	}

	original := diskFull(Defaults)
	for summary, want := range map[string]bool{formerDiskSummary: true, "It is full": false} {
		copied := diskFull(strings.Replace(Defaults, original.Annotations["summary"], summary, 1))
		if got := copied.IsCopyOf(original); got != want {
			t.Errorf("with the summary %q: got %v", summary, got)
		}
	}
}
