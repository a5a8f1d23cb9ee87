package main

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/bench/benchmesh"
	"warren/fleet/series"
	"warren/internal/retry"
)

const (
	ingestMinutes = 5
	senders       = 4
	repeats       = 15

	topk   = "topk(10, " + series.CPUUsed + ")"
	bySite = "avg by (site) (" + series.CPUUsed + ")"
)

// result is the figures of one store. Times of queries are in milliseconds.
type result struct {
	options
	name string

	perSecond, perCPUSecond, ingestMB, topk, bySite float64
	backlogRate, cores, steadyMB, steadyTopk        float64
}

func measureStores(ctx context.Context, o options, p *page) error {
	var results []*result
	for _, name := range []string{warren, prometheus, victoria} {
		fmt.Println("measuring", name)
		r := &result{options: o, name: name}
		steps := []func(context.Context, *subject) error{r.ingest}
		if name == warren {
			steps = append(steps, r.steady)
		}
		for _, step := range steps {
			if err := withSubject(ctx, name, o.program, step); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		results = append(results, r)
	}
	p.stores(ctx, results)
	return nil
}

func (r *result) eachDevice(ctx context.Context, do func(device int) error) error {
	g, failed := errgroup.WithContext(ctx)
	g.SetLimit(senders)
	for i := 0; i < r.devices && failed.Err() == nil; i++ {
		g.Go(func() error { return do(i) })
	}
	return g.Wait()
}

// ingest sends some minutes of the fleet as fast as the store takes them.
func (r *result) ingest(ctx context.Context, s *subject) (err error) {
	if err := s.announce(ctx, r.devices, fleetv1.Presence_PRESENCE_ONLINE); err != nil {
		return err
	}
	metrics := benchmesh.HealthyMetrics()
	start := time.Now()
	cpu := s.cpu()
	for ago := ingestMinutes * time.Minute; ago > 0; ago -= time.Minute {
		if err := r.eachDevice(ctx, func(i int) error { return s.send(ctx, i, metrics, start.Add(-ago), 1) }); err != nil {
			return err
		}
	}
	samples := float64(r.devices * benchmesh.SeriesPerDevice * ingestMinutes)
	r.perSecond = samples / time.Since(start).Seconds()
	if err := s.holds(ctx, r.devices*ingestMinutes); err != nil {
		return err
	}
	r.perCPUSecond, r.ingestMB = samples/(s.cpu()-cpu).Seconds(), s.peakMB()
	at := fmt.Sprint("&time=", start.Unix()-30)
	if r.topk, err = s.timeQuery(ctx, instant(topk)+at); err != nil {
		return err
	}
	r.bySite, err = s.timeQuery(ctx, instant(bySite)+at)
	return err
}

// steady runs the fleet in real time, on a store that has been up for a while.
func (r *result) steady(ctx context.Context, s *subject) (err error) {
	if err := r.sendBacklog(ctx, s); err != nil {
		return err
	}
	if err := r.sendMinute(ctx, s); err != nil {
		return err
	}
	if r.steadyTopk, err = s.timeQuery(ctx, instant(topk)); err != nil {
		return err
	}
	r.steadyMB = s.peakMB()
	return s.holds(ctx, r.devices*(r.backlog+1))
}

func (r *result) sendBacklog(ctx context.Context, s *subject) error {
	// Until presence is known, the backlog is stored in order, as if it came live.
	if err := s.announce(ctx, r.devices, fleetv1.Presence_PRESENCE_UNSPECIFIED); err != nil {
		return err
	}
	const minutesPerRequest = 30
	metrics := benchmesh.HealthyMetrics()
	start := time.Now()
	for left := r.backlog; left > 0; left -= minutesPerRequest {
		n := min(left, minutesPerRequest)
		if err := r.eachDevice(ctx, func(i int) error { return s.send(ctx, i, metrics, start.Add(time.Duration(n-left)*time.Minute), n) }); err != nil {
			return err
		}
	}
	r.backlogRate = float64(r.devices*benchmesh.SeriesPerDevice*r.backlog) / time.Since(start).Seconds()
	return nil
}

// sendMinute has every device report once, in real time.
func (r *result) sendMinute(ctx context.Context, s *subject) error {
	metrics := benchmesh.HealthyMetrics()
	start := time.Now()
	cpu := s.cpu()
	err := r.eachDevice(ctx, func(i int) error {
		retry.Pause(ctx, time.Until(start.Add(r.minute*time.Duration(i+1)/time.Duration(r.devices))))
		if i%(r.devices/6+1) == 0 {
			if err := s.announce(ctx, r.devices, fleetv1.Presence_PRESENCE_ONLINE); err != nil {
				return err
			}
		}
		// An outbox asks with an empty batch before it sends.
		if err := s.send(ctx, i, metrics, time.Now(), 0); err != nil {
			return err
		}
		return s.send(ctx, i, metrics, time.Now(), 1)
	})
	r.cores = (s.cpu() - cpu).Seconds() / time.Since(start).Seconds()
	return err
}

func instant(expr string) string { return "/api/v1/query?query=" + url.QueryEscape(expr) }

// holds waits until queries see exactly so many readings.
func (s *subject) holds(ctx context.Context, readings int) (err error) {
	var answer string
	for range 30 {
		if s.name == victoria {
			if _, err := s.Get(ctx, "/internal/force_flush"); err != nil {
				return err
			}
		}
		answer, err = s.Get(ctx, instant("sum(count_over_time("+series.CPUUsed+"[31d]))"))
		if err != nil || strings.Contains(answer, fmt.Sprintf(`"%d"]`, readings)) {
			return err
		}
		retry.Pause(ctx, time.Second)
	}
	return fmt.Errorf("%d readings were sent, but their count is %s", readings, answer)
}

// timeQuery repeats a query, and returns the median of its times in milliseconds.
func (s *subject) timeQuery(ctx context.Context, path string) (float64, error) {
	var times []float64
	for range repeats {
		_, took, err := s.timeOnce(ctx, path)
		if err != nil {
			return 0, err
		}
		times = append(times, took)
	}
	return benchmesh.Median(times), nil
}

// timeOnce returns the answer to a query, which must find something, and its time in milliseconds.
func (s *subject) timeOnce(ctx context.Context, path string) (answer string, took float64, err error) {
	start := time.Now()
	answer, err = s.Get(ctx, path)
	took = time.Since(start).Seconds() * 1000
	if err == nil && !strings.Contains(answer, `"metric"`) {
		err = fmt.Errorf("%s found nothing", path)
	}
	return answer, took, err
}
