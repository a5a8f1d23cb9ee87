package mib

import (
	"cmp"
	"context"
	"regexp"
	"strings"

	"warren/fleet/series"
)

// POWER-ETHERNET-MIB (RFC 3621).
const (
	pethPsePortDetectionStatus = ".1.3.6.1.2.1.105.1.1.1.6"
	pethMainPseEntry           = ".1.3.6.1.2.1.105.1.3.1.1"
)

// slotAndPort finds the slot 2 and the port 7 in names such as "Gi2/0/7", "2/1/7" and "2:7".
var slotAndPort = regexp.MustCompile(`^\D*(\d+)[/:](?:\d+/)?(\d+)$`)

// readPoE reads which ports deliver power, and the budget, consumption and health of each power
// source.
func (p *Poll) readPoE(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, pethPsePortDetectionStatus, pethMainPseEntry+".2", pethMainPseEntry+".3", pethMainPseEntry+".4")

	// The MIB indexes a port as GROUP.NUMBER, and does not say which interface that is. Prepare to
	// guess the interface from the slot and port in its name, or else from its ifIndex.
	bySlotAndPort := map[string]*port{}
	byIndex := p.portsByIndex()
	groups := map[string]bool{}
	for _, pt := range p.ports {
		if parts := slotAndPort.FindStringSubmatch(pt.name); parts != nil && pt.physical {
			bySlotAndPort[parts[1]+"."+parts[2]] = cmp.Or(bySlotAndPort[parts[1]+"."+parts[2]], pt)
		}
	}
	for _, row := range rows {
		group, _, _ := strings.Cut(row.Index, ".")
		groups[group] = true
	}

	var budgetWatts, totalWatts float64
	var hasConsumption bool
	// A row belongs either to the table of ports or to the table of power sources.
	for _, row := range rows {
		nominalWatts := row.Cells[1]
		supplyStatus := row.Cells[2]
		usedWatts := row.Cells[3]

		if status := row.Cells[0]; status.Exists() {
			name := strings.ReplaceAll(row.Index, ".", "/")
			_, number, _ := strings.Cut(row.Index, ".")
			pt := byIndex[number]
			if bySlotAndPort[row.Index] != nil {
				name = bySlotAndPort[row.Index].name
			} else if pt != nil && pt.physical && len(groups) == 1 {
				name = pt.name
			} else if pt := bySlotAndPort["0."+number]; pt != nil && len(groups) == 1 {
				name = pt.name
			}
			// The status 3 means "deliveringPower".
			p.addFlag(series.PoEDelivering, status.Int() == 3, "interface", name)
		}

		budgetWatts += float64(max(nominalWatts.Int(), 0))
		if used, ok := usedWatts.Number(); ok && used >= 0 {
			if nominal := float64(nominalWatts.Int()); nominal > 0 && used > 2*nominal { // some agents give milliwatts
				used /= 1000
			}
			totalWatts += used
			hasConsumption = true
		}
		if health := map[int]string{1: "ok", 2: "absent", 3: "failed"}[supplyStatus.Int()]; health != "" {
			p.addComponent(component{kind: "power supply", name: "PoE " + row.Index, health: health})
		} else if supplyStatus.Text() != "" {
			p.addUnlistedValue("PoE "+row.Index+": state", supplyStatus.Text())
		}
	}

	if budgetWatts > 0 && err == nil {
		p.addSeries(series.PoEBudget, budgetWatts)
	}
	if hasConsumption && err == nil {
		p.addSeries(series.PoEWatts, totalWatts)
		p.reading.AddFinding("Power over Ethernet: %.0f of %.0f W.", totalWatts, budgetWatts)
	}
	return err
}
