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

// uptime is the controllers' record of one machine during a report's period.
type uptime struct {
	// observed is the time for which the machine is known to have been either up or down.
	observed, up time.Duration
	outages      uint32
}

const (
	// maxPointsPerQuery keeps one query well within the memory that a controller allows it.
	maxPointsPerQuery = 1_000_000
	// maxPolledPoints limits the points that a report reads for all devices without an agent
	// together. It applies only if there are more than maxExactPolled such devices, whose times are
	// then estimates.
	maxPolledPoints, maxExactPolled = 10_000_000, 1000
)

// buildAvailability builds the report of how long each machine was up and down.
func (src Source) buildAvailability(ctx context.Context, s subject) (*table, error) {
	measured := slices.DeleteFunc(slices.Clone(s.machines), isWorkplace)
	var shortenedNote string
	s.since, shortenedNote = s.effectiveStart(measured)
	t := &table{
		title: s.T("Availability report", "Verfügbarkeitsbericht"), period: s.describePeriod(),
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

	uptimes, warnings, err := src.queryUptimes(ctx, measured, s)
	if err != nil {
		return nil, err
	}

	var total uptime
	var unknown time.Duration
	for _, hit := range measured {
		u := uptimes[hit.GetRecord().GetId()]
		unrecorded := max(0, s.timeAsMember(hit)-u.observed)
		t.addRow(hit, u.percentUp(), durationCell(u.up), durationCell(u.observed-u.up), durationCell(unrecorded), integerCell(u.outages).onlyIf(u.observed > 0))
		// The total's durations are means, since their sums over a large fleet do not fit a
		// Duration.
		n := time.Duration(len(measured))
		total.observed += u.observed / n
		total.up += u.up / n
		total.outages += u.outages
		unknown += unrecorded / n
	}

	t.summary = s.T("Nothing was recorded of %s in this period.", "Von %s wurde in diesem Zeitraum nichts aufgezeichnet.", s.Machines(len(s.machines), true))
	if len(measured) == 0 {
		t.summary = s.T("Only machines that people switch off are selected, and those are not measured.",
			"Es sind nur Geräte ausgewählt, die regelmäßig ausgeschaltet und daher nicht gemessen werden.")
	}
	if total.observed > 0 {
		t.summary = s.T("%s availability across %s, with %s.", "%s Verfügbarkeit auf %s, mit %s.",
			s.Decimal(total.percentUp().display), s.Machines(len(measured), true), s.Count(int(total.outages), "outage", "Ausfall", "Ausfällen"))
		if share := float64(unknown) / float64(unknown+total.observed); share >= 0.01 {
			t.summary += s.T(" There is no record of %s of the time.", " Für %s der Zeit gibt es keine Aufzeichnung.", s.Decimal(percentCell(share).display))
		}
	}

	t.summary += shortenedNote
	for _, warning := range warnings {
		t.summary += s.T(" Warning: ", " Warnung: ") + strings.TrimSuffix(warning, ".") + "."
	}
	return t, nil
}

// isWorkplace reports whether people are expected to switch the machine off.
func isWorkplace(hit *fleetv1.SearchHit) bool {
	r := hit.GetRecord()
	return fleet.IsWorkplace(&fleetv1.Machine{
		Role: r.GetRole(), Tags: r.GetTags(), Private: isPrivate(hit),
		Chassis: hit.GetSummary().GetInventory().GetHardware().GetChassis(),
	})
}

// timeAsMember returns the length of the part of the period that lies after the machine joined.
func (s subject) timeAsMember(hit *fleetv1.SearchHit) time.Duration {
	return min(s.until.Sub(s.since), s.until.Sub(time.UnixMilli(hit.GetRecord().GetJoined())))
}

// effectiveStart returns the start of the period, or the time at which the first of the machines
// joined if that is later. In the latter case it also returns a sentence that tells the reader so.
func (s subject) effectiveStart(machines []*fleetv1.SearchHit) (since time.Time, sentence string) {
	longest := s.longestTimeAsMember(machines)
	if len(machines) == 0 || longest >= s.until.Sub(s.since) {
		return s.since, ""
	}
	return s.until.Add(-longest), s.T(" The report covers only the %s since the first machine in it joined.",
		" Der Bericht umfasst nur die %s seit dem Beitritt des ersten Geräts.", durationCell(longest).display)
}

// longestTimeAsMember returns the longest timeAsMember of the machines, but at least a second.
func (s subject) longestTimeAsMember(machines []*fleetv1.SearchHit) time.Duration {
	longest := time.Second
	for _, hit := range machines {
		longest = max(longest, s.timeAsMember(hit))
	}
	return longest
}

// queryUptimes returns the uptimes by machine ID, and warnings for the reader.
//
// It reads the series warren_up and warren_agentless_up on an even grid of times. Counting their
// samples would be wrong, because there is one sample each minute and another at each change.
func (src Source) queryUptimes(ctx context.Context, machines []*fleetv1.SearchHit, s subject) (map[string]uptime, []string, error) {
	period := s.longestTimeAsMember(machines)
	// The grid has about 10,000 points, but its step stays between a second and a minute.
	step := min(max(period/10_000, time.Second), time.Minute).Truncate(time.Second)
	out := map[string]uptime{}
	var warnings []string

	// Members and polled devices have different series, so they go into separate batches.
	batchSize := min(100, maxPointsPerQuery/int(period/step))
	isMember := func(hit *fleetv1.SearchHit) bool { return !isAgentless(hit) }
	batches := slices.Collect(slices.Chunk(slices.DeleteFunc(slices.Clone(machines), isAgentless), batchSize))
	polled := slices.DeleteFunc(slices.Clone(machines), isMember)
	polledStep := step
	if len(polled) > maxExactPolled {
		polledStep = max(step, (period / time.Duration(max(1, maxPolledPoints/len(polled)))).Truncate(time.Second))
	}
	if polledStep > time.Minute {
		warnings = append(warnings, s.T("the times of %d devices without an agent are estimated from one look every %s; a report of at most %d is exact",
			"Die Zeiten von %d Geräten ohne Agent sind aus einem Wert alle %s geschätzt; ein Bericht über höchstens %d ist genau",
			len(polled), durationCell(polledStep).display, maxExactPolled))
	}

	for _, batch := range slices.AppendSeq(batches, slices.Chunk(polled, batchSize)) {
		nodeMatcher := fmt.Sprintf(`{node=~"%s"}`, strings.Join(machineIDs(batch), "|"))
		upSeries := "warren_up" + nodeMatcher
		lookbackSeconds := 90
		unlessUnpolled := ""
		step := step
		if isAgentless(batch[0]) { // Such a device is reported at least every two minutes.
			upSeries = "warren_agentless_up" + nodeMatcher
			lookbackSeconds = 150
			unlessUnpolled = " unless on (node) warren_agentless_unpolled" + nodeMatcher
			step = polledStep
		}

		grid := fmt.Sprintf("(max by (node) (last_over_time(%s[%ds]))%s)[%ds:%ds]", upSeries, lookbackSeconds, unlessUnpolled, period/time.Second, step/time.Second)
		// The results are the number of observed points, the number of points at which the machine
		// was up, and the number of outages.
		expressions := []string{
			"count_over_time(" + grid + ")",
			"sum_over_time(" + grid + ")",
			fmt.Sprintf("sum by (node) (resets(%s[%ds]))", upSeries, period/time.Second),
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
				// i is the index of the result's expression in expressions.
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
		if u.up < u.observed && u.outages == 0 { // The machine was already down when the record began.
			u.outages = 1
			out[node] = u
		}
	}

	slices.Sort(warnings)
	return out, slices.Compact(warnings), nil
}

// percentUp returns the availability. It rounds down, so that only a machine that was never down
// has 100%.
func (u uptime) percentUp() cell {
	return numberCell(math.Floor(10_000*(float64(u.up)/float64(u.observed))+1e-6)/100, 2, "%").onlyIf(u.observed > 0)
}

// durationCell returns a cell that has d in seconds for CSV, and in larger units for the page.
func durationCell(d time.Duration) cell {
	d = d.Truncate(time.Second)
	c := numberCell(d.Seconds(), 0, " s")
	switch {
	case d == 0:
		c.display = "0"
	case d >= day:
		c.display = fmt.Sprintf("%d d %d h", d/day, d%day/time.Hour)
	case d >= time.Hour:
		c.display = fmt.Sprintf("%d h %d min", d/time.Hour, d%time.Hour/time.Minute)
	case d >= time.Minute:
		c.display = fmt.Sprintf("%d min", d/time.Minute)
	}
	return c
}
