package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"warren/bench/benchmesh"
	"warren/internal/retry"
	"warren/test/harness"
)

const (
	// timeout bounds each wait, well above its target.
	timeout = 5 * time.Minute
	// breachFiles are opened to breach a rule.
	breachFiles = 3000
)

// timeLiveView starts a process just after a reading, and waits until one lists it.
func (n *nodes) timeLiveView(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	top := n.mesh.Command(ctx, "--json", "top", deviceName(0), "--limit", "1000")
	out, err := top.StdoutPipe()
	if err == nil {
		err = top.Start()
	}
	if err != nil {
		return err
	}
	defer func() {
		cancel()
		_ = top.Wait() // it was killed
	}()
	frames := json.NewDecoder(out)
	listed := func(pid int) error {
		for {
			var frame struct{ Processes []struct{ PID int } }
			if err := frames.Decode(&frame); err != nil || slices.Contains(frame.Processes, struct{ PID int }{pid}) {
				return err
			}
		}
	}
	err = listed(os.Getpid())
	for i := 0; i < repeats && err == nil; i++ {
		began := time.Now()
		marker := exec.CommandContext(ctx, "sleep", "300")
		if err := marker.Start(); err != nil {
			return err
		}
		err = listed(marker.Process.Pid)
		n.live = max(n.live, time.Since(began))
		_ = marker.Process.Kill()
		_ = marker.Wait()
	}
	return err
}

// timeAlerts breaches a rule just after the first device's reading, and then kills
// that device.
func (n *nodes) timeAlerts(ctx context.Context, first *harness.Process) error {
	hook := &webhook{}
	server := httptest.NewServer(hook)
	defer server.Close()
	rules, err := n.mesh.Command(ctx, "alerts", "rules", "show").Output()
	if err != nil {
		return fmt.Errorf("show the rules: %w", err)
	}
	files := fmt.Sprintf(`warren_open_files{device=%q}`, deviceName(0))
	rules = fmt.Appendf(rules, "\n  - {name: bench, interval: 30s, rules: [{alert: ManyFiles, expr: '%s > %[1]s offset 2m + %d'}]}\n", files, breachFiles/2)
	receivers := fmt.Appendf(nil, "{receivers: [{name: bench, webhook: '%s'}], routes: [{to: [bench]}]}", server.URL)
	for verb, text := range map[string][]byte{"rules": rules, "notify": receivers} {
		file := filepath.Join(n.mesh.Dir, verb+".yaml")
		if err := os.WriteFile(file, text, 0o600); err != nil {
			return err
		}
		if err := n.mesh.Ask(ctx, nil, "alerts", verb, "apply", file, "--yes"); err != nil {
			return err
		}
	}
	if err := n.awaitResult(ctx, "time() - timestamp("+files+") < 2"); err != nil {
		return err
	}
	opened := make([]*os.File, breachFiles)
	defer func() {
		for _, f := range opened {
			_ = f.Close()
		}
	}()
	for i := range opened {
		if opened[i], err = os.Open(os.DevNull); err != nil {
			return err
		}
	}
	if n.breach, err = hook.await(ctx, "ManyFiles"); err != nil {
		return err
	}
	if err := first.Signal(os.Kill); err != nil {
		return err
	}
	n.dead, err = hook.await(ctx, "MachineDown")
	return err
}

func (n *nodes) awaitResult(ctx context.Context, query string) error {
	return benchmesh.Within(ctx, timeout, func() error {
		retry.Pause(ctx, time.Second/2)
		var answer struct{ Result []any }
		if err := n.mesh.Ask(ctx, &answer, "query", query); err != nil || len(answer.Result) > 0 {
			return err
		}
		return fmt.Errorf("%s finds nothing", query)
	})
}

// webhook keeps the names of the first device's alerts.
type webhook struct{ told sync.Map }

func (h *webhook) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var message struct {
		Alerts []struct{ Labels map[string]string }
	}
	_ = json.NewDecoder(r.Body).Decode(&message) // await then says what is missing
	for _, a := range message.Alerts {
		if a.Labels["device"] == deviceName(0) {
			h.told.Store(a.Labels["alertname"], true)
		}
	}
}

// await tells how long it takes from now until an alert arrives.
func (h *webhook) await(ctx context.Context, alert string) (time.Duration, error) {
	if _, early := h.told.Load(alert); early {
		return 0, fmt.Errorf("%s fired before its cause", alert)
	}
	began := time.Now()
	err := benchmesh.Within(ctx, timeout, func() error {
		if _, ok := h.told.Load(alert); !ok {
			return fmt.Errorf("the webhook was not told of %s", alert)
		}
		return nil
	})
	return time.Since(began), err
}
