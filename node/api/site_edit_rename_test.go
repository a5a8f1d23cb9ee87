package api

import (
	"slices"
	"testing"

	warrenv1 "warren/api/warren/v1"
)

// Earlier versions only warned of a second spelling.
func TestTwoSpellingsWorkAndCanBeMerged(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"Zürich", "zurich"} {
		for _, verb := range []string{"device set", "sites rename"} {
			w, s, _ := editing(t)
			w.memberAt("gw", "gateway", "Zürich")
			w.memberAt("desk", "device", "zurich")
			w.mustEditSite(addLAN + `site: "` + name + `"`)
			if err := checkSpelling(w.log(), w.log(), name); err != nil {
				t.Errorf("an invite for %s: %v", name, err)
			}
			edit := &warrenv1.RecordEdit{Devices: []string{"gw", "desk"}, Site: &name}
			if verb == "sites rename" {
				w.mustEditSite(`site: "zurich" rename: "` + name + `"`)
			} else if _, err := s.Change(by(t.Context(), 0), &warrenv1.ChangeRecordsRequest{Edit: edit}); err != nil {
				t.Fatal(err)
			}
			if got := spellings(w.log(), name); !slices.Equal(got, []string{name, name, name}) {
				t.Errorf("after %s to %s, the site and its members have %q", verb, name, got)
			}
		}
	}
}
