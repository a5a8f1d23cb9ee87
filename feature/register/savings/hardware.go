package savings

import (
	"fmt"
	"math"

	"warren/feature/register/book"
)

// A server's score has up to 40 points for low load, 30 for its age and 30 for its warranty.
const (
	leastScore = 30
	// busy is the usual processor use from which a server stays physical.
	busy = 0.5
)

// A desktop is named if its holder works remotely that often, or at all once it is that old.
const laptopDays, laptopYears = 2, 4

// age notes how many years old a component is, and is NaN where that is unknown.
func (v *survey) age(f *finding, r *book.Row) float64 {
	bought := r.Date("bought")
	if bought == 0 {
		f.say(v.T("Its age is unknown.", "Das Alter ist unbekannt."))
		return math.NaN()
	}
	years := math.Floor(max(0, float64(v.today-bought))/365.25*10) / 10
	f.figures["age_years"] = years
	f.say(v.T("It is %s years old.", "Es ist %s Jahre alt.", v.Decimal(fmt.Sprintf("%.1f", years))))
	return years
}

// virtualisable finds the physical servers that could be virtual, by their score.
func (v *survey) virtualisable() *group {
	g := &group{kind: "virtualise", action: "virtualise", savesPercent: 100, title: v.T("Servers that could be virtual", "Server, die virtuell sein könnten"), method: v.T(
		"Physical servers with at least %d of 100 points: up to 40 for low load, 6 for each of five years of age, and 30 for a warranty that has ended, or 15 within its last year.",
		"Physische Server mit mindestens %d von 100 Punkten: bis zu 40 für geringe Last, 6 für jedes von fünf Jahren Alter und 30 für eine abgelaufene Garantie oder 15 in deren letztem Jahr.", leastScore)}
	for _, m := range v.machines {
		if m.kind() != "server" || m.virtual || m.hypervisor || m.private() || m.load != nil && m.load.usual >= busy {
			continue
		}
		f, open := &finding{figures: map[string]float64{}}, 0.0 // open are the points that are unknown
		if m.load == nil {
			open += 40
			f.say(v.T("Its load is unknown.", "Die Last ist unbekannt."))
		} else {
			f.rank, f.figures["cpu_p95"] = 40*(1-m.load.usual/busy), m.load.usual
			f.say(v.T("Processor use stayed within %s in 95%% of the hours.", "Der Prozessor war in 95 %% der Stunden zu höchstens %s ausgelastet.", v.percent(m.load.usual)))
		}
		if years := v.age(f, m.rows[0]); math.IsNaN(years) {
			open += 30
		} else {
			f.rank += 6 * min(years, 5)
		}
		switch ends := m.rows[0].Date("warranty_ends"); {
		case ends == 0:
			open += 30
			f.say(v.T("Its warranty is unknown.", "Die Garantie ist unbekannt."))
		case ends < v.today:
			f.rank += 30
			f.say(v.T("Its warranty ended on %s.", "Die Garantie endete am %s.", ends.Time().Format(v.T("2006-01-02", "02.01.2006"))))
		default:
			if ends-v.today <= 365 {
				f.rank += 15
			}
			f.say(v.T("Its warranty ends on %s.", "Die Garantie endet am %s.", ends.Time().Format(v.T("2006-01-02", "02.01.2006"))))
		}
		if f.rank = math.Round(f.rank); f.rank < leastScore {
			g.skip(f.rank+open >= leastScore)
			continue
		}
		f.figures["score"], f.evidence = f.rank, v.T("%.0f points. ", "%.0f Punkte. ", f.rank)+f.evidence
		g.add(v.priced(f, m))
	}
	return g
}

// desktops finds those that could be laptops.
func (v *survey) desktops() *group {
	g := &group{kind: "laptop", action: "replace", title: v.T("Desktops that could be laptops", "Desktops, die Laptops sein könnten"), method: v.T(
		"The holder has no laptop, and works remotely on at least %d days a week, or on one if the desktop is %d years old.",
		"Die Person hat keinen Laptop und arbeitet an mindestens %d Tagen der Woche außer Haus, oder an einem, wenn der Desktop %d Jahre alt ist.", laptopDays, laptopYears)}
	equipped := map[*book.Row]bool{}
	for _, m := range v.machines {
		if m.kind() == "laptop" && !m.private() {
			equipped[v.First(m.rows[0], "holder")] = true
		}
	}
	for _, m := range v.machines {
		if m.kind() != "desktop" || m.virtual || m.private() {
			continue
		}
		holder := v.First(m.rows[0], "holder")
		if holder == nil {
			g.notJudged++
			continue
		}
		days, known := holder.Number("remote_days")
		if equipped[holder] || days < 1 {
			g.skip(!known && !equipped[holder])
			continue
		}
		f := &finding{rank: 1000 * float64(days), figures: map[string]float64{"remote_days": float64(days)}}
		f.say(v.T("%s works remotely on %s a week.", "%s arbeitet an %s der Woche außer Haus.", holder.Name(), v.Count(days, "day", "Tag", "Tagen")))
		if years := v.age(f, m.rows[0]); days >= laptopDays || years >= laptopYears {
			f.rank += f.figures["age_years"]
			g.add(v.priced(f, m))
		} else {
			g.skip(math.IsNaN(years))
		}
	}
	return g
}
