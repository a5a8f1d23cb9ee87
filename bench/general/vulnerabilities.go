package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"warren/bench/benchmesh"
	"warren/bench/simdevice"
	"warren/internal/fakefeed"
	"warren/internal/retry"
	"warren/test/harness"
)

const (
	rowImport      = "importing 50,000 advisories"
	rowMatching    = "matching 3,000 machines against them"
	rowEachMachine = "the same, for each machine"
	rowOneCVE      = "which machines have one CVE"
	rowAllMachines = "the counts of all machines"
	rowMatchMemory = "the controller's memory afterwards"
	rowLargeFeed   = "importing a large feed"
)

func vulnerabilitySteps() []step {
	return []step{
		{"matching", 20 * time.Minute, []string{rowImport, rowMatching, rowEachMachine, rowOneCVE, rowAllMachines, rowMatchMemory}, matching},
		{"a large feed", 10 * time.Minute, []string{rowLargeFeed}, importLargeFeed},
	}
}

// startLoneController founds a mesh of one machine, which ends with the run.
func (r *run) startLoneController(ctx context.Context, name string) (harness.Machine, *harness.Process, error) {
	exe, err := filepath.Abs(r.warren)
	if err != nil {
		return harness.Machine{}, nil, err
	}
	controller := harness.Machine{Name: name, Dir: filepath.Join(r.short, name), Binaries: harness.Binaries{Node: exe}}
	if controller.Port, err = benchmesh.FreePorts(4); err != nil {
		return controller, nil, err
	}
	if err := controller.CreateMesh(ctx, name); err != nil {
		return controller, nil, err
	}

	node, err := controller.StartNode()
	if err != nil {
		return controller, nil, err
	}
	r.tidy = append(r.tidy, node.Kill)
	return controller, node, node.WaitUntilReady(ctx)
}

// collectInventories has simulated machines join and report their packages, and switches them off again.
func collectInventories(ctx context.Context, controller harness.Machine, dir string, machines int) error {
	crowd := simdevice.New(dir)
	crowd.ReportPackages(packagesOf)
	var all []string
	for i := range machines {
		all = append(all, fmt.Sprint("m-", i))
	}

	var link string
	for names := range slices.Chunk(all, 1000) {
		var err error
		if link, err = controller.Invite(ctx, "--no-approval", "--site", names[0], "--uses", strconv.Itoa(len(names))); err != nil {
			return err
		}
		if err := crowd.Join(simdevice.Joining{Link: link, Names: names, AtOnce: 32}, nil); err != nil {
			return err
		}
	}
	if err := crowd.CatchUp(link, nil); err != nil {
		return err
	}

	_ = crowd.Start(time.Duration(machines)*20*time.Millisecond, nil) // neither fails
	defer func() { _ = crowd.Stop(struct{}{}, nil) }()
	return benchmesh.Within(ctx, 10*time.Minute, func() error {
		retry.Pause(ctx, 5*time.Second) // the search reads every list of packages
		var reported []struct{}
		err := controller.Ask(ctx, &reported, "devices", fmt.Sprintf("size(device.packages) == %d && device.os.name == 'debian'", 2*installedSources))
		if err == nil && len(reported) < machines {
			err = fmt.Errorf("%d of %d machines have reported", len(reported), machines)
		}
		return err
	})
}

// knownVulnerabilities is what warren patches vulnerabilities prints.
type knownVulnerabilities struct {
	Findings []struct {
		CVE     string
		Devices []string
	}
}

func matching(ctx context.Context, r *run, out *report) error {
	machines := 3000
	if r.quick {
		machines = 30
	}
	controller, node, err := r.startLoneController(ctx, "matching")
	if err != nil {
		return err
	}
	defer node.Kill()
	if err := collectInventories(ctx, controller, filepath.Join(r.dir, "simulated"), machines); err != nil {
		return err
	}

	records := advisories()
	if err := writeForDebsecan(r.dir, records, packagesOf(0)); err != nil {
		return err
	}
	var imports, matches, scans sample
	for rep := range r.reps {
		imported, matched, err := importAndMatch(ctx, controller, r.dir, records, fmt.Sprint("CVE-2025-", 1000+rep))
		if err != nil {
			return err
		}
		scanned, err := compareWithDebsecan(ctx, controller, r.dir)
		if err != nil {
			return err
		}
		imports.add(imported)
		matches.add(matched)
		scans.add(scanned)
	}

	each := matches.median() / time.Duration(machines)
	out.add(rowImport, imports.String(), "", "", "")
	out.add(rowMatching, matches.String(), "", "under 10 s", atMost(matches.median().Seconds(), 10, "%.2f s"))
	out.add(rowEachMachine, short(each), "debsecan: "+scans.String(), "under a tenth", atMost(ratio(each, scans.median()), 0.1, "%.4f"))
	r.baselines = append(r.baselines, "debsecan")

	oneCVE, err := timeCommand(ctx, controller, r.runs, "patches", "vulnerabilities", "--cve", cveOf(1, patchLevels))
	if err != nil {
		return err
	}
	out.add(rowOneCVE, oneCVE.String(), "", "under 200 ms", atMost(oneCVE.median().Seconds(), 0.2, "%.3f s"))
	counts, err := timeCommand(ctx, controller, r.runs, "patches", "vulnerabilities")
	if err != nil {
		return err
	}
	out.add(rowAllMachines, counts.String(), "", "", "")

	memory, _, err := benchmesh.Resident(node.PID())
	out.add(rowMatchMemory, fmt.Sprintf("%.0f MB", memory), "", "", "")
	return err
}

// importAndMatch imports the records and one with a new CVE, which no machine has a fix for. matched is the
// time from then until the controller lists that CVE, for which it has compared every machine again.
func importAndMatch(ctx context.Context, controller harness.Machine, dir string, records []fakefeed.Record, cve string) (imported, matched time.Duration, err error) {
	file := filepath.Join(dir, "all.zip")
	if _, err := writeFeed(file, slices.Values(append(slices.Clip(records), fakefeed.Debian12(cve, sourceName(0), "99")))); err != nil {
		return 0, 0, err
	}

	began := time.Now()
	if err := controller.Ask(ctx, nil, "patches", "feeds", "import", file); err != nil {
		return 0, 0, err
	}
	imported = time.Since(began)

	began = time.Now()
	err = benchmesh.Within(ctx, 2*time.Minute, func() error {
		var known knownVulnerabilities
		err := controller.Ask(ctx, &known, "patches", "vulnerabilities", "--cve", cve)
		if err == nil && len(known.Findings) == 0 {
			err = errors.New("the new CVE is not listed")
		}
		return err
	})
	return imported, time.Since(began), err
}

// compareWithDebsecan returns how long debsecan takes for the first machine, and fails if it finds other CVEs.
func compareWithDebsecan(ctx context.Context, controller harness.Machine, dir string) (time.Duration, error) {
	began := time.Now()
	printed, err := exec.CommandContext(ctx, "debsecan", "--suite", "bookworm", "--source", "file://"+dir+"/", "--status", filepath.Join(dir, "status"), "--format", "bugs").Output()
	took := time.Since(began)
	if err != nil {
		return 0, fmt.Errorf("debsecan: %w", err)
	}

	var known knownVulnerabilities
	if err := controller.Ask(ctx, &known, "patches", "vulnerabilities", "m-0"); err != nil {
		return 0, err
	}
	var ours []string
	for _, finding := range known.Findings {
		if strings.HasPrefix(finding.CVE, "CVE-2024-") {
			ours = append(ours, finding.CVE)
		}
	}
	theirs := strings.Fields(string(printed))
	slices.Sort(ours)
	slices.Sort(theirs)
	if len(ours) == 0 || !slices.Equal(ours, theirs) {
		return 0, fmt.Errorf("warren finds %d CVEs, and debsecan %d, or other ones", len(ours), len(theirs))
	}
	return took, nil
}

// timeCommand fails unless the command names a simulated machine.
func timeCommand(ctx context.Context, machine harness.Machine, runs int, args ...string) (times sample, _ error) {
	for range runs {
		began := time.Now()
		printed, err := machine.Command(ctx, args...).CombinedOutput()
		times.add(time.Since(began))
		if err != nil || !strings.Contains(string(printed), "m-") {
			return nil, errors.Join(err, fmt.Errorf("%q printed %.300q", args, printed))
		}
	}
	return times, nil
}

func importLargeFeed(ctx context.Context, r *run, out *report) error {
	size := 700_000_000
	if r.quick {
		size /= 100
	}
	file := filepath.Join(r.dir, "large.zip")
	written, err := writeFeed(file, largeFeed(size))
	if err != nil {
		return err
	}
	controller, _, err := r.startLoneController(ctx, "large")
	if err != nil {
		return err
	}

	began := time.Now()
	process, err := harness.Start(controller.Command(ctx, "patches", "feeds", "import", file))
	if err != nil {
		return err
	}
	defer process.Kill()
	peak := 0.0
	for !process.Exited() && retry.Pause(ctx, 10*time.Millisecond) {
		if _, most, err := benchmesh.Resident(process.PID()); err == nil { // it may just have ended
			peak = max(peak, most)
		}
	}
	if err := process.WaitForExit(ctx, 0); err != nil {
		return err
	}

	result := fmt.Sprintf("%.0f MB of memory and %s for %d MB", peak, short(time.Since(began)), written/1e6)
	out.add(rowLargeFeed, result, "", "at most 300 MB", atMost(peak, 300, "%.0f MB"))
	return nil
}
