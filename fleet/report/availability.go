package report

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// uptime is what the controllers saw of one machine.
type uptime struct {
	observed, up time.Duration
	outages      uint32
}

const (
	// pointsPerQuery keeps one query well within the memory that a controller allows it.
	pointsPerQuery = 1_000_000
	// polledPoints bounds the grid of all devices without an agent together, beyond manyPolled of them.
	polledPoints, manyPolled = 10_000_000, 1000
)

func (src Source) availability(ctx context.Context, s subject) (*table, error) {
	measured := slices.DeleteFunc(slices.Clone(s.machines), workplace)
	var shortened string
	s.since, shortened = s.sinceFirstJoined(measured)
	t := &table{
		title: s.T("Availability report", "Verfügbarkeitsbericht"), period: s.period(),
		note: s.T("Availability is the time up out of the time up or down. Unknown is time after joining for which the controllers "+
			"have no record for this customer; it counts as neither. Maintenance counts as down. Private machines, desks and laptops are not measured.",
			"Die Verfügbarkeit ist der Anteil der Zeit online an der Zeit online oder ausgefallen. Unbekannt ist Zeit nach dem Beitritt ohne "+
				"Aufzeichnung für diesen Kunden; sie zählt zu keinem von beiden. Wartung zählt als Ausfall. Private Geräte, Arbeitsplätze und Laptops werden nicht gemessen."),
		columns: []column{
			{"availability_percent", s.T("Availability", "Verfügbarkeit"), true},
			{"up_seconds", s.T("Up", "Online"), true},
			{"down_seconds", s.T("Down", "Ausgefallen"), true},
			{"unknown_seconds", s.T("Unknown", "Unbekannt"), true},
			{"outages", s.T("Outages", "Ausfälle"), true},
		},
	}
	if s.presentCustomer && src.CheckMoves != nil {
		if err := src.CheckMoves(measured, s.since); err != nil {
			return nil, err
		}
	}
	uptimes, warnings, err := src.uptimes(ctx, measured, s)
	if err != nil {
		return nil, err
	}
	var total uptime
	var unknown time.Duration
	for _, hit := range measured {
		u := uptimes[hit.GetRecord().GetId()]
		gap := max(0, s.membership(hit)-u.observed)
		t.add(hit, u.share(), duration(u.up), duration(u.observed-u.up), duration(gap), integer(u.outages).when(u.observed > 0))
		// Means, since the sum over a large fleet does not fit a Duration.
		n := time.Duration(len(measured))
		total.observed += u.observed / n
		total.up += u.up / n
		total.outages += u.outages
		unknown += gap / n
	}
	t.summary = s.T("Nothing was recorded of %s in this period.", "Von %s wurde in diesem Zeitraum nichts aufgezeichnet.", s.Machines(len(s.machines), true))
	if len(measured) == 0 {
		t.summary = s.T("Only machines that people switch off are selected, and those are not measured.",
			"Es sind nur Geräte ausgewählt, die regelmäßig ausgeschaltet und daher nicht gemessen werden.")
	}
	if total.observed > 0 {
		t.summary = s.T("%s availability across %s, with %s.", "%s Verfügbarkeit auf %s, mit %s.",
			s.Decimal(total.share().shown), s.Machines(len(measured), true), s.Count(int(total.outages), "outage", "Ausfall", "Ausfällen"))
		if share := float64(unknown) / float64(unknown+total.observed); share >= 0.01 {
			t.summary += s.T(" There is no record of %s of the time.", " Für %s der Zeit gibt es keine Aufzeichnung.", s.Decimal(percent(share).shown))
		}
	}
	t.summary += shortened
	for _, warning := range warnings {
		t.summary += s.T(" Warning: ", " Warnung: ") + strings.TrimSuffix(warning, ".") + "."
	}
	return t, nil
}

func workplace(hit *fleetv1.SearchHit) bool {
	r := hit.GetRecord()
	return fleet.IsWorkplace(&fleetv1.Machine{
		Role: r.GetRole(), Tags: r.GetTags(), Private: private(hit),
		Chassis: hit.GetSummary().GetInventory().GetHardware().GetChassis(),
	})
}

// membership is how much of the period lies after a machine joined.
func (s subject) membership(hit *fleetv1.SearchHit) time.Duration {
	return min(s.until.Sub(s.since), s.until.Sub(time.UnixMilli(hit.GetRecord().GetJoined())))
}

// sinceFirstJoined returns the start of the period, which is not before the first of the machines has
// joined, and a sentence for the summary if that shortens it.
func (s subject) sinceFirstJoined(machines []*fleetv1.SearchHit) (since time.Time, sentence string) {
	longest := s.longestMembership(machines)
	if len(machines) == 0 || longest >= s.until.Sub(s.since) {
		return s.since, ""
	}
	return s.until.Add(-longest), s.T(" The report covers only the %s since the first machine in it joined.",
		" Der Bericht umfasst nur die %s seit dem Beitritt des ersten Geräts.", duration(longest).shown)
}

// longestMembership is at least a second.
func (s subject) longestMembership(machines []*fleetv1.SearchHit) time.Duration {
	longest := time.Second
	for _, hit := range machines {
		longest = max(longest, s.membership(hit))
	}
	return longest
}

// uptimes reads warren_up and warren_agentless_up on an even grid. Counting their samples
// would not do: there is one each minute, but also one at each change.
func (src Source) uptimes(ctx context.Context, machines []*fleetv1.SearchHit, s subject) (map[string]uptime, []string, error) {
	period := s.longestMembership(machines)
	step := min(max(period/10_000, time.Second), time.Minute).Truncate(time.Second)
	out := map[string]uptime{}
	var warnings []string
	size := min(100, pointsPerQuery/int(period/step))
	member := func(hit *fleetv1.SearchHit) bool { return !agentless(hit) }
	batches := slices.Collect(slices.Chunk(slices.DeleteFunc(slices.Clone(machines), agentless), size))
	polled := slices.DeleteFunc(slices.Clone(machines), member)
	polledStep := step
	if len(polled) > manyPolled {
		polledStep = max(step, (period / time.Duration(max(1, polledPoints/len(polled)))).Truncate(time.Second))
	}
	if polledStep > time.Minute {
		warnings = append(warnings, s.T("the times of %d devices without an agent are estimated from one look every %s; a report of at most %d is exact",
			"Die Zeiten von %d Geräten ohne Agent sind aus einem Wert alle %s geschätzt; ein Bericht über höchstens %d ist genau",
			len(polled), duration(polledStep).shown, manyPolled))
	}
	for _, batch := range slices.AppendSeq(batches, slices.Chunk(polled, size)) {
		nodes := fmt.Sprintf(`{node=~"%s"}`, strings.Join(ids(batch), "|"))
		up := "warren_up" + nodes
		lasts := 90
		known := ""
		step := step
		if agentless(batch[0]) { // it is reported at least every two minutes
			up = "warren_agentless_up" + nodes
			lasts = 150
			known = " unless on (node) warren_agentless_unpolled" + nodes
			step = polledStep
		}
		grid := fmt.Sprintf("(max by (node) (last_over_time(%s[%ds]))%s)[%ds:%ds]", up, lasts, known, period/time.Second, step/time.Second)
		expressions := []string{
			"count_over_time(" + grid + ")",
			"sum_over_time(" + grid + ")",
			fmt.Sprintf("sum by (node) (resets(%s[%ds]))", up, period/time.Second),
		}
		answer, err := src.Query.Query(ctx, &fleetv1.QueryRequest{
			Expressions: expressions, End: s.until.UnixMilli(), Limit: uint32(len(batch)), PresentCustomer: s.presentCustomer,
		})
		if err != nil {
			return nil, nil, err
		}
		for i, result := range answer.GetResults() {
			warnings = append(warnings, result.GetWarnings()...)
			for _, series := range result.GetSeries() {
				node := series.GetLabels()["node"]
				values := series.GetValues()
				if len(values) == 0 || math.IsNaN(values[0]) {
					continue
				}
				u := out[node]
				switch i {
				case 0:
					u.observed = time.Duration(values[0] * float64(step))
				case 1:
					u.up = time.Duration(values[0] * float64(step))
				default:
					u.outages = uint32(values[0])
				}
				out[node] = u
			}
		}
	}
	for node, u := range out {
		if u.up < u.observed && u.outages == 0 { // it was down when the record begins
			u.outages = 1
			out[node] = u
		}
	}
	slices.Sort(warnings)
	return out, slices.Compact(warnings), nil
}

// share rounds down, so that only a machine that was never down has 100%.
func (u uptime) share() cell {
	return number(math.Floor(10_000*(float64(u.up)/float64(u.observed))+1e-6)/100, 2, "%").when(u.observed > 0)
}

func duration(d time.Duration) cell {
	d = d.Truncate(time.Second)
	c := number(d.Seconds(), 0, " s")
	switch {
	case d == 0:
		c.shown = "0"
	case d >= day:
		c.shown = fmt.Sprintf("%d d %d h", d/day, d%day/time.Hour)
	case d >= time.Hour:
		c.shown = fmt.Sprintf("%d h %d min", d/time.Hour, d%time.Hour/time.Minute)
	case d >= time.Minute:
		c.shown = fmt.Sprintf("%d min", d/time.Minute)
	}
	return c
}
