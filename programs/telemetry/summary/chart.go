package summary

import (
	"fmt"
	"math"

	"warren/fleet/report"
	"warren/programs/telemetry/history"
)

// The position and width of the plot area, in the units of the SVG view box.
const (
	plotLeft  = 46.0
	plotTop   = 14.0
	plotWidth = 650.0
)

// coord formats an SVG coordinate.
func coord(v float64) string { return fmt.Sprintf("%.1f", v) }

// writeDayChart writes a chart of the availability, with a column for each day of the month.
func (m *month) writeDayChart(p *report.Page) {
	const height = 105.0

	// Start the vertical axis at a round value below both the worst day and the target.
	lowest := m.target
	for _, u := range m.days {
		if u.measuredSeconds() > 0 {
			lowest = min(lowest, u.availability())
		}
	}
	axisMin := 0.0
	for _, candidate := range []float64{50, 80, 90, 95, 98, 99} {
		if candidate+(100-candidate)/10 < lowest {
			axisMin = candidate
		}
	}
	y := func(percent float64) float64 { return plotTop + height*(100-percent)/(100-axisMin) }

	// Write the hatching for days without a record, and the grid lines.
	p.Add(`<figure><svg viewBox="0 0 700 150" role="img" aria-label="%s">`, m.T("Availability by day", "Verfügbarkeit je Tag"))
	p.Add(`<defs><pattern id="gap" width="5" height="5" patternUnits="userSpaceOnUse" patternTransform="rotate(45)"><path d="M1 0v5" class="hatch"/></pattern></defs>`)
	for _, v := range []float64{axisMin, (axisMin + 100) / 2, 100} {
		p.Add(`<path class="grid" d="M%s %sh%s"/><text x="%s" y="%s" text-anchor="end">%s</text>`, coord(plotLeft), coord(y(v)), coord(plotWidth), coord(plotLeft-5), coord(y(v)+3), m.formatPercent(v))
	}

	// Write a label and a column for each day.
	days := m.from.AddDate(0, 1, -1).Day()
	dayWidth := plotWidth / float64(days)
	inLegend := map[string]bool{}
	for i := range days {
		x := plotLeft + dayWidth*float64(i)
		p.Add("\n"+`<text x="%s" y="%s" text-anchor="middle">%s</text>`, coord(x+dayWidth/2), coord(y(axisMin)+13), fmt.Sprint(i+1))
		if i >= len(m.days) {
			continue
		}

		u := m.days[i]
		if u[history.Maintenance] > 0 {
			inLegend["maintenance"] = true
			p.Add(`<circle class="maintenance" cx="%s" cy="%s" r="3"/>`, coord(x+dayWidth/2), coord(y(axisMin)+22))
		}

		tone := m.availabilityTone(u)
		top := y(u.availability())
		tooltip := m.formatPercent(u.availability())
		var unrecorded uptime
		unrecorded.addSpans(m.recordingGaps(), m.from.AddDate(0, 0, i).Unix(), m.from.AddDate(0, 0, i+1).Unix())
		// A measured day gets a column that is at least 2 units high. A day with only unknown time
		// is hatched over the full height. Any other day, such as one spent in maintenance, gets no
		// column.
		switch {
		case u.measuredSeconds() > 0:
			top = min(top, y(axisMin)-2)
		case u[history.Unknown]+unrecorded[history.Unknown] > 0:
			tone = "gap"
			top = plotTop
			tooltip = m.T("no record", "keine Aufzeichnung")
		default:
			continue
		}

		inLegend[tone] = true
		p.Add(`<rect class="%s" x="%s" y="%s" width="%s" height="%s"><title>%s: %s</title></rect>`,
			tone, coord(x+2.5), coord(top), coord(dayWidth-5), coord(y(axisMin)-top), m.formatDate(m.from.AddDate(0, 0, i)), tooltip)
	}

	// Write the target line, and a legend of the styles that the chart uses.
	p.Add(`<path class="target" d="M%s %sh%s"/></svg>`+"\n<figcaption>", coord(plotLeft), coord(y(m.target)), coord(plotWidth))
	inLegend["target"] = true
	for _, key := range [][2]string{
		{"target", m.T("target of %s", "Ziel von %s", m.formatPercent(m.target))},
		{toneGood, m.T("target met", "Ziel erreicht")},
		{toneBad, m.T("below the target", "unter dem Ziel")},
		{toneUnknown, m.T("partly unknown", "teilweise unbekannt")},
		{"gap", m.T("no record", "keine Aufzeichnung")},
		{"maintenance", m.T("maintenance", "Wartung")},
	} {
		if inLegend[key[0]] {
			p.Add(`<span><i class="%s"></i>%s</span> `, key[0], key[1])
		}
	}
	p.Add("</figcaption></figure>\n")
}

// writeTrendChart writes a chart of the posture score at the end of each month. The last score is
// that of the summary's month, and NaN means unknown.
func (m *month) writeTrendChart(p *report.Page, scores []float64) {
	const height, monthWidth = 95.0, 46.0
	p.Add(`<figure><svg viewBox="0 0 276 130" role="img" aria-label="%s">`, m.T("Security score by month", "Sicherheitswert je Monat"))

	for i, score := range scores {
		x := monthWidth * float64(i)
		top := plotTop + height
		class := "earlier"
		label := dash
		if i == len(scores)-1 {
			class = "latest"
		}
		if !math.IsNaN(score) {
			top -= height * score / 100
			label = fmt.Sprint(score)
			p.Add(`<rect class="%s" x="%s" y="%s" width="%s" height="%s"/>`, class, coord(x+8), coord(top), coord(monthWidth-16), coord(plotTop+height-top))
		}
		p.Add(`<text x="%s" y="%s" text-anchor="middle">%s</text><text x="%s" y="%s" text-anchor="middle">%s</text>`+"\n",
			coord(x+monthWidth/2), coord(top-4), label, coord(x+monthWidth/2), coord(plotTop+height+14), fmt.Sprintf("%.3s", m.monthName(m.from.AddDate(0, i+1-len(scores), 0))))
	}

	p.Add(`<path class="grid" d="M0 %sh276"/></svg><figcaption>%s</figcaption></figure>`+"\n", coord(plotTop+height),
		m.T("Score at the end of each month. A dash is unknown.", "Wert am jeweiligen Monatsende. Ein Strich heißt unbekannt."))
}
