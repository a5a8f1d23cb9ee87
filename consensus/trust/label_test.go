package trust_test

import (
	"strings"
	"testing"

	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Labels are keys in signed chains: none of these may ever change.
func TestSiteLabel(t *testing.T) {
	for name, want := range map[string]string{
		"": "", "Paris Nord": "paris-nord", " paris__NORD (2) ": "paris-nord-2", "Zürich": "zurich", "Zu\u0308rich": "zurich",
		"Gießen–Süd": "giessen-sud", "Łódź": "lodz", "Plzeň": "plzen", "İzmir": "izmir", "Timișoara": "timisoara", "Győr": "gyor",
		"東京": "site-130016", "東京 1": "1-0dde9b", "?": "site-8a8de8",
		strings.Repeat("a", 62) + " b": strings.Repeat("a", 62),
	} {
		if got := trust.SiteLabel(name); got != want {
			t.Errorf("%q has the label %q, want %q", name, got, want)
		}
	}
}

func FuzzSiteLabel(f *testing.F) {
	for _, name := range []string{"-", "Àſ×", "\xff", "\u0308", strings.Repeat("ß-", 60) + "я"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if label := trust.SiteLabel(name); name != "" && (!identity.ValidName(label) || trust.SiteLabel(label) != label) {
			t.Errorf("%q has the label %q", name, label)
		}
	})
}
