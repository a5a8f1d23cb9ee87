package main

import (
	"slices"
	"testing"

	warrenv1 "warren/api/warren/v1"
)

func TestForwardOperands(t *testing.T) {
	const spec = "8080:localhost:80"
	for want, args := range map[string][]string{"d": {"-L", spec, "d"}, "e": {"e", "-L", spec}, "fd7a::5": {spec, "fd7a::5"}} {
		cmd := newForward(&app{})
		if err := cmd.ParseFlags(args); err != nil {
			t.Fatal(err)
		}
		if device, specs := forwardOperands(cmd.Flags().Args()); device != want || !slices.Equal(specs, []string{spec}) {
			t.Errorf("%q: %q, %q", args, device, specs)
		}
	}
}

func TestKillFindsForward(t *testing.T) {
	id, err := matchSession([]*warrenv1.Session{{Id: "1a2b"}}, []*warrenv1.Forward{{Id: "1c3d"}}, "1c")
	if id != "1c3d" || err != nil {
		t.Errorf("%q, %v", id, err)
	}
}
