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

// A machine is judged with readings in that many hours, on that many days. A desk that is
// on for a working day has both after three weeks.
const leastHours, leastDays = 100, 14

// The thresholds are shares of the whole machine. Half of an oversized one would still have a
// fifth to spare in its busiest hour.
const (
	idleUsual, idlePeak           = 0.02, 0.10
	oversizedUsual, oversizedPeak = 0.20, 0.40
	oversizedCores                = 4
)

// load is made of the means of hours.
type load struct {
	days int
	// usual is the 95th percentile of processor use, and peak its maximum.
	usual, peak float64
	// memory is the most in use; NaN where that is unknown.
	memory float64
}

// loadOf reads one value for each hour, with NaN for gaps. It is nil where there are too few.
func loadOf(hours []float64) *load {
	var known []float64
	l := &load{memory: math.NaN()}
	for day := range slices.Chunk(hours, 24) {
		before := len(known)
		if known = append(known, slices.DeleteFunc(slices.Clone(day), math.IsNaN)...); len(known) > before {
			l.days++
		}
	}
	if len(known) < leastHours || l.days < leastDays {
		return nil
	}
	slices.Sort(known)
	l.usual, l.peak = known[(len(known)*95+99)/100-1], known[len(known)-1]
	return l
}

// measure gives the machines their load.
func (v *survey) measure(ctx context.Context) {
	const perQuery = 200 // their IDs fit into one expression
	var ids, warnings []string
	for _, m := range v.machines {
		if m.record != nil && !m.private() {
			ids = append(ids, regexp.QuoteMeta(m.record.GetId()))
		}
	}
	what := v.T("the load of machines", "die Auslastung der Geräte")
	ask(ctx, v, what, fleetv1connect.NewQueryServiceClient, func(ctx context.Context, c fleetv1connect.QueryServiceClient) error {
		for batch := range slices.Chunk(ids, perQuery) {
			hourly := func(over, metric string) string {
				return fmt.Sprintf("max by (node) (%s_over_time(%s{node=~%q}[1h]))", over, metric, strings.Join(batch, "|"))
			}
			answer, err := c.Query(ctx, &fleetv1.QueryRequest{
				Expressions: []string{hourly("avg", series.CPUUsed), hourly("max", series.MemoryUsed)},
				RangeMs:     ((periodDays*24 - 1) * time.Hour).Milliseconds(), StepMs: time.Hour.Milliseconds(), Limit: perQuery,
			})
			if err != nil {
				return err
			}
			for i, result := range answer.GetResults() {
				warnings = append(warnings, result.GetWarnings()...)
				for _, s := range result.GetSeries() {
					switch m, l := v.byDevice[s.GetLabels()["node"]], loadOf(s.GetValues()); {
					case m == nil || l == nil:
					case i == 0:
						m.load = l
					case m.load != nil:
						m.load.memory = l.peak
					}
				}
			}
		}
		return nil
	})
	if len(warnings) > 0 {
		v.notChecked(v.T("a part of the readings", "ein Teil der Messwerte"), warnings[0])
	}
}

func (v *survey) percent(share float64) string { return v.Decimal(fmt.Sprintf("%.1f%%", 100*share)) }

// underused finds the idle machines and the oversized ones.
func (v *survey) underused() (idle, oversized *group) {
	coverage := v.T(" A machine is judged with readings in %d hours on %d of the last %d days.", " Beurteilt wird ein Gerät mit Messwerten aus %d Stunden an %d der letzten %d Tage.", leastHours, leastDays, periodDays)
	idle = &group{kind: "idle", action: "consolidate", savesPercent: 100, title: v.T("Idle machines", "Ungenutzte Geräte"), method: v.T(
		"Processor use is below %.0f%% in 95%% of the hours, and below %.0f%% in the busiest.",
		"Der Prozessor ist in 95 %% der Stunden zu weniger als %.0f %% ausgelastet, in der stärksten zu weniger als %.0f %%.", 100*idleUsual, 100*idlePeak) + coverage}
	oversized = &group{kind: "oversized", action: "replace", savesPercent: 50, title: v.T("Oversized machines", "Überdimensionierte Geräte"), method: v.T(
		"Half the size would do: processor use is below %.0f%% in 95%% of the hours, and neither it nor memory reaches %.0f%%. Half of its recurring costs can be saved.",
		"Die halbe Größe würde reichen: Der Prozessor ist in 95 %% der Stunden zu weniger als %.0f %% ausgelastet, und weder er noch der Arbeitsspeicher erreicht %.0f %%. Die Hälfte der laufenden Kosten lässt sich einsparen.",
		100*oversizedUsual, 100*oversizedPeak) + coverage}
	for _, m := range v.machines {
		if m.record == nil || m.private() {
			continue
		}
		l, cores := m.load, m.inventory.GetHardware().GetCores()
		// Controllers, gateways and technicians' machines are needed however little they do.
		mayIdle := !m.member() || m.record.GetRole() == "device"
		mayShrink := m.kind() != "laptop" && m.kind() != "desktop" && m.record.GetRole() != "technician" && (cores == 0 || cores >= oversizedCores)
		var g *group
		switch {
		case l == nil:
			idle.skip(mayIdle)
			oversized.skip(mayShrink)
			continue
		case mayIdle && l.usual < idleUsual && l.peak < idlePeak:
			g = idle
		case !mayShrink || l.usual >= oversizedUsual || l.peak >= oversizedPeak || l.memory >= oversizedPeak:
			continue
		case cores == 0:
			oversized.notJudged++
			continue
		default:
			g = oversized
		}
		f := v.priced(&finding{}, m)
		g.add(f)
		f.say(v.T("Processor use stayed within %s in 95%% of the hours, and was %s in the busiest, on %d of the last %d days.",
			"Der Prozessor war in 95 %% der Stunden zu höchstens %s ausgelastet und in der stärksten zu %s, an %d der letzten %d Tage.", v.percent(l.usual), v.percent(l.peak), l.days, periodDays))
		f.figures = map[string]float64{"cpu_p95": l.usual, "cpu_peak": l.peak, "days": float64(l.days)}
		if math.IsNaN(l.memory) {
			f.say(v.T("Memory use is unknown.", "Die Speicherbelegung ist unbekannt."))
		} else {
			f.figures["memory_peak"] = l.memory
			f.say(v.T("Memory use reached %s.", "Der Arbeitsspeicher war zu höchstens %s belegt.", v.percent(l.memory)))
		}
		f.rank = -l.usual
		if g == oversized {
			f.figures["cores"] = float64(cores)
			f.say(v.T("It has %d cores.", "Es hat %d Kerne.", cores))
		}
	}
	return idle, oversized
}
