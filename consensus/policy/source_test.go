package policy

import (
	"fmt"
	"testing"

	agentlessv1 "warren/api/warren/agentless/v1"
)

func TestOnlyItsNameAndTagsSelectASource(t *testing.T) {
	p, err := Parse([]byte(`{"grants": [
		{"src": ["*"], "dst": ["*", "role:device"], "verbs": ["shell"]},
		{"src": ["anna"], "dst": ["ups"], "verbs": ["run"]},
		{"src": ["ben"], "dst": ["tag:power"], "verbs": ["view"]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	ups := &agentlessv1.Source{Name: "ups", Tags: []string{"power"}}
	for name, want := range map[string]string{"anna": "[run]", "ben": "[view]", "cleo": "[]"} {
		if got := fmt.Sprint(p.OnSource(name, false, ups)); got != want {
			t.Errorf("%s has %s, want %s", name, got, want)
		}
	}
	if without, with := p.Warnings(Directory{}), p.Warnings(Directory{}, ups); len(without)-len(with) != 2 {
		t.Errorf("the warnings are %v without the source, and %v with it", without, with)
	}
}
