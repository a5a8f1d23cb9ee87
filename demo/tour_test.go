package demo

import (
	"context"
	"encoding/asn1"
	"slices"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/outbox"
	"warren/node/platform"
)

// firstBatch is a controller that keeps the first entries which it gets, and then stops the sender.
type firstBatch struct {
	entries []*fleetv1.Entry
	stop    func()
}

func (c *firstBatch) Deliver(_ context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	if len(batch.GetEntries()) > 0 {
		c.entries = batch.GetEntries()
		c.stop()
	}
	return &fleetv1.Receipt{}, nil
}

// writeBacklog knows the format of the outbox's files, so a real outbox has to read them.
func TestAnOutboxSendsTheBacklogWithItsAges(t *testing.T) {
	t.Parallel()
	state := platform.Dir(t.TempDir())
	if err := writeBacklog(state, fleet.Samples, time.Time.MarshalText); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	controller := &firstBatch{stop: cancel}
	box := outbox.Open(outbox.Config{Dir: state.Fleet("outbox"), Lanes: []outbox.Lane{{Name: fleet.Samples, MaxEntries: 10_000, MaxBytes: 1 << 20}}})
	if err := box.Send(ctx, controller); err != nil {
		t.Fatal(err)
	}
	if got, want := len(controller.entries), len(backlogAges()); got != want {
		t.Fatalf("%d entries were sent, want %d", got, want)
	}
	var previous uint64
	for _, entry := range controller.entries {
		var taken time.Time
		if err := taken.UnmarshalText(entry.GetBody()); err != nil {
			t.Fatal(err)
		}
		age := time.Duration(entry.GetAgeMs()) * time.Millisecond
		if (time.Since(taken)-age).Abs() > time.Minute || entry.GetSequence() <= previous {
			t.Fatalf("the entry of %s has the age %s, and the number %d after %d", taken, age, entry.GetSequence(), previous)
		}
		previous = entry.GetSequence()
	}
}

func TestASimulatedAgentAnswers(t *testing.T) {
	t.Parallel()
	var agent mib
	agent.set(berUnsigned(tagCounter32, 1<<32+200), "1.3.%d", 10)
	agent.set(berString("first"), "1.3.2")
	packet := func(operation byte, repetitions int, variables ...object) []byte {
		var list []byte
		for _, v := range variables {
			list = append(list, berElement(tagSequence, berOID(v.oid), v.value)...)
		}
		pdu := berElement(operation, berInteger(7), berInteger(0), berInteger(repetitions), berElement(tagSequence, list))
		return berElement(tagSequence, berInteger(1), berString("public"), pdu)
	}
	asking := func(oid string) object { return object{parseOID(oid), asn1.NullBytes} }
	first := object{parseOID("1.3.2"), []byte("\x04\x05first")}
	wrapped := object{parseOID("1.3.10"), []byte{tagCounter32, 2, 0, 200}}
	for name, c := range map[string]struct{ request, want []byte }{
		"get": {
			packet(tagGetRequest, 0, asking("1.3.2"), asking("1.3.3")),
			packet(tagResponse, 0, first, object{parseOID("1.3.3"), []byte{tagNoSuchObject, 0}}),
		},
		"bulk": {
			packet(tagGetBulk, 3, asking("1.3")),
			packet(tagResponse, 0, first, wrapped, object{parseOID("1.3"), []byte{tagEndOfMIBView, 0}}),
		},
		"a cut packet": {packet(tagGetRequest, 0, asking("1.3.2"))[:20], nil},
	} {
		if got := agent.answer(c.request); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %x, want %x", name, got, c.want)
		}
	}
}
