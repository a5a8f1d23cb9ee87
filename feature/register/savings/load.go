package savings

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet/series"
)

// A machine's load is judged only if it has readings for at least minHours hours, spread over at
// least minDays days. A desktop that is on during working hours reaches both after three weeks.
const (
	minHours = 100
	minDays  = 14
)

// These thresholds for CPU and memory use are fractions of the whole machine. The P95 thresholds
// apply to the 95th percentile of the hours, and the peak thresholds to the busiest hour. An
// oversized machine of half the size would still have a fifth to spare in its busiest hour.
const (
	idleP95       = 0.02
	idlePeak      = 0.10
	oversizedP95  = 0.20
	oversizedPeak = 0.40
	// oversizedCores is the smallest number of cores with which a machine can count as oversized.
	oversizedCores = 4
)

// load says how busy a machine was. CPU and memory use are fractions from 0 to 1.
type load struct {
	// days is the number of days with readings.
	days int
	// cpuP95 and cpuPeak are the 95th percentile and the maximum of the hourly means of CPU use.
	cpuP95, cpuPeak float64
	// memoryPeak is the highest memory use, or NaN if it is unknown.
	memoryPeak float64
}

// hourlyStats summarises a series that has one value for each hour.
type hourlyStats struct {
	// days is the number of days with a value.
	days      int
	p95, peak float64
}

// statsOf summarises hourly values, where NaN means that an hour has no reading. enough is false if
// there are too few readings to judge a machine.
func statsOf(hours []float64) (stats hourlyStats, enough bool) {
	var known []float64
	for day := range slices.Chunk(hours, 24) {
		readings := slices.DeleteFunc(slices.Clone(day), math.IsNaN)
		if len(readings) > 0 {
			stats.days++
		}
		known = append(known, readings...)
	}
	if len(known) < minHours || stats.days < minDays {
		return stats, false
	}

	slices.Sort(known)
	rank := (len(known)*95 + 99) / 100 // rounded up
	stats.p95 = known[rank-1]
	stats.peak = known[len(known)-1]
	return stats, true
}

// measureLoads asks the controllers for the load of each machine that is not private.
func (v *survey) measureLoads(ctx context.Context) {
	const machinesPerQuery = 200 // this many IDs fit into one expression
	var quotedIDs, warnings []string
	for _, m := range v.machines {
		if m.record != nil && !m.isPrivate() {
			quotedIDs = append(quotedIDs, regexp.QuoteMeta(m.record.GetId()))
		}
	}

	subject := v.T("the load of machines", "die Auslastung der Geräte")
	askControllers(ctx, v, subject, fleetv1connect.NewQueryServiceClient, func(ctx context.Context, c fleetv1connect.QueryServiceClient) error {
		for batch := range slices.Chunk(quotedIDs, machinesPerQuery) {
			answer, err := c.Query(ctx, &fleetv1.QueryRequest{
				Expressions: []string{hourlyExpression("avg", series.CPUUsed, batch), hourlyExpression("max", series.MemoryUsed, batch)},
				RangeMs:     ((periodDays*24 - 1) * time.Hour).Milliseconds(),
				StepMs:      time.Hour.Milliseconds(),
				Limit:       machinesPerQuery,
			})
			if err != nil {
				return err
			}

			for i, result := range answer.GetResults() {
				warnings = append(warnings, result.GetWarnings()...)
				// The results are in the order of the expressions: CPU first, then memory.
				isCPU := i == 0
				for _, s := range result.GetSeries() {
					m := v.byDevice[s.GetLabels()["node"]]
					stats, enough := statsOf(s.GetValues())
					if m == nil || !enough {
						continue
					}
					if isCPU {
						m.load = &load{days: stats.days, cpuP95: stats.p95, cpuPeak: stats.peak, memoryPeak: math.NaN()}
					} else if m.load != nil {
						m.load.memoryPeak = stats.peak
					}
				}
			}
		}
		return nil
	})

	if len(warnings) > 0 {
		v.noteUnchecked(v.T("a part of the readings", "ein Teil der Messwerte"), warnings[0])
	}
}

// hourlyExpression returns the PromQL query for a metric of some machines. aggregate is "avg" or
// "max", and reduces each hour to one value. quotedIDs holds the machines' IDs, escaped for a
// regular expression.
func hourlyExpression(aggregate, metric string, quotedIDs []string) string {
	return fmt.Sprintf("max by (node) (%s_over_time(%s{node=~%q}[1h]))", aggregate, metric, strings.Join(quotedIDs, "|"))
}

// formatPercent formats a fraction from 0 to 1 as a percentage.
func (v *survey) formatPercent(fraction float64) string {
	return v.Decimal(fmt.Sprintf("%.1f%%", 100*fraction))
}

// findUnderused finds the idle machines and the oversized ones.
func (v *survey) findUnderused() (idle, oversized *group) {
	coverageNote := v.T(" A machine is judged with readings in %d hours on %d of the last %d days.", " Beurteilt wird ein Gerät mit Messwerten aus %d Stunden an %d der letzten %d Tage.", minHours, minDays, periodDays)
	idle = &group{kind: "idle", action: "consolidate", savesPercent: 100, title: v.T("Idle machines", "Ungenutzte Geräte"), method: v.T(
		"Processor use is below %.0f%% in 95%% of the hours, and below %.0f%% in the busiest.",
		"Der Prozessor ist in 95 %% der Stunden zu weniger als %.0f %% ausgelastet, in der stärksten zu weniger als %.0f %%.", 100*idleP95, 100*idlePeak) + coverageNote}
	oversized = &group{kind: "oversized", action: "replace", savesPercent: 50, title: v.T("Oversized machines", "Überdimensionierte Geräte"), method: v.T(
		"Half the size would do: processor use is below %.0f%% in 95%% of the hours, and neither it nor memory reaches %.0f%%. Half of its recurring costs can be saved.",
		"Die halbe Größe würde reichen: Der Prozessor ist in 95 %% der Stunden zu weniger als %.0f %% ausgelastet, und weder er noch der Arbeitsspeicher erreicht %.0f %%. Die Hälfte der laufenden Kosten lässt sich einsparen.",
		100*oversizedP95, 100*oversizedPeak) + coverageNote}

	for _, m := range v.machines {
		// A computer that only the register knows has no device record, and so no readings.
		if m.record == nil || m.isPrivate() {
			continue
		}

		l := m.load
		cores := m.inventory.GetHardware().GetCores() // 0 is unknown
		// Controllers, gateways and technicians' machines are needed however little they do.
		canBeIdle := !m.isMember() || m.record.GetRole() == "device"
		isPersonal := m.componentKind() == "laptop" || m.componentKind() == "desktop" || m.record.GetRole() == "technician"
		canBeOversized := !isPersonal && (cores == 0 || cores >= oversizedCores)

		switch {
		case l == nil:
			idle.countNotJudgedIf(canBeIdle)
			oversized.countNotJudgedIf(canBeOversized)
		case canBeIdle && l.cpuP95 < idleP95 && l.cpuPeak < idlePeak:
			idle.addFinding(v.loadFinding(m))
		case !canBeOversized || l.needsFullSize():
			// The machine's size is justified, so there is nothing to report.
		case cores == 0:
			oversized.notJudged++
		default:
			f := v.loadFinding(m)
			f.figures["cores"] = float64(cores)
			f.addEvidence(v.T("It has %d cores.", "Es hat %d Kerne.", cores))
			oversized.addFinding(f)
		}
	}
	return idle, oversized
}

// needsFullSize reports whether a machine of half the size would be too small. Unknown memory use
// is ignored.
func (l *load) needsFullSize() bool {
	return l.cpuP95 >= oversizedP95 || l.cpuPeak >= oversizedPeak || l.memoryPeak >= oversizedPeak
}

// loadFinding returns a finding about a machine whose load is known. The least busy machine ranks first.
func (v *survey) loadFinding(m *machine) *finding {
	l := m.load
	f := &finding{rank: -l.cpuP95, figures: map[string]float64{"cpu_p95": l.cpuP95, "cpu_peak": l.cpuPeak, "days": float64(l.days)}}
	v.attachMachine(f, m)
	f.addEvidence(v.T("Processor use stayed within %s in 95%% of the hours, and was %s in the busiest, on %d of the last %d days.",
		"Der Prozessor war in 95 %% der Stunden zu höchstens %s ausgelastet und in der stärksten zu %s, an %d der letzten %d Tage.", v.formatPercent(l.cpuP95), v.formatPercent(l.cpuPeak), l.days, periodDays))
	if math.IsNaN(l.memoryPeak) {
		f.addEvidence(v.T("Memory use is unknown.", "Die Speicherbelegung ist unbekannt."))
	} else {
		f.figures["memory_peak"] = l.memoryPeak
		f.addEvidence(v.T("Memory use reached %s.", "Der Arbeitsspeicher war zu höchstens %s belegt.", v.formatPercent(l.memoryPeak)))
	}
	return f
}
