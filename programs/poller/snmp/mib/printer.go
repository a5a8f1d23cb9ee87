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
	// lowSupplyShare is the remaining share at or below which a supply counts as low.
	lowSupplyShare = 0.1
	maxSupplies    = 100
)

// supply is a row of the table of supplies.
type supply struct {
	*fleetv1.Supply
	index string
	// isColourant is true for toner and ink, and false for a drum or waste box.
	isColourant bool
}

// readPrinter reads supplies, page counts, faults and the printer's identity. It continues after
// any error except a timeout.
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
			supplies, err = p.readBrotherLevels(ctx, supplies)
			return err
		},
		func() error { return p.readRicohLevels(ctx, supplies) },
		func() error { return p.readOncePerRenewal("printer", func() error { return p.identifyPrinter(ctx) }) },
		func() error { return p.readSupplyAlerts(ctx, supplies) },
	} {
		err := step()
		firstErr = cmp.Or(firstErr, err)
		if errors.Is(err, client.ErrTimeout) {
			break
		}
	}

	p.identity.fillFrom(p.printerIdentity)
	p.addSupplies(supplies, faults)
	presenceErr := p.trackPresence("its supplies", len(supplies) > 0)
	return cmp.Or(firstErr, presenceErr)
}

// identifyPrinter reads the printer's model and serial number into p.printerIdentity.
func (p *Poll) identifyPrinter(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, hrDeviceEntry+".2", hrDeviceEntry+".3", prtGeneralEntry+".17", prtGeneralEntry+".16")
	if err != nil {
		return err
	}

	p.printerIdentity = identity{}
	for _, row := range rows {
		deviceType := valueAsOID(row.Cells[0])
		description := row.Cells[1]
		serial := row.Cells[2]
		printerName := row.Cells[3]
		if deviceType == hrDevicePrinter || serial.Exists() || len(rows) == 1 {
			p.printerIdentity.fillFrom(identity{model: cmp.Or(description.Text(), printerName.Text()), serial: serial.Text()})
		}
	}
	return nil
}

// readSupplies reads the standard table of supplies.
func (p *Poll) readSupplies(ctx context.Context) (supplies []*supply, _ error) {
	rows, err := p.client.Walk(ctx, append(columnOIDs(prtMarkerSuppliesEntry, 3, 5, 6, 7, 8, 9), prtMarkerColorantValue)...)
	colourByIndex := map[string]string{}
	for _, row := range rows {
		colourByIndex[row.Index] = row.Cells[6].Text()
	}

	labels := labelSet{}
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
		name := labels.uniqueLabel(cmp.Or(description.Text(), "Supply "+cmp.Or(number, device)))
		s := &supply{Supply: &fleetv1.Supply{Name: name, State: "unknown"}, index: row.Index}
		s.Colour = cmp.Or(findColour(colourByIndex[device+"."+colourantIndex.Text()]), findColour(s.Name))
		// The listed types are toner, ink and their cartridges. Types up to 2 mean "other" or
		// "unknown", so the name decides for them.
		namedLikeToner := s.Colour != "" && !strings.Contains(strings.ToLower(s.Name), "drum")
		s.isColourant = slices.Contains([]int{3, 5, 6, 21}, supplyType) || (supplyType <= 2 && namedLikeToner)

		// The level of a waste box is the room that is left in it. The levels -1 and -2 give no
		// information, and -3 says only that something is left.
		remaining, known := level.Number()
		fullLevel, _ := capacity.Number()
		if fullLevel <= 0 && unit == 19 { // the unit is percent
			fullLevel = 100
		}
		switch {
		case !known:
		case fullLevel > 0 && remaining >= 0 && remaining <= fullLevel:
			s.setRemaining(remaining / fullLevel)
		// Nothing is left, although the capacity is not known.
		case remaining == 0 && fullLevel < 0:
			s.State = "empty"
		case remaining == -3:
			s.State = "ok"
		}
		supplies = append(supplies, s)
	}
	return supplies, err
}

// setRemaining sets the remaining share of the supply, from 0 to 1, and the state that follows from
// that share.
func (s *supply) setRemaining(share float64) {
	s.Remaining = &share
	switch {
	case share == 0:
		s.State = "empty"
	case share <= lowSupplyShare:
		s.State = "low"
	default:
		s.State = "ok"
	}
}

// findColour returns the colour that text names, or "".
func findColour(text string) string {
	for _, colour := range []string{"black", "cyan", "magenta", "yellow"} {
		if strings.Contains(strings.ToLower(text), colour) {
			return colour
		}
	}
	return ""
}

// readPagesAndFaults adds the number of printed pages to the reading, and returns the printer's
// error bits as words. A printer may have several markers (print engines), each with a page count.
// The highest count is used, since most such printers count every page on the first marker.
func (p *Poll) readPagesAndFaults(ctx context.Context) (faults []string, _ error) {
	rows, err := p.client.Walk(ctx, prtMarkerEntry+".3", prtMarkerEntry+".4", hrPrinterDetectedErrorState)
	var pages []uint64
	for _, row := range rows {
		count, known := row.Cells[1].Count()
		// Ignore counters whose unit is hours, feet or metres.
		if known && count < 1<<31 && !slices.Contains([]int{11, 16, 17}, row.Cells[0].Int()) {
			pages = append(pages, count)
		}

		// Use Bytes, since Text would trim a space, and the byte of a space is the bit for low
		// toner.
		bits := row.Cells[2].Bytes()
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
		p.reading.AddFinding("Pages printed: %d.", slices.Max(pages))
	}
	return faults, err
}

// readSupplyAlerts reads the printer's table of alerts, and marks each supply that an alert calls
// low or empty.
func (p *Poll) readSupplyAlerts(ctx context.Context, supplies []*supply) error {
	rows, err := p.client.Walk(ctx, columnOIDs(prtAlertEntry, 4, 5, 7)...)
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

// readBrotherLevels fills in the supply levels of Brother's laser printers, and returns the
// supplies with any missing ones added. These printers give the levels only in proprietary records
// of seven bytes: a code for the supply, the bytes 1 and 4, and four bytes with the level in
// hundredths of a percent.
func (p *Poll) readBrotherLevels(ctx context.Context, supplies []*supply) ([]*supply, error) {
	if p.identity.vendor != "Brother" {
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
			supplies = append(supplies, &supply{Supply: &fleetv1.Supply{Name: name, Colour: findColour(name)}, isColourant: findColour(name) != ""})
		}
		if supplies[i].Remaining == nil {
			supplies[i].setRemaining(share)
		}
	}
	return supplies, err
}

// readRicohLevels fills in the toner levels that Ricoh's printers give only in a proprietary table.
// A level is in percent, or is -100 for nearly empty. Rows without a colour are not toners.
func (p *Poll) readRicohLevels(ctx context.Context, supplies []*supply) error {
	if p.system.vendorName() != "Ricoh" {
		return nil
	}

	rows, err := p.client.Walk(ctx, columnOIDs(ricohEngTonerEntry, 2, 5)...)
	for _, row := range rows {
		colour := findColour(row.Cells[0].Text())
		i := slices.IndexFunc(supplies, func(s *supply) bool { return s.isColourant && s.Colour == colour && s.Remaining == nil })
		switch percent, known := row.Cells[1].Number(); {
		// The row has no level, or belongs to no toner that still needs one.
		case !known || colour == "" || i < 0 || supplies[i].State == "empty":
		case percent == -100:
			supplies[i].State = "low"
		case percent >= 0 && percent <= 100:
			supplies[i].setRemaining(percent / 100)
		}
	}
	return err
}

// addSupplies adds the supplies and the faults to the series and the inventory.
func (p *Poll) addSupplies(supplies []*supply, faults []string) {
	// The error bits do not say which toner is low. If no toner is known to be running out, mark
	// the only toner as low, or else report a low supply with the general name "Toner".
	toners := slices.DeleteFunc(slices.Clone(supplies), func(s *supply) bool { return !s.isColourant })
	isRunningOut := func(s *supply) bool { return s.State == "low" || s.State == "empty" }
	if (slices.Contains(faults, "low toner") || slices.Contains(faults, "no toner")) && !slices.ContainsFunc(toners, isRunningOut) {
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
			p.addFlag(series.SupplyLow, isRunningOut(s), "supply", s.Name)
		}
		p.equipment.Supplies = append(p.equipment.Supplies, s.Supply)
		p.reading.AddFinding("%s: %s, %s.", s.Name, level, s.State)
	}

	for _, fault := range faults {
		p.addFlag(series.PrinterFault, true, "fault", fault)
		p.addFault(fault)
	}
}
