package sites

import (
	"slices"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/node/caller"
	"warren/node/records"
)

// Earlier versions only warned of a second spelling.
func TestTwoSpellingsWorkAndCanBeMerged(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"Zürich", "zurich"} {
		for _, verb := range []string{"device set", "sites rename"} {
			w, s, _ := editing(t)
			w.MemberAt("gw", "gateway", "Zürich")
			w.MemberAt("desk", "device", "zurich")
			w.mustEditSite(addLAN + `site: "` + name + `"`)
			if err := records.CheckSpelling(w.Log(), w.Log(), name); err != nil {
				t.Errorf("an invite for %s: %v", name, err)
			}
			edit := &warrenv1.RecordEdit{Devices: []string{"gw", "desk"}, Site: &name}
			if verb == "sites rename" {
				w.mustEditSite(`site: "zurich" rename: "` + name + `"`)
			} else if _, err := s.Change(caller.As(t.Context(), 0), &warrenv1.ChangeRecordsRequest{Edit: edit}); err != nil {
				t.Fatal(err)
			}
			site, _ := w.Log().Site(name)
			got := []string{site.Name}
			for _, d := range records.MembersAt(w.Log(), site.Label) {
				got = append(got, d.Site)
			}
			if !slices.Equal(got, []string{name, name, name}) {
				t.Errorf("after %s to %s, the site and its members have %q", verb, name, got)
			}
		}
	}
}
