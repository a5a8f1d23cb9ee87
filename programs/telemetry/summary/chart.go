package summary

import (
	"fmt"
	"math"

	"warren/fleet/report"
	"warren/programs/telemetry/history"
)

// The charts' plot, in the units of their view box.
const (
	plotLeft  = 46.0
	plotTop   = 14.0
	plotWidth = 650.0
)

func f(v float64) string { return fmt.Sprintf("%.1f", v) }

// dayChart has a column for each day of the month. Its axis starts below the worst day.
func (m *month) dayChart(p *report.Page) {
	const height = 105.0
	lowest := m.target
	for _, u := range m.days {
		if u.measured() > 0 {
			lowest = min(lowest, u.percent())
		}
	}
	floor := 0.0
	for _, step := range []float64{50, 80, 90, 95, 98, 99} {
		if step+(100-step)/10 < lowest {
			floor = step
		}
	}
	y := func(percent float64) float64 { return plotTop + height*(100-percent)/(100-floor) }
	p.Add(`<figure><svg viewBox="0 0 700 150" role="img" aria-label="%s">`, m.T("Availability by day", "Verfügbarkeit je Tag"))
	p.Add(`<defs><pattern id="gap" width="5" height="5" patternUnits="userSpaceOnUse" patternTransform="rotate(45)"><path d="M1 0v5" class="hatch"/></pattern></defs>`)
	for _, v := range []float64{floor, (floor + 100) / 2, 100} {
		p.Add(`<path class="grid" d="M%s %sh%s"/><text x="%s" y="%s" text-anchor="end">%s</text>`, f(plotLeft), f(y(v)), f(plotWidth), f(plotLeft-5), f(y(v)+3), m.percent(v))
	}
	days := m.from.AddDate(0, 1, -1).Day()
	step := plotWidth / float64(days)
	used := map[string]bool{}
	for i := range days {
		x := plotLeft + step*float64(i)
		p.Add("\n"+`<text x="%s" y="%s" text-anchor="middle">%s</text>`, f(x+step/2), f(y(floor)+13), fmt.Sprint(i+1))
		if i >= len(m.days) {
			continue
		}
		u := m.days[i]
		if u[history.Maintenance] > 0 {
			used["maintenance"] = true
			p.Add(`<circle class="maintenance" cx="%s" cy="%s" r="3"/>`, f(x+step/2), f(y(floor)+22))
		}
		tone := m.tone(u)
		top := y(u.percent())
		says := m.percent(u.percent())
		var unrecorded uptime
		unrecorded.add(m.gaps(), m.from.AddDate(0, 0, i).Unix(), m.from.AddDate(0, 0, i+1).Unix())
		switch {
		case u.measured() > 0:
			top = min(top, y(floor)-2)
		case u[history.Unknown]+unrecorded[history.Unknown] > 0:
			tone = "gap"
			top = plotTop
			says = m.T("no record", "keine Aufzeichnung")
		default:
			continue
		}
		used[tone] = true
		p.Add(`<rect class="%s" x="%s" y="%s" width="%s" height="%s"><title>%s: %s</title></rect>`,
			tone, f(x+2.5), f(top), f(step-5), f(y(floor)-top), m.date(m.from.AddDate(0, 0, i)), says)
	}
	p.Add(`<path class="target" d="M%s %sh%s"/></svg>`+"\n<figcaption>", f(plotLeft), f(y(m.target)), f(plotWidth))
	used["target"] = true
	for _, key := range [][2]string{
		{"target", m.T("target of %s", "Ziel von %s", m.percent(m.target))},
		{good, m.T("target met", "Ziel erreicht")},
		{bad, m.T("below the target", "unter dem Ziel")},
		{unknown, m.T("partly unknown", "teilweise unbekannt")},
		{"gap", m.T("no record", "keine Aufzeichnung")},
		{"maintenance", m.T("maintenance", "Wartung")},
	} {
		if used[key[0]] {
			p.Add(`<span><i class="%s"></i>%s</span> `, key[0], key[1])
		}
	}
	p.Add("</figcaption></figure>\n")
}

// trendChart has a column for the posture score at the end of each month, this one last.
func (m *month) trendChart(p *report.Page, scores []float64) {
	const height, step = 95.0, 46.0
	p.Add(`<figure><svg viewBox="0 0 276 130" role="img" aria-label="%s">`, m.T("Security score by month", "Sicherheitswert je Monat"))
	for i, score := range scores {
		x := step * float64(i)
		top := plotTop + height
		class := "earlier"
		says := dash
		if i == len(scores)-1 {
			class = "latest"
		}
		if !math.IsNaN(score) {
			top -= height * score / 100
			says = fmt.Sprint(score)
			p.Add(`<rect class="%s" x="%s" y="%s" width="%s" height="%s"/>`, class, f(x+8), f(top), f(step-16), f(plotTop+height-top))
		}
		p.Add(`<text x="%s" y="%s" text-anchor="middle">%s</text><text x="%s" y="%s" text-anchor="middle">%s</text>`+"\n",
			f(x+step/2), f(top-4), says, f(x+step/2), f(plotTop+height+14), fmt.Sprintf("%.3s", m.nameOf(m.from.AddDate(0, i+1-len(scores), 0))))
	}
	p.Add(`<path class="grid" d="M0 %sh276"/></svg><figcaption>%s</figcaption></figure>`+"\n", f(plotTop+height),
		m.T("Score at the end of each month. A dash is unknown.", "Wert am jeweiligen Monatsende. Ein Strich heißt unbekannt."))
}
