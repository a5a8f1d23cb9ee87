package monitoring

import (
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/problem"
)

func TestWhichWindowsAreLong(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	in := func(d time.Duration) int64 { return now.Add(d).UnixMilli() }
	recurring := func(every string, length time.Duration) *fleetv1.Silence {
		return &fleetv1.Silence{Every: every, Zone: "UTC", DurationMs: length.Milliseconds()}
	}
	for name, c := range map[string]struct {
		silence *fleetv1.Silence
		long    bool
	}{
		"seven days":                   {&fleetv1.Silence{End: in(7 * day)}, false},
		"eight days":                   {&fleetv1.Silence{End: in(8 * day)}, true},
		"two hours next month":         {&fleetv1.Silence{Start: in(30 * day), End: in(30*day + 2*time.Hour)}, false},
		"an acknowledgement":           {&fleetv1.Silence{Kind: fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT, End: in(20 * day)}, false},
		"every night":                  {recurring("0 18 * * *", 14*time.Hour), false},
		"all but a minute of each day": {recurring("0 0 * * *", day-time.Minute), true},
		"ten days of each month":       {recurring("0 0 1 * *", 10*day), true},
	} {
		if got := (storedSilence{c.silence, &fleetv1.DocumentVersion{Time: now.UnixMilli()}}).isLong(now); got != c.long {
			t.Errorf("%s is long: %v", name, got)
		}
	}
}

func TestEveryLongWindowIsAProblemOfItsOwn(t *testing.T) {
	first := longWindowProblem(&fleetv1.SilenceEntry{Id: "a", Targets: []string{"pc"}}, 1)
	second := longWindowProblem(&fleetv1.SilenceEntry{Id: "b", Targets: []string{"dc1"}}, 1)
	if got := new(problem.List).Now("", first, second); len(got) != 2 {
		t.Errorf("two long windows give %v", got)
	}
}
