package job_test

import (
	"slices"
	"strings"
	"testing"
	"unicode"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

func TestRevealSpellsOutWhatAScreenHides(t *testing.T) {
	for text, want := range map[string]string{
		"\tcafé 日本":                         "\tcafé 日本",
		"rm -rf /\recho fine":               "rm -rf /<U+000D>echo fine",
		"\x1b[8mhidden":                     "<U+001B>[8mhidden",
		"a\u202eb\u200bc\u2028":             "a<U+202E>b<U+200B>c<U+2028>",
		"\u3164\ufe0f\U000e0041\u00a0":      "<U+3164><U+FE0F><U+E0041><U+00A0>",
		"a \u05d0 > b":                      "a <U+05D0> > b",
		"\xff":                              "<0xFF>",
		"a" + strings.Repeat(" ", 99) + "b": "a<99 blanks>b",
	} {
		if got := job.Reveal(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestPartsShowEveryField(t *testing.T) {
	script := &jobv1.Script{Name: "fix.sh", Args: []string{"a b"}, Text: []byte("one\n\n\n\ntwo")}
	spec := &jobv1.Spec{
		Work: &jobv1.Work{
			What: &jobv1.Work_Script{Script: script}, Parameters: map[string]string{"LD_PRELOAD": "x\ny"},
			Undo: &jobv1.Undo{AfterSeconds: 60, Script: &jobv1.Script{Text: []byte("back\n")}},
		},
		Terms:   &jobv1.Terms{Retries: 2, Rollout: &jobv1.Rollout{Rings: []*jobv1.Amount{{Count: 1}, {Percent: 50}}}},
		Expires: 1_900_000_000_000,
	}

	var got []string
	for _, part := range job.Parts(spec) {
		got = append(got, part.GetName()+": "+strings.Join(part.GetLines(), "; "))
	}
	want := []string{
		`script: name: fix.sh; arguments: "a b";   1 | one;   2 | ;   5 | two`,
		`parameters: LD_PRELOAD="x\ny"`,
		"terms: rollout.rings.count: 1; rollout.rings.percent: 50; retries: 2; expires: 2030-03-17T17:46:40Z",
		"undo: after_seconds: 60;   1 | back",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	// Whoever adds a field to the work has to show it in Parts.
	if work, script := spec.GetWork().ProtoReflect().Descriptor(), script.ProtoReflect().Descriptor(); work.Fields().Len() != 6 || script.Fields().Len() != 4 {
		t.Error("the work has a field that an approver is not shown")
	}
}

func FuzzReveal(f *testing.F) {
	f.Add("a\x1b[2K\u202e\xff \t b")
	f.Fuzz(func(t *testing.T, text string) {
		if got := job.Reveal(text); strings.ContainsFunc(got, func(r rune) bool { return r != '\t' && !unicode.IsPrint(r) }) {
			t.Errorf("%q gives %q", text, got)
		}
	})
}
