package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"warren/bench/benchmesh"
	"warren/internal/retry"
	"warren/internal/simulated"
	"warren/internal/testing/mqtttest"
)

const (
	// sensorsEvery gives 1,000 messages a second from 10,000 sensors.
	sensorsEvery = 10 * time.Second
	ofPlant      = `device.source == "plant"`
	// bystander is a member that polls nothing, and subscriber the bare client.
	bystander, subscriber = "bystander", "mosquitto_sub"
	plainPrefix           = "plain-"
)

// otherPages are commands that have nothing to do with sensors.
func otherPages() [][]string {
	return [][]string{
		{"device", gateway}, {"devices", `device.role == "device"`}, {"alerts"}, {"job", "list"}, {"query", `warren_cpu_used_ratio{device="` + gateway + `"}`},
	}
}

// sensorBench is one run with simulated sensors on mosquitto.
type sensorBench struct {
	options
	count int
	// mesh gets the source, and plain is the same without it.
	mesh, plain *benchmesh.Mesh
	broker      *mqtttest.Broker
	sensors     *simulated.Sensors
	// silence ends the sensors' reports.
	silence context.CancelFunc
	// pids are of the subscriber and the nodes, by name. Those of plain begin with plainPrefix.
	pids map[string]int

	window time.Duration
	costs  map[string]cost
	// The times are medians, in the order of otherPages and searches.
	pagesWithout, pagesWith, searchedBusy, searchedAtRest []time.Duration
	found, set, updated                                   time.Duration
}

func (s *sensorBench) measure(ctx context.Context) error {
	s.count = 10_000
	s.window = 2 * time.Minute
	if s.quick {
		s.count = s.count / 5
		s.window = s.window / 4
	}
	return runSteps(ctx, []step{
		{"starting two meshes, the broker and the sensors", s.start},
		{"adding the source", func(ctx context.Context) (err error) {
			s.found, err = s.timeFirstSource(ctx)
			retry.Pause(ctx, s.window) // in which new members also finish their first inventories
			return err
		}},
		{"measuring both meshes", s.observe},
		{"sending a setting to all", func(ctx context.Context) (err error) {
			s.set, err = s.timeJob(ctx, func(one *simulated.Sensor) int { return one.Sets }, "set", ofPlant, "interval=60")
			return err
		}},
		{"updating all", func(ctx context.Context) (err error) {
			s.updated, err = s.timeJob(ctx, func(one *simulated.Sensor) int { return one.Updates }, "update", ofPlant, "--to", "2.0.0")
			return err
		}},
		{"adding ten times as many", s.enlargeFleet},
		{"searching while they report", func(ctx context.Context) (err error) {
			s.searchedBusy, err = s.timeSearches(ctx)
			return err
		}},
		{"stopping the poller", s.stopPoller},
		{"searching at rest", func(ctx context.Context) (err error) {
			s.searchedAtRest, err = s.timeSearches(ctx)
			return err
		}},
		{"stopping the mesh", func(context.Context) error { return s.mesh.Stop() }},
	})
}

func (s *sensorBench) start(ctx context.Context) (err error) {
	if out, err := exec.CommandContext(ctx, "ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	s.pids = map[string]int{}
	if s.mesh, err = s.startMesh(ctx, ""); err != nil {
		return err
	}
	if s.plain, err = s.startMesh(ctx, plainPrefix); err != nil {
		return err
	}
	if s.broker, err = mqtttest.New(s.inside); err != nil {
		return err
	}
	if err := s.broker.Start(ctx); err != nil {
		return err
	}
	bare := exec.CommandContext(ctx, subscriber, "-L", s.broker.URL()+"/sensors/+/state") // which writes to the null device
	if err := bare.Start(); err != nil {
		return err
	}
	s.pids[subscriber] = bare.Process.Pid
	client, err := mqtttest.Connect(s.broker.Address)
	if err != nil {
		return err
	}
	if s.sensors, err = simulated.New(client, s.count); err == nil {
		s.report(ctx, sensorsEvery)
	}
	return err
}

func (s *sensorBench) startMesh(ctx context.Context, prefix string) (*benchmesh.Mesh, error) {
	dir, err := os.MkdirTemp(s.inside, "")
	if err != nil {
		return nil, err
	}
	mesh, err := benchmesh.Start(ctx, s.warren, dir, 1)
	if err != nil {
		return nil, err
	}
	controllers, err := mesh.Nodes(ctx, "controller")
	for name, pid := range controllers {
		s.pids[prefix+name] = pid
	}
	for _, name := range []string{fullPoller, bystander} {
		node, _, err := mesh.Join(ctx, s.warren, name)
		if err != nil {
			return nil, err
		}
		s.pids[prefix+name] = node.PID()
	}
	return mesh, err
}

// report has the sensors report at another pace.
func (s *sensorBench) report(ctx context.Context, every time.Duration) {
	if s.silence != nil {
		s.silence()
	}
	ctx, s.silence = context.WithCancel(ctx)
	go s.sensors.Run(ctx, every) // until the namespace ends at the latest
}

// processes returns the IDs of the subscriber, the nodes and their embedded programs, by name.
func (s *sensorBench) processes() map[string]int {
	pids := map[string]int{}
	for name, pid := range s.pids {
		pids[name] = pid
		for _, embedded := range []string{"poller", "telemetry"} {
			if child := benchmesh.EmbeddedProgram(pid, embedded); child != 0 {
				pids[name+"/"+embedded] = child
			}
		}
	}
	return pids
}

// observe measures the costs of all processes, and then the times of the other pages.
func (s *sensorBench) observe(ctx context.Context) error {
	costs, err := watch(ctx, s.processes(), s.window)
	if err != nil {
		return err
	}
	times, err := medians(ctx, otherPages(), s.plain, s.mesh)
	if err == nil {
		s.costs = costs
		s.pagesWithout = times[0]
		s.pagesWith = times[1]
	}
	return err
}

// medians times whole commands in each mesh, all in turn.
func medians(ctx context.Context, commands [][]string, meshes ...*benchmesh.Mesh) ([][]time.Duration, error) {
	const rounds = 41
	times := map[[2]int][]time.Duration{}
	for round := range rounds {
		for c, args := range commands {
			for i := range meshes {
				m := (i + round) % len(meshes)
				began := time.Now()
				if err := meshes[m].Ask(ctx, nil, args...); err != nil {
					return nil, err
				}
				times[[2]int{m, c}] = append(times[[2]int{m, c}], time.Since(began))
				retry.Pause(ctx, 30*time.Millisecond)
			}
		}
	}
	out := make([][]time.Duration, len(meshes))
	for m := range meshes {
		for c := range commands {
			out[m] = append(out[m], benchmesh.Median(times[[2]int{m, c}]))
		}
	}
	return out, nil
}

func (s *sensorBench) addSource(ctx context.Context, name string) error {
	args := []string{"sources", "add", "mqtt", name, s.broker.URL(), "--poller", fullPoller}
	return s.mesh.Ask(ctx, nil, append(args, simulated.Flags()...)...)
}

// timeFirstSource adds a source, and gives the time until all its sensors are online.
func (s *sensorBench) timeFirstSource(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	if err := s.addSource(ctx, "plant"); err != nil {
		return 0, err
	}
	err := slowly(ctx, func() error {
		var source struct{ States map[string]int }
		if err := s.mesh.Ask(ctx, &source, "sources", "show", "plant"); err != nil || source.States["online"] == s.count {
			return err
		}
		return fmt.Errorf("the sensors are %v", source.States)
	})
	return time.Since(began), err
}

// timeJob returns the time from the start of a command until each sensor has heard of it. It fails
// unless the job succeeds, and each hears exactly once.
func (s *sensorBench) timeJob(ctx context.Context, heard func(*simulated.Sensor) int, args ...string) (time.Duration, error) {
	counts := func() map[int]int {
		out := map[int]int{}
		for i := range s.count {
			s.sensors.With(simulated.Name(i), func(one *simulated.Sensor) { out[heard(one)]++ })
		}
		return out
	}
	var job struct{ ID string }
	began := time.Now()
	if err := s.mesh.Ask(ctx, &job, append([]string{"--yes", "sensors"}, args...)...); err != nil {
		return 0, err
	}
	// The demo has a second admin, whose signature so large a job needs.
	if err := slowly(ctx, func() error {
		return s.mesh.Ask(ctx, nil, "--state", filepath.Join(s.mesh.Dir, "hq-1"), "--yes", "job", "approve", job.ID)
	}); err != nil {
		return 0, err
	}
	for counts()[0] > 0 && time.Since(began) < timeout && retry.Pause(ctx, time.Second/4) {
	}
	took := time.Since(began)
	if err := s.mesh.Ask(ctx, nil, "job", "show", job.ID, "--wait"); err != nil {
		return 0, err
	}
	if got := counts(); got[1] != s.count {
		return 0, fmt.Errorf("by the number of commands heard, the sensors are %v", got)
	}
	return took, nil
}
