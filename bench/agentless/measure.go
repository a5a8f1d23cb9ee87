package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/bench/benchmesh"
	"warren/internal/retry"
	"warren/node/client"
	"warren/node/platform"
)

const (
	// idleMembers is how many members of each build poll nothing.
	idleMembers = 2
	// gateway is the demo's device, which sweeps the LAN and polls the canary.
	gateway     = "kiosk-1"
	canaryEvery = 10 * time.Second
	timeout     = 3 * time.Minute
)

// bench is one run.
type bench struct {
	options
	dir                    string
	mesh                   *benchmesh.Mesh
	admin                  *client.Local
	nodes                  map[string]int // process IDs, by name
	snmpExporter, blackbox *exporter

	window time.Duration
	// costs are of the window, by the name of a node, of a node with "/program", or of an exporter.
	costs        map[string]cost
	late         time.Duration
	sweep, alert time.Duration
	finished     bool
}

// step is a part of a run.
type step struct {
	what string
	do   func(context.Context) error
}

func runSteps(ctx context.Context, steps []step) error {
	began := time.Now()
	for _, s := range steps {
		fmt.Fprintf(os.Stderr, "%4.0f s  %s\n", time.Since(began).Seconds(), s.what)
		if err := s.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.what, err)
		}
	}
	return nil
}

func (b *bench) measure(ctx context.Context) error {
	err := runSteps(ctx, []step{
		{"making the LAN", b.makeLAN},
		{"starting the mesh", b.startMesh},
		{"adding the sources", b.addSources},
		{"measuring beside the exporters", b.measureCosts},
		{"sweeping the LAN", b.timeSweep},
		{"letting one device die", b.timeAlert},
		{"letting half of the targets die", b.measureLateness},
		{"stopping the mesh", func(context.Context) error { return b.mesh.Stop() }},
	})
	b.finished = err == nil
	return err
}

func (b *bench) startMesh(ctx context.Context) (err error) {
	if b.mesh, err = benchmesh.Start(ctx, b.warren, b.dir, 1); err != nil {
		return err
	}
	b.admin = client.NewLocal(platform.Dir(b.mesh.State()))
	b.nodes = map[string]int{}
	members := map[string]string{snmpPoller: b.warren, probePoller: b.warren, fullPoller: b.warren}
	for i := range idleMembers {
		members[fmt.Sprint("idle-", i)], members[fmt.Sprint("before-", i)] = b.warren, b.before
	}
	for name, program := range members {
		node, _, err := b.mesh.Join(ctx, program, name)
		if err != nil {
			return err
		}
		b.nodes[name] = node.PID()
	}
	return nil
}

func (b *bench) measureCosts(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if err := b.startExporters(ctx, &running); err != nil {
		return err
	}
	retry.Pause(ctx, b.every*2/3)
	if err := errors.Join(
		b.expect(ctx, `sum(warren_agentless_up{device=~".+-(lives|dies)-.+"}) == %d`, 2*(b.switches+b.probes)),
		b.expect(ctx, `count(warren_interface_up{device=~"%s-.+"}) >= %d`, fullPoller, b.switches*(ports-1)),
	); err != nil {
		return err
	}
	pids := map[string]int{b.snmpExporter.name: b.snmpExporter.pid, b.blackbox.name: b.blackbox.pid}
	for name, pid := range b.nodes {
		pids[name] = pid
		if benchmesh.EmbeddedProgram(pid, "poller") != 0 {
			pids[name+"/program"] = benchmesh.EmbeddedProgram(pid, "poller")
		}
	}
	b.snmpExporter.scrapes.Store(0)
	b.blackbox.scrapes.Store(0)
	began := time.Now()
	b.window = 2 * b.every
	costs, err := watch(ctx, pids, b.window)
	if err != nil {
		return err
	}
	b.costs = costs
	count := func(name string, polls int) {
		c := b.costs[name]
		c.polls += polls
		b.costs[name] = c
	}
	for _, e := range []*exporter{b.snmpExporter, b.blackbox} {
		count(e.name, int(e.scrapes.Load()))
	}
	retry.Pause(ctx, 7*time.Second) // the last polls are on their way
	polls, err := b.polls(ctx, began)
	for name, samples := range polls {
		poller, _, _ := strings.Cut(name, "-")
		for _, s := range samples {
			if s.up && s.at.After(began) && s.at.Before(began.Add(b.window)) {
				count(poller, 1)
			}
		}
	}
	return err
}

func (b *bench) timeSweep(ctx context.Context) error {
	const site = "Bench"
	edit := &warrenv1.RecordEdit{Devices: []string{gateway}, Site: proto.String(site), Gateway: proto.Bool(true)}
	if _, err := b.admin.Records.Change(ctx, &warrenv1.ChangeRecordsRequest{Edit: edit}); err != nil {
		return err
	}
	route := &gatewayv1.EditSiteRequest{Site: site, Edit: &gatewayv1.EditSiteRequest_AddRoute{AddRoute: &gatewayv1.Route{Prefix: subnet}}}
	if err := slowly(ctx, func() error {
		_, err := b.admin.Sites.Edit(ctx, route)
		return err
	}); err != nil {
		return err
	}
	retry.Pause(ctx, time.Second) // the gateway learns of its route
	began := time.Now()
	out, err := b.mesh.Command(ctx, "discover", site).CombinedOutput()
	b.sweep = time.Since(began)
	if err != nil || !strings.Contains(string(out), host(0)) {
		return errors.Join(err, fmt.Errorf("warren discover says: %s", out))
	}
	return nil
}

// timeAlert kills the canary just after a poll, and waits for the webhook.
func (b *bench) timeAlert(ctx context.Context) error {
	told := make(chan time.Time, 1)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message struct {
			Alerts []struct{ Labels map[string]string }
		}
		_ = json.NewDecoder(r.Body).Decode(&message) // the wait then says what is missing
		for _, a := range message.Alerts {
			if a.Labels["device"] == "canary" && a.Labels["alertname"] == "DeviceDown" {
				select {
				case told <- time.Now():
				default:
				}
			}
		}
	}))
	defer hook.Close()
	file := filepath.Join(b.dir, "notify.yaml")
	if err := errors.Join(
		os.WriteFile(file, fmt.Appendf(nil, "{receivers: [{name: bench, webhook: '%s'}], routes: [{to: [bench]}]}", hook.URL), 0o600),
		b.mesh.Ask(ctx, nil, "alerts", "notify", "apply", file, "--yes"),
		b.add(ctx, &agentlessv1.Source{Name: "canary", Kind: "ping", Target: canary, Pollers: []string{gateway}}, canaryEvery),
	); err != nil {
		return err
	}
	if err := errors.Join(b.expect(ctx, `warren_agentless_up{device="canary"} == 1`), b.kill(ctx, canary)); err != nil {
		return err
	}
	killed := time.Now()
	select {
	case at := <-told:
		b.alert = at.Sub(killed)
		return nil
	case <-time.After(timeout):
		return errors.New("the webhook was not told of DeviceDown")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// measureLateness finds the latest poll of a living target while the others are dead.
func (b *bench) measureLateness(ctx context.Context) error {
	var half []string
	for n := range hosts {
		if dies(n) {
			half = append(half, host(n))
		}
	}
	if err := b.kill(ctx, half...); err != nil {
		return err
	}
	killed := time.Now()
	retry.Pause(ctx, b.every+8*time.Second)
	polls, err := b.polls(ctx, killed.Add(-2*b.every))
	if err != nil {
		return err
	}
	var living, dead int
	for name, samples := range polls {
		last := samples[len(samples)-1]
		switch {
		case strings.HasPrefix(name, fullPoller+"-dies-") && !last.up:
			dead++
		case !strings.HasPrefix(name, fullPoller+"-lives-"):
		case !last.up || last.at.Before(killed) || len(samples) < 2:
			return fmt.Errorf("%s was not polled, or has failed", name)
		default:
			living++
			b.late = max(b.late, last.at.Sub(samples[len(samples)-2].at)-b.every)
		}
	}
	if all := b.switches + b.probes; living < all/3 || dead < all/3 {
		return fmt.Errorf("of %d sources, %d are online and %d offline", all, living, dead)
	}
	return nil
}

// slowly tries until do works, seldom enough not to be a load.
func slowly(ctx context.Context, do func() error) error {
	return benchmesh.Within(ctx, timeout, func() error {
		err := do()
		if err != nil {
			retry.Pause(ctx, time.Second/2)
		}
		return err
	})
}
