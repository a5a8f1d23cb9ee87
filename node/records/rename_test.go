package records_test

import (
	"slices"
	"strings"
	"testing"

	"warren/node/host/hosttest"
	"warren/node/records"
)

func TestARenameBreaksOnlyATextThatComparesWithTheOldName(t *testing.T) {
	site := records.Rename{IsSite: true, Old: []string{"acme/Quay (2)"}, New: "acme/Pier", Customer: "acme"}
	machine := records.Rename{Old: []string{"web"}, New: "shop"}
	for text, want := range map[string][2]bool{
		`site:Quay (2)`:                                  {true, false},
		`device.site == "acme/Quay (2)"`:                 {true, false},
		`device.site in ["Bern", 'acme/Quay (2)']`:       {true, false},
		`device.site in ["acme/Quay (2)", "acme/Pier"]`:  {false, false},
		`device.name == "web"`:                           {false, true},
		`warren_up{device=~"db|web"} == 0`:               {false, true},
		`expr: "warren_up{device!=\"web\"}"`:             {false, true},
		`warren_up{device=~"web|shop"} == 0`:             {false, false},
		`device.name == "web-2" || "web" in device.tags`: {false, false},
		`web`: {false, false},
	} {
		if got := [2]bool{site.Breaks(text), machine.Breaks(text)}; got != want {
			t.Errorf("%s: got %v", text, got)
		}
	}
}

func TestASelectorKeepsAnOldNameThatAnotherSiteHasToo(t *testing.T) {
	w := hosttest.New(t)
	w.MemberAt("desk", "device", "Quay")
	r := records.Rename{IsSite: true, Old: []string{"acme/Quay"}, New: "acme/Pier", Customer: "acme"}.In(w.Log())

	for words, want := range map[string]string{
		"site:acme/Quay tag:Quay":       "site:acme/Pier tag:Quay",
		"site:Quay":                     "site:Quay site:acme/Pier",
		"site:acme/Quay site:acme/Pier": "site:acme/Pier",
		"site:bolt/Quay Quay":           "site:bolt/Quay Quay",
	} {
		if got, changed := r.InSelector(strings.Fields(words)); !slices.Equal(got, strings.Fields(want)) || changed != (words != want) {
			t.Errorf("%s: got %q, %t", words, got, changed)
		}
	}
}
