package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/retry"
	"warren/node/fault"
	"warren/node/platform"
)

// awaitLimit bounds each wait for the mesh. A busy computer needs far longer than an idle one.
const awaitLimit = 2 * time.Minute

// await repeats a step until it succeeds. what completes the sentence "wait until ...".
func await(ctx context.Context, what string, try step) error {
	deadline := time.Now().Add(awaitLimit)
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fault.New(fault.Unavailable, "wait until %s: %w", what, err)
		}
		if !retry.Pause(ctx, 250*time.Millisecond) {
			return ctx.Err()
		}
	}
}

// hostRules are the alert rules that a real fault of this computer would raise on every node.
func hostRules() []string {
	return []string{
		"DiskFull", "DiskFillingUp", "InodesLow", "MountUnreadable", "MemoryLow", "LoadHigh", "ServiceFailed", "NewListener", "InventoryUnreadable",
		"RebootPending", "VirusScannerOutdated", "LoginAfterFailures", "AdminFromNewNetwork", "NewSSHKey",
	}
}

// setUpAlerts switches hostRules off, has each alert open a ticket, and names the provider in reports.
// The proposed job raises no alert either, which would arrive only after the tour has begun.
func (t *tour) setUpAlerts(ctx context.Context) error {
	local := t.founder.client()
	defer local.Close()
	for _, rule := range append(hostRules(), fleet.RequestWaiting) {
		err := await(ctx, "the controller knows its alert rules", func(ctx context.Context) error {
			_, err := local.Thresholds.Set(ctx, &fleetv1.SetThresholdRequest{Rule: rule, Value: "off"})
			return err
		})
		if err != nil {
			return err
		}
	}
	return inOrder(
		t.founder.command("alerts", "notify", "add", "desk", "help-desk"),
		t.founder.command("report", "branding", "--name", tourProvider),
	)(ctx)
}

// runJobs runs one harmless job for each customer, and waits for the results.
func (t *tour) runJobs(ctx context.Context) error {
	create := func(customer, name string, command ...string) step {
		return t.runJob(name, append([]string{"job", "create", "customer:" + customer, "--name", name, "--yes", "--"}, command...)...)
	}
	const diskCheck = "morning-disk-check"
	return together(
		inOrder(create(dental, diskCheck, "df", "-h", "/"), t.runJob(diskCheck, "job", "again", diskCheck, "--yes")),
		create(bakery, "uptime-check", "uptime"),
	)(ctx)
}

// runJob makes a step of a command that starts a job, and of the wait for that job's end.
func (t *tour) runJob(name string, args ...string) step {
	return func(ctx context.Context) error {
		var started struct {
			ID      string `json:"id"`
			Version int    `json:"version"`
			State   string `json:"state"`
			Results []struct {
				Device string `json:"device"`
				State  string `json:"state"`
				Reason string `json:"reason"`
				Stderr string `json:"stderr"`
			} `json:"results"`
		}
		if err := t.technician.verb(ctx, &started, args...); err != nil {
			return err
		}
		job := started
		err := await(ctx, "the job "+name+" has ended", func(ctx context.Context) error {
			if err := t.technician.verb(ctx, &job, "job", "show", started.ID); err != nil {
				return err
			}
			if job.Version != started.Version || job.State != "done" && job.State != "failed" {
				return fmt.Errorf("its version %d is %s", job.Version, job.State)
			}
			return nil
		})
		if err != nil || job.State == "done" {
			return err
		}

		var causes []string
		for _, r := range job.Results {
			if r.State != "done" {
				causes = append(causes, fmt.Sprintf("on %s: %s", r.Device, cmp.Or(r.Reason, strings.TrimSpace(r.Stderr), r.State)))
			}
		}
		return fault.New(fault.Internal, "the job %s, which runs as you, has failed %s", name, strings.Join(causes, "; "))
	}
}

// proposeJob has the manager propose a harmless job, which waits for the technician's signature.
func (t *tour) proposeJob(ctx context.Context) error {
	propose := t.members["ben-laptop"].command(
		"job", "create", "xray-pc", "--propose", "--reason", "Saving an X-ray takes a minute. I suspect a full disk.",
		"--name", "free-space", "--script", filepath.Join(t.cfg.Dir, "largest-folders.sh"),
	)
	return await(ctx, "the manager has proposed a job", propose)
}

// recordTerminal has the dental practice's terminals recorded, and opens one.
func (t *tour) recordTerminal(ctx context.Context) error {
	const grants = "\n\t\"grants\": [\n"
	const recorded = `		// Terminals at the dental practice are recorded.
		{"src": ["role:admin"], "dst": ["customer:` + dental + `"], "verbs": ["shell"], "users": ["*", "root"], "record": true},

`
	var inForce struct {
		Revision uint64 `json:"revision"`
		Policy   string `json:"policy"`
	}
	if err := t.founder.verb(ctx, &inForce, "policy", "show"); err != nil {
		return err
	}
	file := filepath.Join(t.cfg.Dir, "policy.hujson")
	if err := os.WriteFile(file, []byte(strings.Replace(inForce.Policy, grants, grants+recorded, 1)), 0o600); err != nil {
		return err
	}
	if err := await(ctx, "the policy asks for recordings", t.founder.command("policy", "apply", file)); err != nil {
		return err
	}
	server := t.members["dental-server"]
	err := await(ctx, server.name+" has that policy", func(ctx context.Context) error {
		local := server.client()
		defer local.Close()
		has, err := local.Policy.Get(ctx, &warrenv1.GetPolicyRequest{})
		if err == nil && has.GetRevision() <= inForce.Revision {
			return fmt.Errorf("it has revision %d", has.GetRevision())
		}
		return err
	})
	if err != nil {
		return err
	}
	const work = "uptime; sleep 1; df -h /; sleep 1; free -h"
	return await(ctx, "a terminal has run on "+server.name, func(ctx context.Context) error {
		return t.technician.verb(ctx, nil, "shell", server.name, "-t", "--reason", "The practice software is slow", "--", "sh", "-c", work)
	})
}

// The backup of the tour.
const (
	backedUpMachine = "dental-server"
	backedUpTag     = "files"
	backupPlan      = "practice-files"
)

// TourFiles is the folder in the demo's directory that the tour backs up.
const TourFiles = "generated-files"

// planBackup adds a store, and a plan for generated files. It runs while there is one controller,
// since the first plan copies restic to each. Where restic is missing, the tour goes on without it.
func (t *tour) planBackup(ctx context.Context) error {
	files := filepath.Join(t.cfg.Dir, TourFiles)
	if err := os.Mkdir(files, 0o700); err != nil {
		return err
	}
	for week := 1; week <= 12; week++ {
		rows := strings.Repeat("09:30,check-up,generated for the demo\n", 20_000)
		if err := os.WriteFile(filepath.Join(files, fmt.Sprintf("appointments-%02d.csv", week)), []byte(rows), 0o600); err != nil {
			return err
		}
	}
	err := inOrder(
		t.founder.command("snapshots", "stores", "add", "vault", "--on", t.founder.name, "--dir", filepath.Join(t.cfg.Dir, "vault")),
		t.founder.command("snapshots", "plans", "add", backupPlan, "tag:"+backedUpTag, "--store", "vault", "--path", files),
	)(ctx)
	if err != nil && strings.Contains(err.Error(), "warren-restic") { // the package that the error advises
		t.noBackup = "restic is missing; install the package warren-restic, or run make build"
		return nil
	}
	return err
}

// backUp has restic make the planned backup, and the store verify it.
func (t *tour) backUp(ctx context.Context) error {
	if t.noBackup != "" {
		return nil
	}
	if err := await(ctx, "the backup is made", t.founder.command("snapshots", "take", backedUpMachine)); err != nil {
		return err
	}
	return t.founder.command("snapshots", "verify", backedUpMachine)(ctx)
}

// listedDevice is a part of what warren devices prints.
type listedDevice struct {
	ID       string   `json:"id"`
	Name     string   `json:"name"`
	Role     string   `json:"role"`
	Customer string   `json:"customer"`
	Site     string   `json:"site"`
	Tags     []string `json:"tags"`
	State    string   `json:"state"`
}

// awaitDevices waits until the technician sees every machine and simulated device online.
func (t *tour) awaitDevices(ctx context.Context) error {
	const switchAndPrinter = 2
	want := len(tourMachines()) + switchAndPrinter + len(namedSensors())
	return await(ctx, "all devices are online", func(ctx context.Context) error {
		var online []listedDevice
		if err := t.technician.verb(ctx, &online, "devices", "online"); err != nil {
			return err
		}
		if len(online) < want {
			return fmt.Errorf("%d of %d are", len(online), want)
		}
		return nil
	})
}

// awaitFirstAlert waits until the technician sees that the printer's toner is low. The rule is
// evaluated every 15 s, and also when a threshold changes, so the cold room gets its limit now.
func (t *tour) awaitFirstAlert(ctx context.Context) error {
	local := t.technician.client()
	defer local.Close()
	err := await(ctx, "the controller has the printer's readings", func(ctx context.Context) error {
		answer, err := local.Query.Query(ctx, &fleetv1.QueryRequest{Expressions: []string{series.SupplyRemaining + " < 0.1"}})
		if err == nil && answer.GetResults()[0].GetTotal() == 0 {
			return errors.New("it has none")
		}
		return err
	})
	if err != nil {
		return err
	}
	setLimit := t.founder.command("alerts", "thresholds", "set", "SensorHigh:temperature", "8", "--on", "cold-room."+tourBroker)
	if err := await(ctx, "the founder knows the cold room's sensor", setLimit); err != nil {
		return err
	}
	return await(ctx, "the printer's alert fires", func(ctx context.Context) error {
		list, err := local.Alerts.List(ctx, &fleetv1.ListAlertsRequest{})
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(list.GetAlerts(), func(a *fleetv1.Alert) bool { return a.GetName() == "SupplyLow" && a.GetState() == "firing" }) {
			return errors.New("it does not")
		}
		return nil
	})
}

// generateMonths gives the customers' machines, the switch and the printer a past.
func (t *tour) generateMonths(ctx context.Context) error {
	incidents := map[string][]pastIncident{
		"dental-server": {{rule: "MachineDown", day: 9, hour: 6, lasted: 18 * time.Minute, outage: true}},
		"bakery-server": {{rule: "ServiceFailed", thing: "till-sync.service", day: 21, hour: 5, lasted: 42 * time.Minute}},
		tourPrinter:     {{rule: "PrinterFault", thing: "paper jam", day: 17, hour: 11, lasted: 25 * time.Minute}},
	}
	var listed []listedDevice
	if err := t.technician.verb(ctx, &listed, "devices", `device.customer != "" && device.class != "sensor"`); err != nil {
		return err
	}
	var devices []pastDevice
	for _, d := range listed {
		past := pastDevice{
			id: d.ID, name: d.Name, customer: d.Customer, site: d.Site, incidents: incidents[d.Name],
			desk: slices.Contains(d.Tags, "desk"), agentless: d.Role == "agentless",
		}
		if t.noBackup == "" && d.Name == backedUpMachine {
			past.backupPlan = backupPlan
		}
		devices = append(devices, past)
	}
	var controllers []platform.Dir
	for _, p := range t.named("controllers") {
		controllers = append(controllers, platform.Dir(p.dir))
	}
	return writeMonths(controllers, devices, time.Now())
}
