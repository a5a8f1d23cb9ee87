package linktest

import (
	"slices"
	"testing"
	"time"
)

func TestShaperDropsWhatTheSeedDraws(t *testing.T) {
	t.Parallel()
	dropped := func(seed uint64) (out []int64) {
		s := NewShaper(Link{Loss: 0.01, Mbit: 8}, seed)
		for i := range int64(100_000) {
			if _, ok := s.Admit(time.Unix(i, 0), 1000); !ok {
				out = append(out, i)
			}
		}
		return out
	}
	first := dropped(1)
	if len(first) < 900 || len(first) > 1100 {
		t.Errorf("%d of 100,000 packets dropped, want about 1,000", len(first))
	}
	if !slices.Equal(first, dropped(1)) || slices.Equal(first, dropped(2)) {
		t.Error("the losses do not follow the seed")
	}
}

func TestShaperPacesABurstAndDropsItsTail(t *testing.T) {
	t.Parallel()
	s := NewShaper(Link{RoundTrip: 100 * time.Millisecond, Mbit: 8}, 1)
	for _, now := range []time.Time{time.Unix(1, 0), time.Unix(2, 0)} {
		for i := range 200 {
			due, ok := s.Admit(now, 1000) // a millisecond each
			if ok != (i <= 100) || ok && due.Sub(now) != time.Duration(51+i)*time.Millisecond {
				t.Fatalf("packet %d: delivered %v, after %s", i, ok, due.Sub(now))
			}
		}
	}
}
