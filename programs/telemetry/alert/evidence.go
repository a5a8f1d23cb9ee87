package alert

import (
	"context"
	"maps"
	"time"

	"warren/fleet"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

// noLongerPresent is the reason of an alert that ended with its thing or machine.
const noLongerPresent = fleet.NoLongerPresent

// verdict is what a machine's newest reading says of a thing for which a default
// rule no longer holds.
type verdict int

const (
	// unjudged is for users' own rules, and for readings that do not say what they left out.
	unjudged verdict = iota
	recovered
	removed
	unread
)

// subject says which series tell what has become of the things that a metric is about.
// A series without a label speaks for all things.
type subject struct {
	// read is there when the thing was read.
	read string
	// exists is there when the thing still exists, though read is missing.
	exists string
	// gone is there when the thing was removed.
	gone string
	// whole names the metric that is 1 while the array of a polled device's disk is degraded.
	whole string
	// section is the part of the inventory that finds the things.
	section string
	// removable tells that a thing which nothing mentions has been removed.
	removable bool
}

func subjectOf(metric string) subject {
	switch metric {
	case series.DiskUsed, series.DiskFree, series.DiskInodesUsed:
		return subject{read: metric, exists: series.MountUnreadable, removable: true}
	case series.MountUnreadable, series.MountReadOnly:
		return subject{read: series.DiskUsed, exists: series.MountUnreadable, removable: true}
	case series.CertificateRemaining, series.CertificateUnreadable:
		return subject{read: series.CertificateRemaining, exists: series.CertificateUnreadable, section: "certificates", removable: true}
	case series.DiskFailing:
		return subject{read: metric, whole: series.ArrayDegraded, section: "disk_health", removable: true}
	case series.ArrayDegraded:
		return subject{read: metric, section: "arrays", removable: true}
	case series.BackupAge:
		return subject{read: metric, section: "backups", removable: true}
	case series.CheckStatus:
		return subject{read: metric, removable: true}
	case series.VirusFindings:
		return subject{read: metric, section: "antivirus", removable: true}
	case series.VirusSignaturesAge:
		return subject{read: metric, exists: series.VirusFindings, section: "antivirus", removable: true}
	case series.ServiceFailed:
		return subject{read: series.ServicesFailed, gone: series.ServiceRemoved}
	case series.SupplyRemaining:
		return subject{read: series.SupplyLow}
	case series.SensorUnusual:
		return subject{read: series.SensorValue}
	case series.InterfaceUp:
		return subject{read: metric, exists: series.InterfaceUplink}
	case series.InterfaceErrors:
		return subject{read: metric, exists: series.InterfaceUp}
	case series.PortExposed:
		return subject{read: series.PortsExposed}
	case series.AdminNew, series.ListenerNew, series.SectionUnreadable, series.Omitted,
		series.LoginAfterFailures, series.LoginNewNetwork, series.SSHKeyNew:
		return subject{read: series.Uptime}
	}
	return subject{read: metric}
}

// findings are the parts of some machines' newest readings that one rule's alerts end by.
type findings struct {
	metric string
	subject
	// values are by metric, node and the value of the metric's label.
	values map[string]map[string]map[string]float64
	// overtaken has the nodes of which a reading arrived during the evaluation.
	overtaken map[string]bool
}

// find is called after the rule's evaluation, with the times of the readings before it.
func (r *runner) find(ctx context.Context, each *rule.Rule, nodes, devices map[string]bool, before map[string]time.Time, now time.Time) (*findings, error) {
	f := &findings{metric: each.Metrics[0], subject: subjectOf(each.Metrics[0]), values: map[string]map[string]map[string]float64{}, overtaken: map[string]bool{}}
	all := maps.Clone(nodes)
	maps.Copy(all, devices)
	for _, name := range []string{series.Settled, series.Omitted, series.SectionUnreadable, f.metric, f.read, f.exists, f.gone, f.whole} {
		m, known := series.LookupBuiltIn(name)
		if !known || f.values[name] != nil {
			continue
		}
		vector, err := r.evaluator.Query(ctx, ofNodes(name, all), now)
		if err != nil {
			return nil, err
		}
		byNode := map[string]map[string]float64{}
		for _, sample := range vector {
			node := sample.Metric.Get("node")
			if byNode[node] == nil {
				byNode[node] = map[string]float64{}
			}
			byNode[node][sample.Metric.Get(m.Label)] = sample.F
		}
		f.values[name] = byNode
	}
	after, err := r.newest(ctx, series.Uptime, nodes, now)
	for node, at := range after {
		f.overtaken[node] = !at.Equal(before[node])
	}
	return f, err
}

func (f *findings) has(metric, node, thing string) bool {
	_, named := f.values[metric][node][thing]
	_, all := f.values[metric][node][""]
	return named || all
}

// judge takes the number of the machine's things for which the rule still holds. f may be nil.
func (f *findings) judge(in *instance, holding int) verdict {
	if f != nil && fleet.SourceOf(in.Node) != "" {
		return f.judgePoll(in)
	}
	if f == nil || !f.has(series.Settled, in.Node, "") {
		return unjudged
	}
	m, _ := series.Lookup(f.metric)
	thing := in.Labels[m.Label]
	cut := m.Label != "" && f.has(series.Omitted, in.Node, m.Label)
	// A cut keeps the worst. If they are not all bad, it has hidden nothing bad.
	hidden := cut && (holding >= series.Worst || len(f.values[f.exists][in.Node]) >= series.Worst || series.RankedBy(f.metric) != f.metric)
	settled := f.values[series.Settled][in.Node][""] == 1
	read := f.has(f.read, in.Node, thing)
	switch {
	case f.has(f.gone, in.Node, thing):
		return removed
	case read && f.read == f.metric:
		return recovered
	case hidden, f.metric == series.SectionUnreadable && !settled:
		return unread
	case read:
		return recovered
	case !f.removable, !settled, f.has(f.exists, in.Node, thing), f.has(series.SectionUnreadable, in.Node, f.section):
		return unread
	}
	return removed
}
