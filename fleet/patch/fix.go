package patch

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/vulnerability"
	"warren/internal/rpc"
)

// The reasons, besides the states of findings, for which no job closes a finding.
const (
	// noMetapackage is for a kernel on a machine where no installed package brings a newer one.
	noMetapackage  = "no-metapackage"
	unknownFinding = "unknown"
)

// fixDraft gathers one job of a plan.
type fixDraft struct {
	machines       map[uint32]bool
	packages, cves map[string]bool
	isWindows      bool
}

func newFixDraft(isWindows bool) *fixDraft {
	return &fixDraft{machines: map[uint32]bool{}, packages: map[string]bool{}, cves: map[string]bool{}, isWindows: isWindows}
}

func (d *fixDraft) add(finding *fleetv1.VulnerabilityFinding) {
	addAll(d.machines, finding.GetMachines())
	addAll(d.packages, finding.GetUpdates())
	d.cves[finding.GetCve()] = true
}

// PlanFix returns the jobs that close a report's fixable findings. They name packages and never a version, so
// each machine installs what its own repositories offer. maxWords is how many words a selector may have.
func PlanFix(report *fleetv1.VulnerabilityReport, maxWords int) (*jobv1.FixPlan, error) {
	linux := newFixDraft(false)
	windows := newFixDraft(true)
	unfixed := map[string]map[uint32]bool{}
	leave := func(why string, positions ...uint32) {
		if unfixed[why] == nil {
			unfixed[why] = map[uint32]bool{}
		}
		addAll(unfixed[why], positions)
	}

	for _, finding := range report.GetFindings() {
		switch {
		case finding.GetState() != vulnerability.Fixable:
			leave(finding.GetState(), finding.GetMachines()...)
		case finding.GetSource() == vulnerability.WindowsSource:
			windows.add(finding)
		case len(finding.GetUpdates()) == 0:
			leave(noMetapackage, finding.GetMachines()...)
		default:
			linux.add(finding)
		}
	}
	for position, m := range report.GetMachines() {
		if m.Open == nil {
			leave(unknownFinding, uint32(position))
		}
	}

	plan := &jobv1.FixPlan{CveUnlisted: report.GetCveUnlisted()}
	for _, why := range slices.Sorted(maps.Keys(unfixed)) {
		_, names := identify(report, unfixed[why])
		plan.Unfixed = append(plan.Unfixed, &jobv1.UnfixedMachines{Why: why, Devices: names})
	}
	for _, draft := range []*fixDraft{linux, windows} {
		if len(draft.machines) == 0 {
			continue
		}
		job, err := draft.job(report, maxWords)
		if err != nil {
			return nil, err
		}
		plan.Jobs = append(plan.Jobs, job)
	}
	return plan, nil
}

func addAll[T comparable](set map[T]bool, elements []T) {
	for _, element := range elements {
		set[element] = true
	}
}

// identify returns the IDs and names of the machines at some positions of a report.
func identify(report *fleetv1.VulnerabilityReport, positions map[uint32]bool) (ids, names []string) {
	for position, m := range report.GetMachines() {
		if positions[uint32(position)] {
			ids = append(ids, m.GetId())
			names = append(names, m.GetDevice())
		}
	}
	return ids, names
}

func (d *fixDraft) job(report *fleetv1.VulnerabilityReport, maxWords int) (*jobv1.FixJob, error) {
	action := &jobv1.Action{Name: "patch.apply", Options: map[string]string{}}
	if d.isWindows { // its updates are cumulative
		action.Options["security"] = "true"
	} else {
		action.Args = slices.Sorted(maps.Keys(d.packages))
	}

	if len(action.GetArgs()) > maxPackages {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "warren patches apply SELECTOR --security", "the fix has %d packages, and a job may name at most %d", len(action.GetArgs()), maxPackages)
	}
	// The names come from a controller, which must not choose a version.
	specs, err := parsePackages(action.GetArgs())
	if err != nil || slices.ContainsFunc(specs, func(p spec) bool { return p.version != "" }) {
		return nil, rpc.Refuse(connect.CodeFailedPrecondition, "warren patches vulnerabilities --json, and then warren patches apply --package NAME", "one of the affected packages has a name that no package can have")
	}

	ids, names := identify(report, d.machines)
	return &jobv1.FixJob{Selector: selectorOf(ids, maxWords), Devices: names, Action: action, Cves: slices.Sorted(maps.Keys(d.cves))}, nil
}

// selectorOf returns the IDs themselves, or expressions with several of them if they are too many.
func selectorOf(ids []string, maxWords int) (words []string) {
	if len(ids) <= maxWords {
		return ids
	}

	const idsPerExpression = 50
	for some := range slices.Chunk(ids, idsPerExpression) {
		quoted := make([]string, len(some))
		for i, id := range some {
			quoted[i] = strconv.Quote(id)
		}
		words = append(words, "device.id in ["+strings.Join(quoted, ", ")+"]")
	}
	return words
}
