package gossip

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// TestStatementsAreReadOnce: an idle member compares what it holds with its
// peers all the time, and must not decode hundreds of statements for it.
func TestStatementsAreReadOnce(t *testing.T) {
	t.Parallel()
	fact := func(node byte, counter uint64) *warrenv1.Statement {
		payload, err := proto.Marshal(&warrenv1.Endpoints{Node: []byte{node}, Counter: counter})
		if err != nil {
			t.Fatal(err)
		}
		return &warrenv1.Statement{Type: string(identity.TypeEndpoints), Payload: payload}
	}
	one, two := fact(1, 5), fact(2, 6)
	garbled := &warrenv1.Statement{Type: string(identity.TypeEndpoints), Payload: []byte{0xff}}
	var g statementCache
	first := g.entriesFor([]*warrenv1.Statement{one, garbled, two})
	if len(first) != 2 || first[0].counter != 5 || first[1].counter != 6 || first[0].subject == first[1].subject {
		t.Fatalf("%+v", first)
	}

	one.Payload = []byte{0xff} // nobody may do so; it shows who reads it again
	if again := g.entriesFor([]*warrenv1.Statement{one, garbled, two}); !slices.Equal(again, first) {
		t.Errorf("%+v, and was %+v", again, first)
	}
	// One that is new makes nobody read the others again.
	three := fact(2, 7)
	second := g.entriesFor([]*warrenv1.Statement{one, three})
	if len(second) != 2 || second[0] != first[0] || second[1].counter != 7 || second[1].subject != first[1].subject {
		t.Errorf("%+v", second)
	}
	if gone := g.entriesFor([]*warrenv1.Statement{three}); len(gone) != 1 || !slices.Equal(g.entriesFor(nil), nil) {
		t.Errorf("%+v", gone)
	}
}
