package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"warren/bench/benchmesh"
	"warren/internal/retry"
	"warren/test/harness"
)

const (
	rowAPIRecords   = "listing 3,000 machines by the API"
	rowAPIHealth    = "the same with their readings"
	rowAPIJSON      = "the same, beside the command that prints them as JSON too"
	rowAPIInventory = "reading all their inventories, page by page"
)

func apiSteps() []step {
	return []step{{"the API", 20 * time.Minute, []string{rowAPIRecords, rowAPIHealth, rowAPIJSON, rowAPIInventory}, measureAPI}}
}

// serviceAccount is a node that serves the API.
type serviceAccount struct {
	harness.Machine
	node           *harness.Process
	address, token string
}

func (r *run) startServiceAccount(ctx context.Context, controller harness.Machine) (s serviceAccount, err error) {
	s.Machine = harness.Machine{Name: "billing", Dir: filepath.Join(r.short, "billing"), Binaries: controller.Binaries}
	if s.Port, err = benchmesh.FreePorts(5); err != nil {
		return s, err
	}
	s.address = fmt.Sprint("127.0.0.1:", s.Port+4)
	if err := s.Join(ctx, controller, "--role", "technician", "--service-account"); err != nil {
		return s, err
	}
	if err := controller.Ask(ctx, nil, "technicians", "grant", s.Name, "--on", "*", "--monitor", "read", "--yes"); err != nil {
		return s, err
	}
	if s.node, err = s.StartNode("--api", s.address); err != nil {
		return s, err
	}
	r.tidy = append(r.tidy, s.node.Kill)

	var added struct{ Token string }
	err = benchmesh.Within(ctx, time.Minute, func() error { return s.Ask(ctx, &added, "api", "tokens", "add", "bench") })
	s.token = added.Token
	return s, err
}

// call returns the curl of a procedure of SearchService.
func (s serviceAccount) call(ctx context.Context, procedure, body string) *exec.Cmd {
	return exec.CommandContext(ctx, "curl", "-sS", "--fail", "--retry", "3", "--noproxy", "*", "-H", "Authorization: Bearer "+s.token, "--json", body,
		"http://"+s.address+"/warren.fleet.v1.SearchService/"+procedure)
}

func measureAPI(ctx context.Context, r *run, out *report) error {
	machines := 3000
	if r.quick {
		machines = 30
	}
	controller, node, err := r.startLoneController(ctx, "api")
	if err != nil {
		return err
	}
	account, err := r.startServiceAccount(ctx, controller)
	if err != nil {
		return err
	}
	if err := collectInventories(ctx, controller, filepath.Join(r.dir, "simulated"), machines); err != nil {
		return err
	}

	for _, c := range []struct{ row, body, command string }{
		{rowAPIRecords, `{"limit": 5000, "recordsOnly": true}`, "devices"},
		{rowAPIHealth, `{"limit": 5000}`, "devices --health"},
		{rowAPIJSON, `{"limit": 5000}`, "devices --json"},
	} {
		var ours, theirs sample
		for range r.runs {
			err := errors.Join(timeListing(&ours, account.call(ctx, "Search", c.body), machines), timeListing(&theirs, account.Command(ctx, strings.Fields(c.command)...), machines))
			if err != nil {
				return err
			}
		}
		out.add(c.row, ours.String(), "`warren "+c.command+"`: "+theirs.String(), "at most 1.2", atMost(ratio(ours.median(), theirs.median()), 1.2, "%.2f"))
	}
	r.baselines = append(r.baselines, "warren devices")

	// Garbage from the listings would hide the growth, and a node at rest returns it within a minute.
	if !r.quick && !retry.Pause(ctx, time.Minute) {
		return ctx.Err()
	}
	began := time.Now()
	growth, err := memoryGrowth(ctx, []int{node.PID(), account.node.PID()}, func() error { return account.readInventories(ctx, machines) })
	if err != nil {
		return err
	}
	out.add(rowAPIInventory, fmt.Sprintf("%.0f MB more, in %s", growth, short(time.Since(began))), "", "at most 100 MB", atMost(growth, 100, "%.0f MB"))
	return nil
}

// timeListing adds the time of a command, which has to name the last of the simulated machines.
func timeListing(times *sample, cmd *exec.Cmd, machines int) error {
	began := time.Now()
	printed, err := cmd.CombinedOutput()
	times.add(time.Since(began))
	if err != nil || !strings.Contains(string(printed), fmt.Sprint("m-", machines-1)) {
		return errors.Join(err, fmt.Errorf("%s printed %.300q", filepath.Base(cmd.Path), printed))
	}
	return nil
}

// readInventories reads every page and describes each of its machines. It fails unless all have their packages.
func (s serviceAccount) readInventories(ctx context.Context, machines int) error {
	withPackages := 0
	for offset := new(0); offset != nil; {
		printed, err := s.call(ctx, "Search", fmt.Sprintf(`{"json": true, "offset": %d}`, *offset)).Output()
		var page struct {
			Hits       []struct{ Record struct{ Name string } }
			NextOffset *int
		}
		if err := errors.Join(err, json.Unmarshal(printed, &page)); err != nil {
			return fmt.Errorf("%w: %.300s", err, printed)
		}
		for _, hit := range page.Hits {
			whole, err := s.call(ctx, "Describe", fmt.Sprintf(`{"device": %q}`, hit.Record.Name)).Output()
			if err != nil {
				return err
			}
			if bytes.Count(whole, []byte(`"version"`)) >= 2*installedSources {
				withPackages++
			}
		}
		offset = page.NextOffset
	}
	if withPackages < machines {
		return fmt.Errorf("%d of %d inventories have packages", withPackages, machines)
	}
	return nil
}

// memoryGrowth returns by how many megabytes the processes together grow at most while work runs.
func memoryGrowth(ctx context.Context, pids []int, work func() error) (float64, error) {
	resident := func() (total float64) {
		for _, pid := range pids {
			now, _, _ := benchmesh.Resident(pid) // work fails if one has ended
			total += now
		}
		return total
	}
	before := resident()
	peak := before
	done := make(chan error, 1)
	go func() { done <- work() }()
	for len(done) == 0 && retry.Pause(ctx, 10*time.Millisecond) {
		peak = max(peak, resident())
	}
	return peak - before, <-done
}
