package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"warren/fleet/series"
)

// measurePrimary runs the fleet on the telemetry program alone, and with VictoriaMetrics as its primary storage.
func measurePrimary(ctx context.Context, o options) error {
	r := &result{options: o}
	if err := withSubject(ctx, warren, o.program, func(ctx context.Context, s *subject) error { return r.serve(ctx, s, nil) }); err != nil {
		return err
	}
	return withSubject(ctx, victoria, "", func(ctx context.Context, remote *subject) error {
		write := remote.URL + "/api/v1/write"
		return withPrepared(ctx, warren, o.program, func(dir string) error {
			// The program forwards nothing from before it was told to, so it is made to think that this was long ago.
			marks := fmt.Sprintf(`{"target":"%x","start":%d}`, sha256.Sum256([]byte(write+" ")), time.Now().Add(-time.Duration(o.backlog+10)*time.Minute).UnixMilli())
			if err := os.Mkdir(filepath.Join(dir, "series"), 0o700); err != nil {
				return err
			}
			return os.WriteFile(filepath.Join(dir, "series", "forwarded.json"), []byte(marks), 0o600)
		}, func(ctx context.Context, s *subject) error {
			s.storage = fmt.Sprintf("remote: {write: %s, query: %s, primary: true}", write, remote.URL)
			return r.serve(ctx, s, remote)
		})
	})
}

// serve prints what a minute of readings costs, and a chart of the whole fleet. remote may be nil.
func (r *result) serve(ctx context.Context, s, remote *subject) error {
	if err := r.sendBacklog(ctx, s); err != nil {
		return err
	}
	mode := "alone"
	if remote != nil {
		mode = "with a primary storage"
		// The backlog is forwarded in the next round, and takes a while.
		for tries := 1; ; tries++ {
			if err := remote.holds(ctx, r.devices*r.backlog); err == nil {
				break
			} else if tries == 10 {
				return err
			}
		}
	}
	if err := r.sendMinute(ctx, s); err != nil {
		return err
	}
	end := time.Now().Unix()
	cpu := s.cpu()
	chart := url.QueryEscape("avg by (customer) (max_over_time(" + series.CPUUsed + "[2m]))")
	took, err := s.timeQuery(ctx, fmt.Sprintf("/api/v1/query_range?query=%s&start=%d&end=%d&step=1m", chart, end-int64(60*r.backlog), end))
	if err != nil {
		return err
	}
	fmt.Printf("%d machines, %s: %.1f %% of a core, at most %.0f MB; a chart of all takes %.0f ms, and %.0f ms of the program's CPU time\n",
		r.devices, mode, 100*r.cores, s.peakMB(), took, (s.cpu()-cpu).Seconds()*1000/repeats)
	if remote == nil {
		return nil
	}
	counters, err := remote.Get(ctx, "/metrics")
	_, charts, _ := strings.Cut(counters, `vm_http_requests_total{path="/api/v1/query_range"} `)
	charts, _, _ = strings.Cut(charts, "\n")
	fmt.Printf("VictoriaMetrics: at most %.0f MB; it was asked for %s of %d charts\n", remote.peakMB(), charts, repeats)
	return err
}
