package savings

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/impact"
	"warren/fleet/catalog"
)

// maxMachineNames limits the number of machines that the response names for one licence.
const maxMachineNames = 200

// seatsOf returns the number of seats of a licence, or nil if the number is unknown.
func seatsOf(licence *book.Row) *uint32 {
	if n, ok := licence.Number("seats"); ok && n >= 0 {
		return new(uint32(min(n, math.MaxInt32)))
	}
	return nil
}

// programsOf returns the sorted names of the programs that a licence covers. If the licence names
// no program, the licence's own name is taken as the program's name.
func programsOf(licence *book.Row) (names []string) {
	for name := range strings.SplitSeq(licence.Get("program"), ",") {
		name = strings.TrimSpace(name)
		if name != "" {
			names = append(names, name)
		}
	}

	if len(names) == 0 {
		return []string{licence.Name()}
	}
	slices.SortFunc(names, book.CompareText)
	return names
}

// poolKey returns the key of a licence's pool. Licences have the same key if they belong to the
// same customer and cover the same programs.
func poolKey(licence *book.Row) string {
	return licence.Customer + "," + book.Fold(strings.Join(programsOf(licence), ","))
}

// heldLicences returns the licences that the firm holds today, the oldest first.
func (v *survey) heldLicences() (licences []*book.Row) {
	starts := map[*book.Row]string{}
	for r := range v.RowsIn(v.scope, book.Contracts) {
		if impact.IsLicence(r) && v.holdsContract(r) {
			licences = append(licences, r)
			starts[r] = r.Get("start")
		}
	}
	slices.SortFunc(licences, func(a, b *book.Row) int { return cmp.Or(cmp.Compare(starts[a], starts[b]), cmp.Compare(a.ID, b.ID)) })
	return licences
}

// pool groups one customer's licences for the same programs, and the machines that have any of
// those programs installed. Each such machine takes one seat.
type pool struct {
	licences []*book.Row
	machines []*machine
	// outdated counts the pool's machines whose list of programs is out of date. Such a machine
	// also counts among the customer's machines with unknown programs, and must not take a second
	// seat for that.
	outdated int
}

// poolIndex finds pools by their poolKey, and by a program that their licences cover.
type poolIndex struct {
	byKey     map[string]*pool
	byProgram map[customerProgram][]*pool
	// programs lists the programs of all pools, each once.
	programs []string
}

// customerProgram is a program on the machines of one customer. program is an index into poolIndex.programs.
type customerProgram struct {
	customer string
	program  uint32
}

func indexPools(licences []*book.Row) poolIndex {
	pools := poolIndex{byKey: map[string]*pool{}, byProgram: map[customerProgram][]*pool{}}
	indexByName := map[string]uint32{}
	for _, licence := range licences {
		key := poolKey(licence)
		if p := pools.byKey[key]; p != nil {
			p.licences = append(p.licences, licence)
			continue
		}

		p := &pool{licences: []*book.Row{licence}}
		pools.byKey[key] = p
		for _, name := range programsOf(licence) {
			if _, listed := indexByName[name]; !listed {
				indexByName[name] = uint32(len(pools.programs))
				pools.programs = append(pools.programs, name)
			}
			use := customerProgram{licence.Customer, indexByName[name]}
			pools.byProgram[use] = append(pools.byProgram[use], p)
		}
	}
	return pools
}

// addMachine adds a machine to the pool, unless the previous call added the same machine. A machine
// with several of the pool's programs therefore takes one seat, provided that all calls for that
// machine are consecutive.
func (p *pool) addMachine(m *machine, outdated bool) {
	if n := len(p.machines); n > 0 && p.machines[n-1] == m {
		return
	}
	p.machines = append(p.machines, m)
	if outdated {
		p.outdated++
	}
}

// countSeats returns, for each licence, how its seats are used. licences must have the oldest
// first.
func (v *survey) countSeats(ctx context.Context, licences []*book.Row) map[*book.Row]*registerv1.LicenceSeats {
	if len(licences) == 0 {
		return nil
	}
	pools := indexPools(licences)
	installations, uncheckedReason := v.findInstallations(ctx, pools.programs)

	// Count the machines whose programs are unknown, which are those without a current list in the
	// controllers' software catalogue.
	unknownByCustomer := map[string]int{}
	for _, m := range v.machines {
		unknownByCustomer[m.customer]++
	}
	for _, installed := range installations {
		m := v.byDevice[installed.GetNode()]
		if m == nil {
			continue
		}
		if !installed.GetOutdated() {
			unknownByCustomer[m.customer]--
		}
		for _, program := range installed.GetPrograms() {
			for _, p := range pools.byProgram[customerProgram{m.customer, program}] {
				p.addMachine(m, installed.GetOutdated())
			}
		}
	}

	seats := map[*book.Row]*registerv1.LicenceSeats{}
	for _, p := range pools.byKey {
		unknown := max(0, unknownByCustomer[p.licences[0].Customer]-p.outdated)
		p.assignSeats(seats, uint32(unknown), uncheckedReason)
	}
	return seats
}

// findInstallations asks the controllers' software catalogue which of the programs each member has.
// If the answer is missing or incomplete, uncheckedReason says why.
func (v *survey) findInstallations(ctx context.Context, programs []string) (installations []*fleetv1.InstalledOn, uncheckedReason string) {
	var members []string
	for _, m := range v.machines {
		if m.isMember() {
			members = append(members, m.record.GetId())
		}
	}

	subject := v.T("the seats of licences", "die Plätze der Lizenzen")
	uncheckedReason = askControllers(ctx, v, subject, fleetv1connect.NewCatalogServiceClient, func(ctx context.Context, c fleetv1connect.CatalogServiceClient) error {
		for batch := range slices.Chunk(members, catalog.MaxInstalled) {
			answer, err := c.Installed(ctx, &fleetv1.InstalledRequest{Nodes: batch, Programs: programs})
			if err != nil {
				return err
			}
			installations = append(installations, answer.GetMachines()...)
		}
		return nil
	})
	return installations, uncheckedReason
}

// assignSeats distributes the pool's machines over its licences, and adds an entry to result for
// each licence. The machines fill the oldest licence first. The last licence takes all remaining
// machines, and so does any licence with an unknown number of seats.
//
// For each machine whose programs are unknown, one free seat is held back and not counted as
// unused.
func (p *pool) assignSeats(result map[*book.Row]*registerv1.LicenceSeats, unknownMachines uint32, uncheckedReason string) {
	unseated := p.machines
	toHoldBack := unknownMachines
	for i, licence := range p.licences {
		entry := &registerv1.LicenceSeats{
			Licence: true, Programs: programsOf(licence), Seats: seatsOf(licence),
			UnknownMachines: unknownMachines, SharedWith: uint32(len(p.licences) - 1), Unchecked: uncheckedReason,
		}
		result[licence] = entry
		if len(p.machines) == 0 { // a licence that matches no installed program is not judged
			continue
		}

		used := uint32(len(unseated))
		if entry.Seats != nil && i < len(p.licences)-1 {
			used = min(used, entry.GetSeats())
		}
		for _, m := range unseated[:min(used, maxMachineNames)] {
			entry.Machines = append(entry.Machines, m.name)
		}
		entry.Used = &used
		unseated = unseated[used:]
		if entry.Seats == nil {
			continue
		}

		taken := min(used, entry.GetSeats())
		free := entry.GetSeats() - taken
		heldBack := min(free, toHoldBack)
		toHoldBack -= heldBack
		entry.Unused = new(free - heldBack)
		entry.Over = new(used - taken)
	}
}

// seatFindings finds the licences with unused seats, and the licences with too few seats.
func (v *survey) seatFindings(seatsByLicence map[*book.Row]*registerv1.LicenceSeats) (unused, tooFew *group) {
	unused = &group{kind: "unused seats", action: "consolidate", savesPercent: 100, title: v.T("Unused seats", "Ungenutzte Lizenzplätze"), method: v.T(
		"Seats that are free even if each machine with unknown programs takes one. A licence that matches no installed program is not judged. What the free seats of a subscription cost can be saved.",
		"Plätze, die frei bleiben, auch wenn jedes Gerät mit unbekannten Programmen einen belegt. Eine Lizenz, zu der kein installiertes Programm passt, wird nicht beurteilt. Einsparen lässt sich, was die freien Plätze eines Abonnements kosten.")}
	tooFew = &group{kind: "too few seats", action: "replace", title: v.T("Too few seats", "Zu wenige Lizenzplätze"), method: v.T(
		"More machines have the program than there are seats.", "Das Programm ist auf mehr Geräten installiert, als es Plätze gibt.")}

	for licence, seats := range seatsByLicence {
		// This licence is no finding. It is not judged if its counts are unknown (nil), or if
		// machines with unknown programs could change the result.
		if seats.GetUnused()+seats.GetOver() == 0 {
			unused.countNotJudgedIf(seats.Unused == nil || seats.GetUsed() < seats.GetSeats())
			tooFew.countNotJudgedIf(seats.Over == nil || seats.GetUnknownMachines() > 0)
			continue
		}

		f := &finding{name: licence.Name(), customer: licence.Customer, rows: []*book.Row{licence}, rank: float64(seats.GetUnused() + seats.GetOver()), figures: map[string]float64{
			"seats": float64(seats.GetSeats()), "used": float64(seats.GetUsed()), "unused": float64(seats.GetUnused()), "over": float64(seats.GetOver()),
			"unknown_machines": float64(seats.GetUnknownMachines()),
		}}
		if seats.GetOver() > 0 {
			f.addEvidence(v.T("Installed on %s, with %s.", "Auf %s installiert, bei %s.", v.Machines(int(seats.GetUsed()), true), v.Count(int(seats.GetSeats()), "seat", "Platz", "Plätzen")))
			tooFew.addFinding(f)
		} else {
			f.addEvidence(v.T("Unused: %d of %s. In use: %d.", "Ungenutzt: %d von %s. Belegt: %d.", seats.GetUnused(), v.Count(int(seats.GetSeats()), "seat", "Platz", "Plätzen"), seats.GetUsed()))
			v.addCost(f, licence, nil, v.yearlyCost(licence), int(seats.GetUnused()), int(seats.GetSeats()))
			unused.addFinding(f)
		}

		if n := int(seats.GetUnknownMachines()); n > 0 {
			f.addEvidence(v.T("The programs of %s are unknown.", "Von %s sind die Programme unbekannt.", v.Machines(n, true)))
		}
		if seats.GetSharedWith() > 0 {
			f.addEvidence(v.T("%d licences are for these programs, and the oldest is filled first.", "%d Lizenzen gelten für diese Programme; die älteste wird zuerst belegt.", seats.GetSharedWith()+1))
		}
	}
	return unused, tooFew
}
