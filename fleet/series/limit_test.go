package series

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"warren/fleet"
)

func values(samples []fleet.Sample, name string) map[string]float64 {
	out := map[string]float64{}
	for _, s := range samples {
		if s.Name == name {
			out[s.LabelValue] = s.Value
		}
	}
	return out
}

func TestACutKeepsTheWorstAndIsReported(t *testing.T) {
	const last = "/the/longest/path/of/all"
	var l Limiter
	fit := func(at time.Duration, bad float64) []fleet.Sample {
		var all []fleet.Sample
		add := func(thing string, bad float64) {
			for name, value := range map[string]float64{DiskUsed: bad, DiskFree: 7, CertificateRemaining: 1 - bad, CheckStatus: -bad, CheckValue: 7} {
				all = append(all, fleet.Sample{Name: name, LabelValue: thing, Value: value})
			}
		}
		for i := range 99 {
			add(fmt.Sprint("/", i), 0.5)
		}
		add(last, bad)
		return decoded(t, Encode(l.Fit(all, time.Unix(0, 0).Add(at))))
	}
	for _, step := range []struct {
		at   time.Duration
		bad  float64
		kept bool
	}{{0, 0.1, false}, {time.Minute, 0.99, true}, {2 * time.Minute, 0.1, true}, {recoveryPeriod, 0.1, true}, {2 * recoveryPeriod, 0.1, false}} {
		got := fit(step.at, step.bad)
		for _, name := range []string{DiskUsed, DiskFree, CertificateRemaining, CheckStatus, CheckValue} {
			if _, kept := values(got, name)[last]; kept != step.kept || len(values(got, name)) != MaxPerMetric {
				t.Errorf("%+v: %s has %v", step, name, values(got, name))
			}
		}
		if omitted := values(got, Omitted); len(omitted) != 3 || omitted["mount"] != 36 || omitted["certificate"] != 36 || omitted["check"] != 36 {
			t.Errorf("omitted: %v", omitted)
		}
	}
}

func TestAMountThatAnswersAgainSurvivesTheCut(t *testing.T) {
	var l Limiter
	var others []fleet.Sample
	for i := range 99 {
		others = append(others, fleet.Sample{Name: DiskUsed, LabelValue: fmt.Sprint("/", i), Value: 0.5})
	}
	l.Fit(append(slices.Clone(others), fleet.Sample{Name: MountUnreadable, LabelValue: "/nas", Value: 1}), time.Now())
	if got := values(l.Fit(append(others, fleet.Sample{Name: DiskUsed, LabelValue: "/nas", Value: 0.1}), time.Now()), DiskUsed); got["/nas"] != 0.1 {
		t.Errorf("got %v", got)
	}
}

func TestTooMuchOfEverythingFitsOneReading(t *testing.T) {
	var all []fleet.Sample
	for _, m := range All() {
		if m.Label == "" && m.number != 0 && m.Name != Time {
			all = append(all, fleet.Sample{Name: m.Name})
		}
		most := 2 * MaxPerMetric
		if m.Name == LoginAfterFailures || m.Name == LoginNewNetwork || m.Name == SSHKeyNew {
			most = MaxIncidents
		}
		for i := 0; m.Label != "" && m.Name != Omitted && i < most; i++ {
			all = append(all, fleet.Sample{Name: m.Name, LabelValue: fmt.Sprint(i)})
		}
	}
	fitted := append(new(Limiter).Fit(all, time.Now()), fleet.Sample{Name: Time})
	if got := decoded(t, Encode(fitted)); !slices.Equal(got, fitted) || values(got, Omitted)["service"] != 2*MaxPerMetric-KeptWorst {
		t.Errorf("%d of %d samples arrive, with %v", len(got), len(fitted), values(got, Omitted))
	}
}
