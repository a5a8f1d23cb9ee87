package kindtest

import (
	"context"
	"strings"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
	"warren/programs/poller/kind"
)

// Device describes a source for a test.
type Device struct {
	Target, Secret string
	Options        map[string]string
	Profiles       []*agentlessv1.Profile
	// OnlyConnects tells Run that the kind sends nothing, so that any open port counts as online.
	OnlyConnects bool
}

// Source returns d as the Source that kind k would be given.
func (d Device) Source(t testing.TB, k kind.Kind) kind.Source {
	t.Helper()
	s, err := k.Source(&agentlessv1.Task{Secret: []byte(d.Secret), Source: &agentlessv1.Source{
		Id: "0123456789abcdef", Name: "test", Kind: k.GetName(), Target: d.Target, Options: d.Options, EveryMs: uint32(source.DefaultInterval(k.Kind).Milliseconds()),
	}}, d.Profiles)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Open opens d with kind k, and fails the test after an error.
func Open(t testing.TB, k kind.Kind, d Device) kind.Prober {
	t.Helper()
	p, err := k.Open(d.Source(t, k))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// Poll polls once, with a timeout that is long enough for a loaded machine.
func Poll(t testing.TB, p kind.Prober) (*kind.Reading, error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r := kind.NewReading()
	return r, p.Poll(ctx, r)
}

// Values returns the series of a reading. A key is the name followed by the labels' values, such as
// "warren_interface_up eth0".
func Values(r *kind.Reading) map[string]float64 {
	values := map[string]float64{}
	for _, s := range r.Series {
		words := []string{s.GetName()}
		for i := 1; i < len(s.GetLabels()); i += 2 {
			words = append(words, s.GetLabels()[i])
		}
		values[strings.Join(words, " ")] = s.GetValue()
	}
	return values
}

// Outcome returns the text that the test of a source would show: the error and then the findings,
// one on each line.
func Outcome(r *kind.Reading, err error) string {
	if err != nil {
		return strings.Join(append([]string{err.Error()}, r.Findings...), "\n")
	}
	return strings.Join(r.Findings, "\n")
}
