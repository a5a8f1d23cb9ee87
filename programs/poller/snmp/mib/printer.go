package mib

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/poller/snmp/client"
)

// Printer-MIB (RFC 3805), and the printer's part of HOST-RESOURCES-MIB. Each index begins with
// the printer's number in hrDeviceTable.
const (
	prtGeneralEntry             = ".1.3.6.1.2.1.43.5.1.1"
	prtMarkerEntry              = ".1.3.6.1.2.1.43.10.2.1"
	prtMarkerSuppliesEntry      = ".1.3.6.1.2.1.43.11.1.1"
	prtMarkerColorantValue      = ".1.3.6.1.2.1.43.12.1.1.4"
	prtAlertEntry               = ".1.3.6.1.2.1.43.18.1.1"
	hrPrinterDetectedErrorState = ".1.3.6.1.2.1.25.3.5.1.2"
	hrDevicePrinter             = ".1.3.6.1.2.1.25.3.1.5"
	brotherMaintenance          = ".1.3.6.1.4.1.2435.2.3.9.4.2.1.5.5.8.0"
	ricohEngTonerEntry          = ".1.3.6.1.4.1.367.3.2.1.2.24.1.1"
)

const (
	// lowSupply is the share at or below which a supply is low.
	lowSupply   = 0.1
	maxSupplies = 100
)

// supply is a row of the table of supplies.
type supply struct {
	*fleetv1.Supply
	index string
	// colourant is true for toner and ink, and false for a drum or waste box.
	colourant bool
}

// readPrinter reads supplies, page counts, faults and the printer's identity. It goes on after any
// error but a timeout.
func (p *Poll) readPrinter(ctx context.Context) (firstErr error) {
	var supplies []*supply
	var faults []string
	for _, step := range []func() error{
		func() (err error) {
			supplies, err = p.readSupplies(ctx)
			return err
		},
		func() (err error) {
			faults, err = p.readPagesAndFaults(ctx)
			return err
		},
		func() (err error) {
			supplies, err = p.readBrother(ctx, supplies)
			return err
		},
		func() error { return p.readRicoh(ctx, supplies) },
		func() error { return p.readOnce("printer", func() error { return p.identifyPrinter(ctx) }) },
		func() error { return p.readSupplyAlerts(ctx, supplies) },
	} {
		err := step()
		firstErr = cmp.Or(firstErr, err)
		if errors.Is(err, client.ErrTimeout) {
			break
		}
	}
	p.found.fillFrom(p.printer)
	p.addSupplies(supplies, faults)
	presenceErr := p.trackPresence("its supplies", len(supplies) > 0)
	return cmp.Or(firstErr, presenceErr)
}

// identifyPrinter reads the printer's model and serial number into p.printer.
func (p *Poll) identifyPrinter(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, hrDeviceEntry+".2", hrDeviceEntry+".3", prtGeneralEntry+".17", prtGeneralEntry+".16")
	if err != nil {
		return err
	}
	p.printer = identity{}
	for _, row := range rows {
		deviceType := oidOf(row.Cells[0])
		description := row.Cells[1]
		serial := row.Cells[2]
		printerName := row.Cells[3]
		if deviceType == hrDevicePrinter || serial.Exists() || len(rows) == 1 {
			p.printer.fillFrom(identity{model: cmp.Or(description.Text(), printerName.Text()), serial: serial.Text()})
		}
	}
	return nil
}

// readSupplies reads the standard table of supplies.
func (p *Poll) readSupplies(ctx context.Context) (supplies []*supply, _ error) {
	rows, err := p.client.Walk(ctx, append(columns(prtMarkerSuppliesEntry, 3, 5, 6, 7, 8, 9), prtMarkerColorantValue)...)
	colours := map[string]string{}
	for _, row := range rows {
		colours[row.Index] = row.Cells[6].Text()
	}
	taken := labelSet{}
	for _, row := range rows {
		colourantIndex := row.Cells[0]
		supplyType := row.Cells[1].Int()
		description := row.Cells[2]
		unit := row.Cells[3].Int()
		capacity := row.Cells[4]
		level := row.Cells[5]
		if !level.Exists() && !description.Exists() {
			continue
		} else if len(supplies) == maxSupplies {
			p.reading.Omitted["supply"]++
			continue
		}
		device, number, _ := strings.Cut(row.Index, ".")
		name := taken.claim(cmp.Or(description.Text(), "Supply "+cmp.Or(number, device)))
		s := &supply{Supply: &fleetv1.Supply{Name: name, State: "unknown"}, index: row.Index}
		s.Colour = cmp.Or(colourIn(colours[device+"."+colourantIndex.Text()]), colourIn(s.Name))
		// The listed types are toner, ink and their cartridges. Types up to 2 say nothing, so the name decides.
		namedLikeToner := s.Colour != "" && !strings.Contains(strings.ToLower(s.Name), "drum")
		s.colourant = slices.Contains([]int{3, 5, 6, 21}, supplyType) || (supplyType <= 2 && namedLikeToner)
		// The level of a waste box is the room that is left in it. -1 and -2 tell nothing, and
		// -3 only that something is left.
		left, known := level.Number()
		full, _ := capacity.Number()
		if full <= 0 && unit == 19 { // percent
			full = 100
		}
		switch {
		case !known:
		case full > 0 && left >= 0 && left <= full:
			s.setRemaining(left / full)
		case left == 0 && full < 0:
			s.State = "empty"
		case left == -3:
			s.State = "ok"
		}
		supplies = append(supplies, s)
	}
	return supplies, err
}

// setRemaining sets the share that is left, from 0 to 1, and the state that follows from it.
func (s *supply) setRemaining(share float64) {
	s.Remaining = &share
	switch {
	case share == 0:
		s.State = "empty"
	case share <= lowSupply:
		s.State = "low"
	default:
		s.State = "ok"
	}
}

// colourIn returns the colour that text names, or "".
func colourIn(text string) string {
	for _, colour := range []string{"black", "cyan", "magenta", "yellow"} {
		if strings.Contains(strings.ToLower(text), colour) {
			return colour
		}
	}
	return ""
}

// readPagesAndFaults adds the number of printed pages, and returns the printer's error bits as
// words. It takes the highest count of all markers, since most printers that have several count
// each page on the first.
func (p *Poll) readPagesAndFaults(ctx context.Context) (faults []string, _ error) {
	rows, err := p.client.Walk(ctx, prtMarkerEntry+".3", prtMarkerEntry+".4", hrPrinterDetectedErrorState)
	var pages []uint64
	for _, row := range rows {
		count, known := row.Cells[1].Count()
		if known && count < 1<<31 && !slices.Contains([]int{11, 16, 17}, row.Cells[0].Int()) { // these units are hours, feet and metres
			pages = append(pages, count)
		}
		bits := row.Cells[2].Bytes() // not Text, which would trim a space: that byte is the bit for low toner
		for i, fault := range []string{
			"low paper", "no paper", "low toner", "no toner", "door open", "paper jam", "offline", "service requested",
			"input tray missing", "output tray missing", "supply missing", "output nearly full", "output full", "input tray empty", "maintenance overdue",
			"an unknown fault", // the last bit has no meaning yet
		} {
			if i/8 < len(bits) && bits[i/8]&(0x80>>(i%8)) != 0 && !slices.Contains(faults, fault) {
				faults = append(faults, fault)
			}
		}
	}
	if len(pages) > 0 {
		p.addSeries(series.PagesPrinted, float64(slices.Max(pages)))
		p.reading.Found("Pages printed: %d.", slices.Max(pages))
	}
	return faults, err
}

// readSupplyAlerts marks the supplies as low or empty for which the printer has such an alert.
func (p *Poll) readSupplyAlerts(ctx context.Context, supplies []*supply) error {
	rows, err := p.client.Walk(ctx, columns(prtAlertEntry, 4, 5, 7)...)
	for _, row := range rows {
		device, _, _ := strings.Cut(row.Index, ".")
		group := row.Cells[0].Int()
		supplyIndex := device + "." + row.Cells[1].Text()
		i := slices.IndexFunc(supplies, func(s *supply) bool { return s.index == supplyIndex })
		if group != 11 || i < 0 { // 11 is the group of supplies
			continue
		}
		// The codes are defined by PrtAlertCodeTC in IANA-PRINTER-MIB.
		switch code := row.Cells[2].Int(); {
		case slices.Contains([]int{13, 15, 17, 1101, 1102, 1103, 1109, 1110, 1112, 1114}, code):
			supplies[i].State = "empty"
		case slices.Contains([]int{12, 14, 16, 1104, 1105, 1106, 1107, 1108, 1111, 1113}, code) && supplies[i].State != "empty":
			supplies[i].State = "low"
		}
	}
	return err
}

// readBrother fills in the levels that Brother's laser printers give only in records of their
// own: a code, the bytes 1 and 4, and hundredths of a percent in four bytes.
func (p *Poll) readBrother(ctx context.Context, supplies []*supply) ([]*supply, error) {
	if p.found.vendor != "Brother" {
		return supplies, nil
	}
	v, err := p.client.Get(ctx, brotherMaintenance)
	for records := []byte(v[0].Bytes()); len(records) >= 7 && records[1] == 1 && records[2] == 4; records = records[7:] {
		name := map[byte]string{0x6f: "Black Toner", 0x70: "Cyan Toner", 0x71: "Magenta Toner", 0x72: "Yellow Toner", 0x41: "Drum Unit"}[records[0]]
		share := float64(binary.BigEndian.Uint32(records[3:])) / 10000
		if name == "" || share > 1 {
			continue
		}
		i := slices.IndexFunc(supplies, func(s *supply) bool { return strings.Contains(s.Name, name) })
		if i < 0 {
			i = len(supplies)
			supplies = append(supplies, &supply{Supply: &fleetv1.Supply{Name: name, Colour: colourIn(name)}, colourant: colourIn(name) != ""})
		}
		if supplies[i].Remaining == nil {
			supplies[i].setRemaining(share)
		}
	}
	return supplies, err
}

// readRicoh fills in the levels that Ricoh's printers give only in a table of their own, in percent
// or as -100 for nearly empty. Rows without a colour are not toners.
func (p *Poll) readRicoh(ctx context.Context, supplies []*supply) error {
	if p.system.vendor() != "Ricoh" {
		return nil
	}
	rows, err := p.client.Walk(ctx, columns(ricohEngTonerEntry, 2, 5)...)
	for _, row := range rows {
		colour := colourIn(row.Cells[0].Text())
		i := slices.IndexFunc(supplies, func(s *supply) bool { return s.colourant && s.Colour == colour && s.Remaining == nil })
		switch percent, known := row.Cells[1].Number(); {
		case !known || colour == "" || i < 0 || supplies[i].State == "empty":
		case percent == -100:
			supplies[i].State = "low"
		case percent >= 0 && percent <= 100:
			supplies[i].setRemaining(percent / 100)
		}
	}
	return err
}

// addSupplies adds the series and the inventory of the supplies and the faults.
func (p *Poll) addSupplies(supplies []*supply, faults []string) {
	// The error bits do not say which toner is meant.
	toners := slices.DeleteFunc(slices.Clone(supplies), func(s *supply) bool { return !s.colourant })
	runningOut := func(s *supply) bool { return s.State == "low" || s.State == "empty" }
	if (slices.Contains(faults, "low toner") || slices.Contains(faults, "no toner")) && !slices.ContainsFunc(toners, runningOut) {
		if len(toners) == 1 {
			toners[0].State = "low"
		} else {
			p.addFlag(series.SupplyLow, true, "supply", "Toner")
		}
	}
	for _, s := range supplies {
		level := "no percentage"
		if s.Remaining != nil {
			level = fmt.Sprintf("%.0f %%", 100*s.GetRemaining())
			p.addSeries(series.SupplyRemaining, s.GetRemaining(), "supply", s.Name)
			// Round to whole percents, since the inventory is sent again whenever it changes, and
			// some levels change with each page.
			s.Remaining = new(math.Round(100*s.GetRemaining()) / 100)
		}
		if s.State != "unknown" {
			p.addFlag(series.SupplyLow, runningOut(s), "supply", s.Name)
		}
		p.equipment.Supplies = append(p.equipment.Supplies, s.Supply)
		p.reading.Found("%s: %s, %s.", s.Name, level, s.State)
	}
	for _, fault := range faults {
		p.addFlag(series.PrinterFault, true, "fault", fault)
		p.addFault(fault)
	}
}
