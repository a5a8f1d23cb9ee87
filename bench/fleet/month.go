package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/url"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/bench/benchmesh"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/retry"
)

const (
	// monthRounds is how often each store draws each chart.
	monthRounds = 101
	// quietFor is longer than the pauses of a store that is writing blocks.
	quietFor = 3 * time.Second
)

// month is some days of one metric of one device, and the stores that hold them.
type month struct {
	metrics []series.Metric
	// readings are a minute apart, and end at last.
	readings [][]fleet.Sample
	last     time.Time
	stores   []*subject
}

// measureMonth charts the same samples in all stores.
func measureMonth(ctx context.Context, o options, p *page) error {
	fmt.Println("measuring", o.days, "days of one metric")
	m := &month{metrics: benchmesh.HealthyMetrics()[:1], last: time.Now().Add(-2 * time.Minute)}
	m.readings = simulate(m.metrics, m.last, o.days*24*60-10)
	return m.withStores(ctx, o.program, []string{warren, prometheus, victoria}, func() error {
		for _, s := range m.stores {
			if err := m.settle(ctx, s); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
		p.TargetSection(fmt.Sprintf("%d days of one metric", o.days), fmt.Sprintf(
			"Each store holds the same samples of one device, a minute apart, and nothing else. When they have written their blocks, they draw each chart in turns, with a step of two hours and warm caches. Times are medians of %d queries, and the target is Prometheus' time. The values of warren and Prometheus are checked to agree.", monthRounds))
		for _, form := range []string{"max_over_time(metric[2h])", "avg_over_time(metric[2h])", "metric"} {
			took, err := m.chart(ctx, strings.Replace(form, "metric", series.CPUUsed+`{device="pos-0"}`, 1))
			if err != nil {
				return err
			}
			p.AtMost(fmt.Sprintf("`%s` (VictoriaMetrics: %.1f ms)", form, took[victoria]), "%.1f ms", took[warren], took[prometheus])
		}
		return nil
	})
}

// withStores starts and fills some stores, and calls use while all of them run.
func (m *month) withStores(ctx context.Context, program string, names []string, use func() error) error {
	if len(names) == 0 {
		return use()
	}
	return withSubject(ctx, names[0], program, func(ctx context.Context, s *subject) error {
		if err := m.fill(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		m.stores = append(m.stores, s)
		return m.withStores(ctx, program, names[1:], use)
	})
}

func (m *month) fill(ctx context.Context, s *subject) error {
	if err := s.announce(ctx, 1, fleetv1.Presence_PRESENCE_UNSPECIFIED); err != nil {
		return err
	}
	return s.sendReadings(ctx, 0, m.metrics, m.readings, m.last)
}

// settle waits until a store has written the readings out as blocks, and merged those.
func (m *month) settle(ctx context.Context, s *subject) error {
	err := benchmesh.Within(ctx, 2*timeout, func() error {
		before := s.cpu()
		retry.Pause(ctx, quietFor)
		if s.cpu()-before > 30*time.Millisecond {
			return errors.New("it does not come to rest")
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.holds(ctx, len(m.readings))
}

// chart gives each store's median time in milliseconds.
func (m *month) chart(ctx context.Context, expr string) (map[string]float64, error) {
	// The steps fall between the readings, since warren dates a reading by its arrival and age.
	end := m.last.Unix() + 30
	path := fmt.Sprintf("/api/v1/query_range?query=%s&start=%d&end=%d&step=2h", url.QueryEscape(expr), end-int64(60*len(m.readings)), end)
	times := map[string][]float64{}
	answers := map[string]string{}
	for range monthRounds {
		for _, s := range m.stores {
			answer, took, err := s.timeOnce(ctx, path)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", s.name, err)
			}
			answers[s.name] = answer
			times[s.name] = append(times[s.name], took)
		}
	}
	medians := map[string]float64{}
	for name, took := range times {
		medians[name] = benchmesh.Median(took)
	}
	return medians, sameChart(answers[warren], answers[prometheus])
}

// sameChart allows for rounding, which differs between versions of Prometheus.
func sameChart(ours, theirs string) error {
	var charts [2]struct {
		Data struct {
			Result []struct{ Values [][2]json.Number }
		}
	}
	for i, answer := range []string{ours, theirs} {
		if err := json.Unmarshal([]byte(answer), &charts[i]); err != nil {
			return err
		}
	}
	near := cmp.Comparer(func(a, b json.Number) bool {
		x, _ := a.Float64() // Unmarshal has checked both
		y, _ := b.Float64()
		return math.Abs(x-y) < 1e-12
	})
	if diff := cmp.Diff(charts[0], charts[1], near); diff != "" {
		return fmt.Errorf("warren's chart (-) differs from Prometheus' (+):\n%.2000s", diff)
	}
	return nil
}
