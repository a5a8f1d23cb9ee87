package wua

import (
	"fmt"
	"strings"
	"testing"
)

func TestPending(t *testing.T) {
	var got []string
	for _, u := range Pending([]Update{
		{Articles: []string{"1"}, Title: "cumulative", Categories: []string{strings.ToUpper(SecurityUpdates)}},
		{Articles: []string{"2"}, Title: ".NET", Severity: "Important"},
		{ID: "AB-CD", Title: "signatures", Severity: "Unspecified"},
		{Title: "preview", Optional: true},
		{Title: "installed", Staged: true},
		{Title: "Windows 11", Categories: []string{Upgrades}},
	}) {
		got = append(got, fmt.Sprintf("%s %s %t %s", u.GetName(), u.GetAvailable(), u.GetSecurity(), u.GetUrgency()))
	}
	if got, want := strings.Join(got, "|"), "KB1 cumulative true |KB2 .NET true high|ab-cd signatures false "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestASearchAsksForOptionalUpdatesWhereTheAgentKnowsThem(t *testing.T) {
	const both = "(A=1 and DeploymentAction='Installation') or (A=1 and DeploymentAction='OptionalInstallation')"
	for _, c := range []struct {
		first error
		asked string
		fails bool
	}{
		{nil, both, false},
		{fmt.Errorf("call Search: %w", errInvalidCriteria), both + "|A=1", false},
		{ErrBusy, both, true},
	} {
		var asked []string
		_, err := SearchAll("A=1", func(criteria string) ([]Update, error) {
			if asked = append(asked, criteria); len(asked) == 1 {
				return nil, c.first
			}
			return nil, nil
		})
		if got := strings.Join(asked, "|"); got != c.asked || (err != nil) != c.fails {
			t.Errorf("after %v: asked %q, and got %v", c.first, got, err)
		}
	}
}
