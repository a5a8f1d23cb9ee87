package savings

import (
	"fmt"
	"math"

	"warren/feature/register/book"
)

// A physical server gets a score of up to 100 points, for low load, age and an ending warranty. The
// higher the score, the better the case for making the server virtual.
const (
	maxLoadPoints     = 40
	maxAgePoints      = pointsPerYear * maxScoredYears
	maxWarrantyPoints = 30
	pointsPerYear     = 6
	maxScoredYears    = 5
	// minScore is the lowest score with which a server is reported.
	minScore = 30
	// busyP95 is the 95th percentile of CPU use at which a server is too busy to be made virtual.
	busyP95 = 0.5
)

// A desktop could be replaced by a laptop if its holder works remotely on at least minRemoteDays
// days a week. One day is enough once the desktop is oldDesktopYears old.
const (
	minRemoteDays   = 2
	oldDesktopYears = 4
)

// addAge adds a component's age to the evidence of f. It returns the age in years, rounded down to a
// tenth, or NaN if the age is unknown.
func (v *survey) addAge(f *finding, r *book.Row) float64 {
	bought := r.Date("bought")
	if bought == 0 {
		f.addEvidence(v.T("Its age is unknown.", "Das Alter ist unbekannt."))
		return math.NaN()
	}

	years := math.Floor(max(0, float64(v.today-bought))/365.25*10) / 10
	f.figures["age_years"] = years
	f.addEvidence(v.T("It is %s years old.", "Es ist %s Jahre alt.", v.Decimal(fmt.Sprintf("%.1f", years))))
	return years
}

// findVirtualisable finds the physical servers that could be virtual machines, and ranks them by
// their score.
func (v *survey) findVirtualisable() *group {
	g := &group{kind: "virtualise", action: "virtualise", savesPercent: 100, title: v.T("Servers that could be virtual", "Server, die virtuell sein könnten"), method: v.T(
		"Physical servers with at least %d of 100 points: up to 40 for low load, 6 for each of five years of age, and 30 for a warranty that has ended, or 15 within its last year.",
		"Physische Server mit mindestens %d von 100 Punkten: bis zu 40 für geringe Last, 6 für jedes von fünf Jahren Alter und 30 für eine abgelaufene Garantie oder 15 in deren letztem Jahr.", minScore)}

	for _, m := range v.machines {
		isOtherHardware := m.componentKind() != "server" || m.isVirtual || m.isHypervisor
		if isOtherHardware || m.isPrivate() {
			continue
		}
		if m.load != nil && m.load.cpuP95 >= busyP95 {
			continue
		}

		f := &finding{figures: map[string]float64{}}
		score, unknownPoints := v.scoreServer(f, m)
		if score < minScore {
			g.countNotJudgedIf(score+unknownPoints >= minScore)
			continue
		}

		f.rank = score
		f.figures["score"] = score
		f.evidence = v.T("%.0f points. ", "%.0f Punkte. ", score) + f.evidence
		v.attachMachine(f, m)
		g.addFinding(f)
	}
	return g
}

// scoreServer adds a server's load, age and warranty to the evidence of f, and returns the rounded
// score. unknownPoints is the most that the missing facts could add to the score.
func (v *survey) scoreServer(f *finding, m *machine) (score, unknownPoints float64) {
	if m.load == nil {
		unknownPoints += maxLoadPoints
		f.addEvidence(v.T("Its load is unknown.", "Die Last ist unbekannt."))
	} else {
		score = maxLoadPoints * (1 - m.load.cpuP95/busyP95)
		f.figures["cpu_p95"] = m.load.cpuP95
		f.addEvidence(v.T("Processor use stayed within %s in 95%% of the hours.", "Der Prozessor war in 95 %% der Stunden zu höchstens %s ausgelastet.", v.formatPercent(m.load.cpuP95)))
	}

	years := v.addAge(f, m.rows[0])
	if math.IsNaN(years) {
		unknownPoints += maxAgePoints
	} else {
		score += pointsPerYear * min(years, maxScoredYears)
	}

	dateLayout := v.T("2006-01-02", "02.01.2006")
	switch ends := m.rows[0].Date("warranty_ends"); {
	case ends == 0:
		unknownPoints += maxWarrantyPoints
		f.addEvidence(v.T("Its warranty is unknown.", "Die Garantie ist unbekannt."))
	case ends < v.today:
		score += maxWarrantyPoints
		f.addEvidence(v.T("Its warranty ended on %s.", "Die Garantie endete am %s.", ends.Time().Format(dateLayout)))
	default:
		if ends-v.today <= 365 {
			score += maxWarrantyPoints / 2
		}
		f.addEvidence(v.T("Its warranty ends on %s.", "Die Garantie endet am %s.", ends.Time().Format(dateLayout)))
	}
	return math.Round(score), unknownPoints
}

// findReplaceableDesktops finds the desktops that could be replaced by laptops.
func (v *survey) findReplaceableDesktops() *group {
	g := &group{kind: "laptop", action: "replace", title: v.T("Desktops that could be laptops", "Desktops, die Laptops sein könnten"), method: v.T(
		"The holder has no laptop, and works remotely on at least %d days a week, or on one if the desktop is %d years old.",
		"Die Person hat keinen Laptop und arbeitet an mindestens %d Tagen der Woche außer Haus, oder an einem, wenn der Desktop %d Jahre alt ist.", minRemoteDays, oldDesktopYears)}

	hasLaptop := map[*book.Row]bool{} // keyed by the person's row
	for _, m := range v.machines {
		if m.componentKind() == "laptop" && !m.isPrivate() {
			hasLaptop[v.FirstLinked(m.rows[0], "holder")] = true
		}
	}

	for _, m := range v.machines {
		if m.componentKind() != "desktop" || m.isVirtual || m.isPrivate() {
			continue
		}

		holder := v.FirstLinked(m.rows[0], "holder")
		if holder == nil {
			g.notJudged++
			continue
		}
		days, known := holder.Number("remote_days")
		// Skip a holder who has a laptop or no remote days. If only the remote days are unknown,
		// the desktop is not judged.
		if hasLaptop[holder] || days < 1 {
			g.countNotJudgedIf(!known && !hasLaptop[holder])
			continue
		}

		// Rank the findings by remote days, and then by age.
		f := &finding{rank: 1000 * float64(days), figures: map[string]float64{"remote_days": float64(days)}}
		f.addEvidence(v.T("%s works remotely on %s a week.", "%s arbeitet an %s der Woche außer Haus.", holder.Name(), v.Count(days, "day", "Tag", "Tagen")))
		years := v.addAge(f, m.rows[0])
		if days >= minRemoteDays || years >= oldDesktopYears {
			f.rank += f.figures["age_years"]
			v.attachMachine(f, m)
			g.addFinding(f)
		} else {
			g.countNotJudgedIf(math.IsNaN(years))
		}
	}
	return g
}
