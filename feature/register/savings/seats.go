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

// maxSeated bounds the names of machines in a licence's answer.
const maxSeated = 200

func seatsOf(licence *book.Row) *uint32 {
	if n, ok := licence.Number("seats"); ok && n >= 0 {
		return new(uint32(min(n, math.MaxInt32)))
	}
	return nil
}

// programsOf gives the names that take a seat, sorted.
func programsOf(licence *book.Row) (names []string) {
	for name := range strings.SplitSeq(licence.Get("program"), ",") {
		if name = strings.TrimSpace(name); name != "" {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return []string{licence.Name()}
	}
	slices.SortFunc(names, book.CompareText)
	return names
}

// poolOf is the same for the licences of one customer for the same programs.
func poolOf(licence *book.Row) string {
	return licence.Customer + "," + book.Fold(strings.Join(programsOf(licence), ","))
}

// licences are those that the firm holds, the oldest first.
func (v *survey) licences() (out []*book.Row) {
	starts := map[*book.Row]string{}
	for r := range v.In(v.scope, book.Contracts) {
		if impact.IsLicence(r) && v.holds(r) {
			out = append(out, r)
			starts[r] = r.Get("start")
		}
	}
	slices.SortFunc(out, func(a, b *book.Row) int { return cmp.Or(cmp.Compare(starts[a], starts[b]), cmp.Compare(a.ID, b.ID)) })
	return out
}

// pool is licences for the same programs, and the machines that have one of those.
type pool struct {
	licences []*book.Row
	machines []*machine
	// outdated counts those of the machines that are among their customer's unknown ones too.
	outdated int
}

// countSeats asks the catalogue about all licences at once.
func (v *survey) countSeats(ctx context.Context, licences []*book.Row) map[*book.Row]*registerv1.LicenceSeats {
	type use struct {
		customer string
		program  uint32
	}
	var programs, nodes []string
	pools := map[string]*pool{}
	places := map[string]uint32{}
	wanting := map[use][]*pool{}
	for _, l := range licences {
		p := pools[poolOf(l)]
		if p == nil {
			p = &pool{}
			pools[poolOf(l)] = p
			for _, name := range programsOf(l) {
				if _, listed := places[name]; !listed {
					places[name] = uint32(len(programs))
					programs = append(programs, name)
				}
				u := use{l.Customer, places[name]}
				wanting[u] = append(wanting[u], p)
			}
		}
		p.licences = append(p.licences, l)
	}
	unknown := map[string]int{} // machines, by customer
	for _, m := range v.machines {
		unknown[m.customer]++
		if m.member() {
			nodes = append(nodes, m.record.GetId())
		}
	}
	var unchecked string
	var found []*fleetv1.InstalledOn
	if len(licences) > 0 {
		unchecked = ask(ctx, v, v.T("the seats of licences", "die Plätze der Lizenzen"), fleetv1connect.NewCatalogServiceClient, func(ctx context.Context, c fleetv1connect.CatalogServiceClient) error {
			for batch := range slices.Chunk(nodes, catalog.MaxInstalled) {
				answer, err := c.Installed(ctx, &fleetv1.InstalledRequest{Nodes: batch, Programs: programs})
				if err != nil {
					return err
				}
				found = append(found, answer.GetMachines()...)
			}
			return nil
		})
	}
	for _, on := range found {
		m := v.byDevice[on.GetNode()]
		if m == nil {
			continue
		}
		if !on.GetOutdated() {
			unknown[m.customer]--
		}
		for _, program := range on.GetPrograms() {
			for _, p := range wanting[use{m.customer, program}] {
				if n := len(p.machines); n > 0 && p.machines[n-1] == m {
					continue
				}
				p.machines = append(p.machines, m)
				if on.GetOutdated() {
					p.outdated++
				}
			}
		}
	}
	out := map[*book.Row]*registerv1.LicenceSeats{}
	for _, p := range pools {
		p.fill(out, uint32(max(0, unknown[p.licences[0].Customer]-p.outdated)), unchecked)
	}
	return out
}

// fill seats the machines, and then keeps a seat for each unknown one. The last licence takes
// those for which there is none, and so does the first that does not say how many it has.
func (p *pool) fill(out map[*book.Row]*registerv1.LicenceSeats, unknown uint32, unchecked string) {
	waiting, reserve := p.machines, unknown
	for i, l := range p.licences {
		s := &registerv1.LicenceSeats{
			Licence: true, Programs: programsOf(l), Seats: seatsOf(l), UnknownMachines: unknown, SharedWith: uint32(len(p.licences) - 1), Unchecked: unchecked,
		}
		out[l] = s
		if len(p.machines) == 0 {
			continue
		}
		used := uint32(len(waiting))
		if s.Seats != nil && i < len(p.licences)-1 {
			used = min(used, s.GetSeats())
		}
		for _, m := range waiting[:min(used, maxSeated)] {
			s.Machines = append(s.Machines, m.name)
		}
		s.Used = &used
		waiting = waiting[used:]
		if s.Seats == nil {
			continue
		}
		free := s.GetSeats() - min(used, s.GetSeats())
		kept := min(free, reserve)
		s.Unused = new(free - kept)
		s.Over = new(used - min(used, s.GetSeats()))
		reserve -= kept
	}
}

// seatFindings finds the licences with unused seats, and those with too few.
func (v *survey) seatFindings(counted map[*book.Row]*registerv1.LicenceSeats) (unused, tooFew *group) {
	unused = &group{kind: "unused seats", action: "consolidate", savesPercent: 100, title: v.T("Unused seats", "Ungenutzte Lizenzplätze"), method: v.T(
		"Seats that are free even if each machine with unknown programs takes one. A licence that matches no installed program is not judged. What the free seats of a subscription cost can be saved.",
		"Plätze, die frei bleiben, auch wenn jedes Gerät mit unbekannten Programmen einen belegt. Eine Lizenz, zu der kein installiertes Programm passt, wird nicht beurteilt. Einsparen lässt sich, was die freien Plätze eines Abonnements kosten.")}
	tooFew = &group{kind: "too few seats", action: "replace", title: v.T("Too few seats", "Zu wenige Lizenzplätze"), method: v.T(
		"More machines have the program than there are seats.", "Das Programm ist auf mehr Geräten installiert, als es Plätze gibt.")}
	for l, s := range counted {
		if s.GetUnused()+s.GetOver() == 0 {
			unused.skip(s.Unused == nil || s.GetUsed() < s.GetSeats())
			tooFew.skip(s.Over == nil || s.GetUnknownMachines() > 0)
			continue
		}
		f := &finding{name: l.Name(), customer: l.Customer, rows: []*book.Row{l}, rank: float64(s.GetUnused() + s.GetOver()), figures: map[string]float64{
			"seats": float64(s.GetSeats()), "used": float64(s.GetUsed()), "unused": float64(s.GetUnused()), "over": float64(s.GetOver()),
			"unknown_machines": float64(s.GetUnknownMachines()),
		}}
		if s.GetOver() > 0 {
			f.say(v.T("Installed on %s, with %s.", "Auf %s installiert, bei %s.", v.Machines(int(s.GetUsed()), true), v.Count(int(s.GetSeats()), "seat", "Platz", "Plätzen")))
			tooFew.add(f)
		} else {
			f.say(v.T("Unused: %d of %s. In use: %d.", "Ungenutzt: %d von %s. Belegt: %d.", s.GetUnused(), v.Count(int(s.GetSeats()), "seat", "Platz", "Plätzen"), s.GetUsed()))
			v.charge(f, l, nil, v.yearly(l), int(s.GetUnused()), int(s.GetSeats()))
			unused.add(f)
		}
		if n := int(s.GetUnknownMachines()); n > 0 {
			f.say(v.T("The programs of %s are unknown.", "Von %s sind die Programme unbekannt.", v.Machines(n, true)))
		}
		if s.GetSharedWith() > 0 {
			f.say(v.T("%d licences are for these programs, and the oldest is filled first.", "%d Lizenzen gelten für diese Programme; die älteste wird zuerst belegt.", s.GetSharedWith()+1))
		}
	}
	return unused, tooFew
}
