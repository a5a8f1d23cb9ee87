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

// These are reasons for which no job can fix a finding. A finding's state can be such a reason too.
const (
	// noMetapackage applies to a vulnerable kernel if no installed package would pull in a newer
	// one.
	noMetapackage = "no-metapackage"
	// unknownFinding applies to a machine whose findings are not known.
	unknownFinding = "unknown"
)

// fixDraft collects the machines, packages and CVEs for one job of a fix plan.
type fixDraft struct {
	// machines is a set of positions in the report's list of machines.
	machines       map[uint32]bool
	packages, cves map[string]bool
	isWindows      bool
}

func newFixDraft(isWindows bool) *fixDraft {
	return &fixDraft{machines: map[uint32]bool{}, packages: map[string]bool{}, cves: map[string]bool{}, isWindows: isWindows}
}

func (d *fixDraft) addFinding(finding *fleetv1.VulnerabilityFinding) {
	addAll(d.machines, finding.GetMachines())
	addAll(d.packages, finding.GetUpdates())
	d.cves[finding.GetCve()] = true
}

// PlanFix returns the jobs that fix a report's fixable findings. The jobs name packages but never
// versions, so each machine installs the versions that its own repositories offer. maxWords is how
// many words a job's selector may have.
func PlanFix(report *fleetv1.VulnerabilityReport, maxWords int) (*jobv1.FixPlan, error) {
	linux := newFixDraft(false)
	windows := newFixDraft(true)
	// unfixed maps a reason to the positions of the machines that stay unfixed for that reason.
	unfixed := map[string]map[uint32]bool{}
	leaveUnfixed := func(reason string, positions ...uint32) {
		if unfixed[reason] == nil {
			unfixed[reason] = map[uint32]bool{}
		}
		addAll(unfixed[reason], positions)
	}

	for _, finding := range report.GetFindings() {
		switch {
		case finding.GetState() != vulnerability.Fixable:
			leaveUnfixed(finding.GetState(), finding.GetMachines()...)
		case finding.GetSource() == vulnerability.WindowsSource:
			windows.addFinding(finding)
		case len(finding.GetUpdates()) == 0:
			leaveUnfixed(noMetapackage, finding.GetMachines()...)
		default:
			linux.addFinding(finding)
		}
	}
	for position, m := range report.GetMachines() {
		// A machine has no count of open findings if it is unknown whether it has any.
		if m.Open == nil {
			leaveUnfixed(unknownFinding, uint32(position))
		}
	}

	plan := &jobv1.FixPlan{CveUnlisted: report.GetCveUnlisted()}
	for _, reason := range slices.Sorted(maps.Keys(unfixed)) {
		_, names := idsAndNames(report, unfixed[reason])
		plan.Unfixed = append(plan.Unfixed, &jobv1.UnfixedMachines{Why: reason, Devices: names})
	}
	for _, draft := range []*fixDraft{linux, windows} {
		if len(draft.machines) == 0 {
			continue
		}
		job, err := draft.buildJob(report, maxWords)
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

// idsAndNames returns the IDs and names of the machines at the given positions in a report.
func idsAndNames(report *fleetv1.VulnerabilityReport, positions map[uint32]bool) (ids, names []string) {
	for position, m := range report.GetMachines() {
		if positions[uint32(position)] {
			ids = append(ids, m.GetId())
			names = append(names, m.GetDevice())
		}
	}
	return ids, names
}

func (d *fixDraft) buildJob(report *fleetv1.VulnerabilityReport, maxWords int) (*jobv1.FixJob, error) {
	action := &jobv1.Action{Name: "patch.apply", Options: map[string]string{}}
	if d.isWindows { // updates of Windows are cumulative
		action.Options["security"] = "true"
	} else {
		action.Args = slices.Sorted(maps.Keys(d.packages))
	}

	if len(action.GetArgs()) > maxPackages {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "warren patches apply SELECTOR --security", "the fix has %d packages, and a job may name at most %d", len(action.GetArgs()), maxPackages)
	}
	// The names come from a controller, which must not be able to choose a version.
	specs, err := parsePackages(action.GetArgs())
	if err != nil || slices.ContainsFunc(specs, func(p packageSpec) bool { return p.version != "" }) {
		return nil, rpc.Refuse(connect.CodeFailedPrecondition, "warren patches vulnerabilities --json, and then warren patches apply --package NAME", "one of the affected packages has a name that no package can have")
	}

	ids, names := idsAndNames(report, d.machines)
	return &jobv1.FixJob{Selector: selectorOf(ids, maxWords), Devices: names, Action: action, Cves: slices.Sorted(maps.Keys(d.cves))}, nil
}

// selectorOf returns a selector for the machines with these IDs. Its words are the IDs themselves.
// If those exceed maxWords, each word is instead an expression that lists several IDs.
func selectorOf(ids []string, maxWords int) (words []string) {
	if len(ids) <= maxWords {
		return ids
	}

	const idsPerExpression = 50
	for chunk := range slices.Chunk(ids, idsPerExpression) {
		quoted := make([]string, len(chunk))
		for i, id := range chunk {
			quoted[i] = strconv.Quote(id)
		}
		words = append(words, "device.id in ["+strings.Join(quoted, ", ")+"]")
	}
	return words
}
