package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"strings"
	"time"

	"warren/internal/retry"
	"warren/internal/simulated"
)

const (
	// largeFleet is how many sources read the same sensors for the searches.
	largeFleet = 10
	byFirmware = `device.class == "sensor" && device.firmware == "` + simulated.Firmware + `"`
	// The controllers are at rest when together they use less than restingLoad of a core for restWindow.
	restingLoad = 0.2
	restWindow  = 5 * time.Second
)

// searches are timed over the large fleet.
func searches() [][]string {
	return [][]string{
		{"devices", byFirmware, "--count-by", "area"},
		{"devices", `device.class == "sensor"`, "--count-by", "firmware"},
		{"devices", `device.name == "s00042.plant"`},
		{"devices", "s00042"},
	}
}

// enlargeFleet adds sources for the same sensors, and returns when a search counts them all. It
// does not wait until they are online, because three controllers on two cores fall behind.
func (s *sensorBench) enlargeFleet(ctx context.Context) error {
	for i := range s.count {
		firmware := simulated.Firmware
		if i%4 == 3 {
			firmware = simulated.OlderFirmware
		}
		s.sensors.With(simulated.Name(i), func(one *simulated.Sensor) { one.Firmware = firmware })
	}
	if err := s.plain.Stop(); err != nil {
		return err
	}
	s.report(ctx, time.Minute)
	for i := 1; i < largeFleet; i++ {
		if err := s.addSource(ctx, fmt.Sprint("plant-", i)); err != nil {
			return err
		}
	}
	retry.Pause(ctx, time.Minute) // in which each sensor reports once
	err := slowly(ctx, func() error { return s.checkCount(ctx) })
	retry.Pause(ctx, s.window/4)
	return err
}

// checkCount fails unless a search finds the three quarters of the large fleet that it should.
func (s *sensorBench) checkCount(ctx context.Context) error {
	var counts map[string]int
	if err := s.mesh.Ask(ctx, &counts, "devices", byFirmware+` && device.source.startsWith("plant")`, "--count-by", "area"); err != nil {
		return err
	}
	sum := 0
	for _, n := range counts {
		sum += n
	}
	if want := largeFleet * s.count * 3 / 4; sum != want {
		return fmt.Errorf("%d sensors are counted, and there are %d", sum, want)
	}
	return nil
}

func (s *sensorBench) timeSearches(ctx context.Context) ([]time.Duration, error) {
	if err := s.checkCount(ctx); err != nil {
		return nil, err
	}
	times, err := medians(ctx, searches(), s.mesh)
	if err != nil {
		return nil, err
	}
	return times[0], nil
}

// stopPoller ends the sensors' reports and the poller, and returns when the controllers are at rest.
func (s *sensorBench) stopPoller(ctx context.Context) error {
	s.silence()
	poller, err := os.FindProcess(s.pids[fullPoller])
	if err != nil {
		return err
	}
	if err := poller.Signal(os.Interrupt); err != nil {
		return err
	}
	controllers := s.processes()
	maps.DeleteFunc(controllers, func(name string, _ int) bool { return !strings.HasPrefix(name, "hq-") })
	return slowly(ctx, func() error {
		costs, err := watch(ctx, controllers, restWindow)
		if err != nil {
			return err
		}
		var used time.Duration
		for _, c := range costs {
			used += c.cpu
		}
		if load := used.Seconds() / restWindow.Seconds(); load > restingLoad {
			return fmt.Errorf("the controllers still use %.0f %% of a core", 100*load)
		}
		return nil
	})
}
