package alert

import (
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/rpc"
	"warren/programs/telemetry/alert/rule"
	"warren/programs/telemetry/alert/unittest"
)

const (
	testTimeout  = time.Minute
	maxRuleFiles = 100
)

// callerScope returns the scope that the caller may read, and the mesh from which it was derived.
func (e *Engine) callerScope(ctx context.Context) (fleet.Scope, *meshView) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.mesh.Scope(rpc.RequestHeader(ctx)), e.mesh
}

// List returns the alerts of the machines that the caller may read. It first waits until the latest
// silences and acknowledgements have been published, so that the result reflects them.
func (e *Engine) List(ctx context.Context, req *fleetv1.ListAlertsRequest) (*fleetv1.ListAlertsResponse, error) {
	e.mu.Lock()
	published := e.silencesPublished
	e.mu.Unlock()
	select {
	case <-published:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	scope, mesh := e.callerScope(ctx)
	latest := e.published.Load()
	readsAll := mesh.ReadsAll(scope)
	out := &fleetv1.ListAlertsResponse{Problems: redactProblems(e.listProblems(readsAll), scope)}
	if !latest.evaluatedAt.IsZero() {
		out.EvaluatedAt = latest.evaluatedAt.UnixMilli()
	}
	redactReason := mesh.reasonRedactor(scope)

	// The caller wants only the alerts that may start a remediation.
	if req.GetActionable() {
		e.mu.Lock()
		out.Alerts = e.actionableAlerts(scope, time.Now())
		e.mu.Unlock()
		for i, a := range out.GetAlerts() {
			out.Alerts[i] = redactReason(a)
		}
		slices.SortFunc(out.Alerts, func(a, b *fleetv1.Alert) int { return strings.Compare(a.GetId(), b.GetId()) })
		return out, nil
	}

	// Count the machines whose alerts the caller may not read.
	for _, m := range mesh.GetMachines() {
		isWithheld := !scope.Has(m.GetId()) && scope.HasCustomer(m.GetCustomer()) && !m.GetPrivate()
		if isWithheld && (req.GetNode() == "" || req.GetNode() == m.GetId()) {
			out.Withheld++
		}
	}
	out.SwitchedOff = e.switchedOffRules(mesh, scope, req.GetNode())

	for _, a := range latest.alerts {
		// An alert about a register row needs the right to read that customer's register. Any other
		// alert is cut down to the devices in scope.
		if a.GetRow() != "" {
			if !scope.HasRegister(a.GetCustomer()) {
				continue
			}
		} else if !readsAll {
			a = visiblePart(withUnpolledCount(a, mesh.countDevices(latest.unpolled[a.GetId()], scope)), scope)
		}
		if a == nil || mesh.isFromEarlierCustomer(a, scope) || !strings.HasPrefix(a.GetId(), req.GetId()) || req.GetNode() != "" && !isAboutNode(a, req.GetNode()) {
			continue
		}

		// The counts include the alerts beyond the limit.
		switch a.GetState() {
		case stateFiring:
			out.Firing++
		case statePending:
			out.Pending++
		case stateResolved:
			out.Resolved++
		}
		if req.GetLimit() == 0 || uint32(len(out.Alerts)) < req.GetLimit() {
			out.Alerts = append(out.Alerts, limitMachines(withReadableOperations(redactReason(a), scope), int(req.GetMaxMachines()), req.GetNode()))
		}
	}
	return out, nil
}

// visiblePart returns the part of an alert that lies within scope, or nil. It is for a scope that
// lacks some devices. An alert about no machine may be computed from any device, so such a scope
// never sees it.
func visiblePart(a *fleetv1.Alert, scope fleet.Scope) *fleetv1.Alert {
	if a.GetNode() != "" && scope.Has(a.GetNode()) {
		return a
	}
	if a.GetCause() == sourceCause { // rights are the same for all devices of a source
		if len(a.GetMachines()) > 0 && scope.Has(a.GetMachines()[0].GetNode()) {
			return a
		}
		return nil
	}

	if !slices.ContainsFunc(a.GetMachines(), func(m *fleetv1.AlertMachine) bool { return scope.Has(m.GetNode()) }) {
		return nil
	}
	a = proto.CloneOf(a)
	a.Machines = slices.DeleteFunc(a.Machines, func(m *fleetv1.AlertMachine) bool { return !scope.Has(m.GetNode()) })
	describeOutage(a)
	return a
}

// limitMachines returns a with at most limit machines, or with all if limit is 0. If node is the ID
// of one of the machines, that machine is always kept. It does not change a.
func limitMachines(a *fleetv1.Alert, limit int, node string) *fleetv1.Alert {
	all := a.GetMachines()
	if limit == 0 || len(all) <= limit {
		return a
	}

	out := &fleetv1.Alert{}
	a.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		out.ProtoReflect().Set(f, v) // unlike a clone, this does not copy the machines
		return true
	})

	out.Machines = slices.Clone(all[:limit])
	out.MoreMachines = uint32(len(all) - limit)
	if node != "" {
		if i := slices.IndexFunc(all, func(m *fleetv1.AlertMachine) bool { return m.GetNode() == node }); i >= limit {
			out.Machines[limit-1] = all[i]
		}
	}
	return out
}

func isAboutNode(a *fleetv1.Alert, node string) bool {
	return a.GetNode() == node || slices.ContainsFunc(a.GetMachines(), func(m *fleetv1.AlertMachine) bool { return m.GetNode() == node })
}

// GetRules returns the rule file in force, or the default one.
func (e *Engine) GetRules(ctx context.Context, req *fleetv1.GetRulesRequest) (*fleetv1.GetRulesResponse, error) {
	if req.GetDefaults() {
		return &fleetv1.GetRulesResponse{Text: e.defaults.Text}, nil
	}

	set := e.currentRules()
	if set == nil {
		return nil, rpc.Refuse(connect.CodeUnavailable, "again in a few seconds", "the controller has not loaded its rules yet")
	}

	e.mu.Lock()
	d := set.document
	e.mu.Unlock()
	if scope, _ := e.callerScope(ctx); scope.Confined() && d != nil {
		return &fleetv1.GetRulesResponse{Text: rulesWithheldNotice + e.defaults.Text, Revision: d.GetRevision(), Author: d.GetAuthor(), Time: d.GetTime()}, nil
	}
	return &fleetv1.GetRulesResponse{Text: set.Text, Revision: d.GetRevision(), Author: d.GetAuthor(), Time: d.GetTime(), Lacking: e.lackingRules(ctx, set.File), WithDefaults: set.WithDefaults}, nil
}

const rulesHint = "warren alerts rules show, for a valid file to compare with"

// CheckRules reads a rule file without putting it in force.
func (e *Engine) CheckRules(ctx context.Context, req *fleetv1.CheckRulesRequest) (*fleetv1.CheckRulesResponse, error) {
	file, err := rule.Parse(req.GetContent())
	if err != nil {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, rulesHint, "%w", err)
	}

	out := &fleetv1.CheckRulesResponse{Groups: uint32(len(file.Groups)), Warnings: file.Warnings(e.recentMetrics(ctx)...)}
	out.Warnings = append(out.Warnings, lackingWarning(e.lackingRules(ctx, file))...)
	for _, r := range file.Rules {
		if r.Alert != "" {
			out.AlertingRules++
		} else {
			out.RecordingRules++
		}
	}
	return out, nil
}

// recentMetrics returns the names of the metrics that were stored in the last 24 hours, if the
// caller may read all devices. If the names cannot be read, it returns nil, and the caller merely
// gets a needless warning.
func (e *Engine) recentMetrics(ctx context.Context) []string {
	if scope, mesh := e.callerScope(ctx); !mesh.ReadsAll(scope) {
		return nil
	}

	q, err := e.cfg.Storage.Querier(time.Now().Add(-24*time.Hour).UnixMilli(), time.Now().UnixMilli())
	if err != nil {
		return nil
	}
	defer q.Close()

	// Only series without a node, and those of devices without an agent, whose IDs have 40 digits,
	// may have any name. The series of machines are either built in, or recorded by rules that the
	// checked file replaces. Sensors and virtual machines have only warren's own series.
	names, _, _ := q.LabelValues(ctx, model.MetricNameLabel, nil, labels.MustNewMatcher(labels.MatchRegexp, "node", "|.{40}"),
		labels.MustNewMatcher(labels.MatchNotRegexp, series.ClassLabel, series.SensorClass+"|"+series.VMClass))
	return names
}

// TestRules runs unit tests of rules, one test file at a time. Only admins may call it, since a
// template is a program that cannot be interrupted.
func (e *Engine) TestRules(ctx context.Context, req *fleetv1.TestRulesRequest) (*fleetv1.TestRulesResponse, error) {
	const hint = "a test file in promtool's format, as docs/alerts.md shows"
	if scope, _ := e.callerScope(ctx); !scope.Admin {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "promtool test rules FILE, or ask an admin", "only an admin may run rule tests on a controller")
	}

	tests, err := unittest.Parse(req.GetContent())
	if err != nil {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, hint, "%w", err)
	}
	groups, err := e.groupsToTest(tests, req.GetRuleFiles())
	if err != nil {
		return nil, err
	}

	select {
	case e.testSlot <- struct{}{}:
		defer func() { <-e.testSlot }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	failures, err := tests.Run(ctx, groups)
	if ctx.Err() != nil {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "a longer evaluation_interval, or fewer tests in one file", "the tests did not finish in time")
	} else if err != nil {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, hint, "%w", err)
	}
	return &fleetv1.TestRulesResponse{Checks: uint32(tests.Checks()), Failures: failures}, nil
}

// groupsToTest returns the groups of the given rule files, or the groups in force if the tests name
// no rule files.
func (e *Engine) groupsToTest(tests *unittest.File, files []*fleetv1.NamedRuleFile) ([]*rule.Group, error) {
	switch {
	case len(files) > maxRuleFiles:
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "a narrower pattern", "rule_files names more than %d files", maxRuleFiles)
	case len(files) == 0 && len(tests.RuleFiles) > 0:
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "paths relative to the test file", "rule_files matches no file")
	case len(files) == 0:
		return e.currentRules().Groups, nil
	}

	var groups []*rule.Group
	for _, named := range files {
		file, err := rule.Parse(named.GetContent())
		if err != nil {
			return nil, rpc.Refuse(connect.CodeInvalidArgument, rulesHint, "%s: %w", named.GetName(), err)
		}
		groups = append(groups, file.Groups...)
	}
	return groups, nil
}
