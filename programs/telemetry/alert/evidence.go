package alert

import (
	"context"
	"maps"
	"time"

	"warren/fleet"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

// noLongerPresent is the reason of an alert that ended because its thing or its machine was
// removed.
const noLongerPresent = fleet.NoLongerPresent

// verdict is what a machine's newest reading says about a thing, such as a mount or a service, that
// has stopped matching a default rule.
type verdict int

const (
	// verdictNone is for users' own rules, and for readings that do not say what they left out.
	verdictNone verdict = iota
	// verdictRecovered means that the thing was read and is fine.
	verdictRecovered
	// verdictRemoved means that the thing does not exist any more.
	verdictRemoved
	// verdictUnread means that the thing was not read, so its alert stays.
	verdictUnread
)

// relatedMetrics names the metrics that show what has become of the things that a rule's metric is
// about. A series without the label that names a thing applies to all things.
type relatedMetrics struct {
	// readMetric has a series if the thing was read.
	readMetric string
	// existsMetric has a series if the thing still exists, although readMetric has none.
	existsMetric string
	// removedMetric has a series if the thing was removed.
	removedMetric string
	// arrayMetric is 1 while the array of a polled device's disk is degraded.
	arrayMetric string
	// section is the section of the inventory that finds the things.
	section string
	// absenceMeansRemoved is set if a thing for which none of the metrics has a series counts as
	// removed.
	absenceMeansRemoved bool
}

func relatedMetricsOf(metric string) relatedMetrics {
	switch metric {
	case series.DiskUsed, series.DiskFree, series.DiskInodesUsed:
		return relatedMetrics{readMetric: metric, existsMetric: series.MountUnreadable, absenceMeansRemoved: true}
	case series.MountUnreadable, series.MountReadOnly:
		return relatedMetrics{readMetric: series.DiskUsed, existsMetric: series.MountUnreadable, absenceMeansRemoved: true}
	case series.CertificateRemaining, series.CertificateUnreadable:
		return relatedMetrics{readMetric: series.CertificateRemaining, existsMetric: series.CertificateUnreadable, section: "certificates", absenceMeansRemoved: true}
	case series.DiskFailing:
		return relatedMetrics{readMetric: metric, arrayMetric: series.ArrayDegraded, section: "disk_health", absenceMeansRemoved: true}
	case series.ArrayDegraded:
		return relatedMetrics{readMetric: metric, section: "arrays", absenceMeansRemoved: true}
	case series.BackupAge:
		return relatedMetrics{readMetric: metric, section: "backups", absenceMeansRemoved: true}
	case series.CheckStatus:
		return relatedMetrics{readMetric: metric, absenceMeansRemoved: true}
	case series.VirusFindings:
		return relatedMetrics{readMetric: metric, section: "antivirus", absenceMeansRemoved: true}
	case series.VirusSignaturesAge:
		return relatedMetrics{readMetric: metric, existsMetric: series.VirusFindings, section: "antivirus", absenceMeansRemoved: true}
	case series.ServiceFailed:
		return relatedMetrics{readMetric: series.ServicesFailed, removedMetric: series.ServiceRemoved}
	case series.SupplyRemaining:
		return relatedMetrics{readMetric: series.SupplyLow}
	case series.SensorUnusual:
		return relatedMetrics{readMetric: series.SensorValue}
	case series.InterfaceUp:
		return relatedMetrics{readMetric: metric, existsMetric: series.InterfaceUplink}
	case series.InterfaceErrors:
		return relatedMetrics{readMetric: metric, existsMetric: series.InterfaceUp}
	case series.PortExposed:
		return relatedMetrics{readMetric: series.PortsExposed}
	case series.AdminNew, series.ListenerNew, series.SectionUnreadable, series.Omitted,
		series.LoginAfterFailures, series.LoginNewNetwork, series.SSHKeyNew:
		return relatedMetrics{readMetric: series.Uptime}
	}
	return relatedMetrics{readMetric: metric}
}

// evidence holds the values from machines' newest readings that decide whether the alerts of one
// rule end.
type evidence struct {
	// metric is the first metric that the rule reads.
	metric string
	relatedMetrics
	// values is keyed by metric, then by node, and then by thing, which is the value of the
	// metric's label.
	values map[string]map[string]map[string]float64
	// hasNewerReading is true for the nodes from which a reading arrived during the evaluation.
	hasNewerReading map[string]bool
}

// collectEvidence queries the evidence for the rule r on the given machines and polled devices. It
// is called after r has been evaluated. readingTimes holds the time of each machine's newest
// reading before that evaluation.
func (gr *groupRunner) collectEvidence(ctx context.Context, r *rule.Rule, nodes, devices map[string]bool, readingTimes map[string]time.Time, now time.Time) (*evidence, error) {
	e := &evidence{metric: r.Metrics[0], relatedMetrics: relatedMetricsOf(r.Metrics[0]), values: map[string]map[string]map[string]float64{}, hasNewerReading: map[string]bool{}}
	allIDs := maps.Clone(nodes)
	maps.Copy(allIDs, devices)

	for _, name := range []string{series.Settled, series.Omitted, series.SectionUnreadable, e.metric, e.readMetric, e.existsMetric, e.removedMetric, e.arrayMetric} {
		metric, known := series.LookupBuiltIn(name)
		if !known || e.values[name] != nil {
			continue
		}
		vector, err := gr.evaluator.Query(ctx, nodeSelector(name, allIDs), now)
		if err != nil {
			return nil, err
		}

		byNode := map[string]map[string]float64{}
		for _, sample := range vector {
			node := sample.Metric.Get("node")
			if byNode[node] == nil {
				byNode[node] = map[string]float64{}
			}
			byNode[node][sample.Metric.Get(metric.Label)] = sample.F
		}
		e.values[name] = byNode
	}

	newTimes, err := gr.latestSampleTimes(ctx, series.Uptime, nodes, now)
	for node, at := range newTimes {
		e.hasNewerReading[node] = !at.Equal(readingTimes[node])
	}
	return e, err
}

// hasSeries reports whether metric has a series on node that is about thing, or about all things.
func (e *evidence) hasSeries(metric, node, thing string) bool {
	_, forThing := e.values[metric][node][thing]
	_, forAll := e.values[metric][node][""]
	return forThing || forAll
}

// verdictFor returns the verdict on an instance that has stopped matching. stillMatching is the
// number of things on the same machine that the rule still matches. e may be nil.
func (e *evidence) verdictFor(in *instance, stillMatching int) verdict {
	// Only a device without an agent has an ID that contains a source. Such a device is judged by
	// its polls.
	if e != nil && fleet.SourceOf(in.Node) != "" {
		return e.verdictForPoll(in)
	}
	// A reading without the series Settled does not say what it left out.
	if e == nil || !e.hasSeries(series.Settled, in.Node, "") {
		return verdictNone
	}

	metric, _ := series.Lookup(e.metric)
	thing := in.Labels[metric.Label]
	isTruncated := metric.Label != "" && e.hasSeries(series.Omitted, in.Node, metric.Label)
	// A machine with too many things reports only the worst ones. If those are not all bad, it has
	// omitted nothing bad.
	mayBeOmitted := isTruncated && (stillMatching >= series.KeptWorst || len(e.values[e.existsMetric][in.Node]) >= series.KeptWorst || series.RankedBy(e.metric) != e.metric)
	// A machine is not settled while it is starting.
	isSettled := e.values[series.Settled][in.Node][""] == 1
	wasRead := e.hasSeries(e.readMetric, in.Node, thing)

	switch {
	case e.hasSeries(e.removedMetric, in.Node, thing):
		// The machine says that the thing was removed.
		return verdictRemoved
	case wasRead && e.readMetric == e.metric:
		// The rule's own metric has a value for the thing, and that value no longer matches.
		return verdictRecovered
	case mayBeOmitted, e.metric == series.SectionUnreadable && !isSettled:
		// The series may be missing only because the machine left it out, or is still starting.
		return verdictUnread
	case wasRead:
		// A related metric shows that the thing was read.
		return verdictRecovered
	case !e.absenceMeansRemoved, !isSettled, e.hasSeries(e.existsMetric, in.Node, thing), e.hasSeries(series.SectionUnreadable, in.Node, e.section):
		// The thing was not read, but that does not prove that it is gone. Either absence means
		// nothing for this metric, or the machine is starting, or the thing still exists, or its
		// section of the inventory is unreadable.
		return verdictUnread
	}
	return verdictRemoved
}
