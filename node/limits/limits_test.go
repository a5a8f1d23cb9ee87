package limits

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"warren/consensus/document"
	"warren/consensus/state"
	"warren/consensus/state/statetest"
)

func TestAQuotaWarnsBeforeItRefusesAndUntilThereIsRoom(t *testing.T) {
	for kind, c := range map[string]struct {
		size int
		want string
	}{
		"script":         {300 << 10, "the scripts of owner"},
		document.Profile: {10, "warren sources profiles remove"},
		document.Secret:  {60 << 10, "warren secrets remove"},
	} {
		m := statetest.New(t, "acme")
		s := state.New()
		apply := func(body proto.Message) error { return s.Apply(s.Revision()+1, m.Command(body, time.Minute)).Err }
		put := func(d document.Draft) error {
			return apply(m.Document(s.Log(), s.Snapshot().Documents(), d, m.Founder))
		}
		warns := func() bool {
			return strings.Contains(fmt.Sprint(OfState(s.Snapshot(), 0, statetest.Epoch.Add(time.Minute))), c.want)
		}
		if err := apply(m.Founding()); err != nil {
			t.Fatal(err)
		}

		var stored, warned int
		for put(document.Draft{Kind: kind, Name: fmt.Sprint("n", stored), Body: make([]byte, c.size)}) == nil {
			stored++
			if warns() {
				warned++
			}
		}
		if warned == 0 || warned < stored/6 || warned > stored/4 {
			t.Errorf("%s: the last %d of %d came with a warning", kind, warned, stored)
		}

		for i := range warned {
			if err := put(document.Draft{Kind: kind, Name: fmt.Sprint("n", i), Deleted: true}); err != nil {
				t.Fatal(err)
			}
		}
		if warns() {
			t.Errorf("%s: the warning outlasts its remedy", kind)
		}
	}
}

func TestAFullStateSaysHowToMakeRoom(t *testing.T) {
	if found := OfStorage(FillsUp - 1); found != nil {
		t.Error(found)
	}
	if found := fmt.Sprint(OfStorage(FillsUp)); !strings.Contains(found, "warren register erase") {
		t.Error(found)
	}
}
