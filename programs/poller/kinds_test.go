package main

import (
	"encoding/json"
	"flag"
	"os"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
)

var update = flag.Bool("update", false, "write the descriptions of the kinds")

func TestNodesHaveTheDescriptionOfEveryKind(t *testing.T) {
	for _, k := range allKinds() {
		if *update {
			write(t, k.Kind)
		} else if !proto.Equal(source.KindOf(k.GetName()), k.Kind) {
			t.Errorf("fleet/source/kinds/%s.json is out of date; try: make generate", k.GetName())
		}
	}
	if described := len(source.Kinds()); !*update && described != len(allKinds()) {
		t.Errorf("%d kinds are described, and there are %d", described, len(allKinds()))
	}
}

func write(t *testing.T, k *agentlessv1.Kind) {
	text, err := protojson.Marshal(k)
	if err == nil { // protojson varies its white space on purpose
		text, err = json.MarshalIndent(json.RawMessage(text), "", "  ")
	}
	if err == nil {
		err = os.WriteFile("../../fleet/source/kinds/"+k.GetName()+".json", append(text, '\n'), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// The command line has one flag for each name.
func TestOptionsOfOneNameHaveOneType(t *testing.T) {
	seen := map[string]*agentlessv1.Option{}
	for _, k := range allKinds() {
		for _, o := range k.GetOptions() {
			if other := seen[o.GetName()]; other != nil && (other.GetType() != o.GetType() || other.GetList() != o.GetList()) {
				t.Errorf("--%s of %s has another type in another kind", o.GetName(), k.GetName())
			}
			seen[o.GetName()] = o
		}
	}
}
