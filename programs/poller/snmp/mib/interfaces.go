package mib

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/fleet/source"
	"warren/programs/poller/snmp/client"
)

// IF-MIB (RFC 2863).
const (
	ifEntry  = ".1.3.6.1.2.1.2.2.1"
	ifXEntry = ".1.3.6.1.2.1.31.1.1.1"
	ifName   = ifXEntry + ".1"
	ifDescr  = ifEntry + ".2"
)

const (
	// maxPortSeries is how many series all ports together may have, which leaves room for the
	// device's other series.
	maxPortSeries = source.MaxSeries - 1000
	// seriesPerDetailedPort is how many series a port has besides warren_interface_up if it is
	// reported in detail.
	seriesPerDetailedPort = 6
	// minDetailedPorts is how many ports are reported in detail even on a device with very many
	// ports.
	minDetailedPorts = 200
	// maxRenewedPorts bounds the ports whose descriptions one poll reads again.
	maxRenewedPorts = 500
)

var (
	// virtualName matches the names of virtual interfaces, to which Linux gives the type Ethernet
	// too.
	virtualName = regexp.MustCompile(`^(bond|br\d|br-|docker|dummy|lxc|ovs|tap|team|tun|veth|virbr|vlan|vmbr|vnet)|^(eth|en)\w+\.\d+$`)
	uplinkWord  = regexp.MustCompile(`(?i)(^|[^a-z])up-?link`)
)

// port is one row of the interface table.
type port struct {
	index string
	// agentName is the port's ifName or ifDescr, which need not be unique. name is unique on the
	// device, and labels the port's series.
	agentName, name string
	// state is "up", "down", "disabled" or "unknown". It is empty unless this poll has read it.
	state string
	// wasUp means that the port was up when its state was last read.
	wasUp bool
	// detailed means that the port is reported in detail: it has traffic rates and is in the
	// inventory.
	detailed bool
	// described means that the following fields have been read from the agent. stale means that
	// they should be read again.
	described, stale  bool
	descr, alias, mac string
	speed             uint64 // in bits per second, or 0 if unknown
	physical          bool
	has64BitCounters  bool // for octets

	counters [countersPerPort]counter
	// countedAt is when the counters were last read.
	countedAt time.Time
}

// readInterfaces reads the ports. If there are too many ports for the limit on series, it reports
// state and traffic for the most important ports, only the state for the next ones, and nothing for
// the rest.
func (p *Poll) readInterfaces(ctx context.Context) error {
	hasStatus, err := p.readPortStates(ctx)
	presenceErr := p.trackPresence("its ports", len(hasStatus) > 0)
	err = cmp.Or(err, presenceErr)
	if len(hasStatus) == 0 {
		return err
	}

	// Read the descriptions of the most important ports first, as far as their importance is known
	// yet.
	ranked := p.sortByImportance(slices.Clone(p.ports))
	if !errors.Is(err, client.ErrTimeout) {
		describeErr := p.describePorts(ctx, ranked)
		err = cmp.Or(err, describeErr)
	}
	labels := labelSet{}
	for _, port := range p.ports {
		port.name = labels.uniqueLabel(cmp.Or(port.agentName, port.descr, port.index))
	}

	// Divide the remaining series among the ports. Each reported port takes one series for its
	// state, and each detailed port takes seriesPerDetailedPort more.
	seriesBudget := max(maxPortSeries-len(p.reading.Series), 0)
	withStateCount := min(len(ranked), max(seriesBudget-minDetailedPorts*seriesPerDetailedPort, seriesBudget/(1+seriesPerDetailedPort)))
	detailedCount := min(withStateCount, (seriesBudget-withStateCount)/seriesPerDetailedPort)

	// Rank the ports again, since their descriptions affect their importance.
	ranked = p.sortByImportance(ranked)
	for i, port := range ranked {
		port.detailed = i < detailedCount
		if i < withStateCount && hasStatus[port.index] {
			p.reading.AddBool(series.InterfaceUp, port.state == "up", "interface", port.name)
		}
		if port.detailed && port.speed > 0 && port.state != "" {
			p.reading.Add(series.InterfaceSpeed, float64(port.speed)/8, "interface", port.name)
		}
	}
	if detailedCount < len(ranked) {
		p.reading.Omitted["interface"] += len(ranked) - detailedCount
		p.reading.AddFinding("Of %d interfaces, %d have their state reported, and the %d most important their traffic.", len(ranked), withStateCount, detailedCount)
	}

	if errors.Is(err, client.ErrTimeout) {
		return err
	}
	countersErr := p.readCounters(ctx, ranked[:detailedCount])
	return cmp.Or(err, countersErr)
}

// readPortStates brings p.ports and their states up to date. The result has an entry for the index
// of each port that was read, which says whether the port has an ifOperStatus. The names are read
// in every poll, since an index can pass to another port without a reboot.
func (p *Poll) readPortStates(ctx context.Context) (map[string]bool, error) {
	walk := func(nameColumn string) ([]client.Row, error) {
		return p.client.Walk(ctx, nameColumn, ifEntry+".7", ifEntry+".8")
	}
	var rows []client.Row
	var err error
	if !p.namedByDescr {
		rows, err = walk(ifName)
		p.namedByDescr = err == nil && !slices.ContainsFunc(rows, func(row client.Row) bool { return row.Cells[0].Text() != "" })
	}
	if p.namedByDescr {
		rows, err = walk(ifDescr)
	}

	known := p.portsByIndex()
	hasStatus := make(map[string]bool, len(rows))
	ports := make([]*port, 0, len(rows))
	for _, row := range rows {
		agentName := row.Cells[0]
		adminStatus := row.Cells[1].Int()
		operStatus := row.Cells[2]
		incomplete := !agentName.Exists() || (!operStatus.Exists() && known[row.Index] != nil)
		if err != nil && incomplete {
			continue // the walk has broken off in this row
		}

		state := "down"
		switch {
		case operStatus.Int() == 1:
			state = "up"
		case adminStatus == 2:
			state = "disabled"
		// The value 4 means "unknown" in the MIB.
		case operStatus.Int() == 4 || operStatus.Int() < 1 || operStatus.Int() > 7:
			state = "unknown"
		}

		// If the index has passed to a port of another name, the earlier port's state is discarded.
		pt := known[row.Index]
		if text := agentName.Text(); pt == nil || pt.agentName != text {
			pt = &port{index: row.Index, agentName: text}
		}
		if up := state == "up"; up != pt.wasUp { // a new link may have another speed
			pt.wasUp = up
			pt.stale = true
		}
		pt.state = state
		hasStatus[row.Index] = operStatus.Exists()
		ports = append(ports, pt)
	}

	// After an error or an empty table, assume that the ports that were not read are still there.
	if err != nil || len(rows) == 0 {
		for _, pt := range p.ports {
			if _, read := hasStatus[pt.index]; !read && len(ports) < client.MaxRows {
				ports = append(ports, pt)
			}
		}
		slices.SortFunc(ports, func(a, b *port) int { return client.Compare(a.index, b.index) })
	}

	p.ports = ports
	return hasStatus, err
}

func (d *Device) portsByIndex() map[string]*port {
	byIndex := make(map[string]*port, len(d.ports))
	for _, port := range d.ports {
		byIndex[port.index] = port
	}
	return byIndex
}

// sortByImportance sorts ports in place and returns them. Uplinks come first, then the ports that
// are up, and then the rest. Within the last two groups, physical ports come before virtual ones. A
// list that is short enough for every port to be detailed is left as it is.
func (d *Device) sortByImportance(ports []*port) []*port {
	if len(ports) <= minDetailedPorts {
		return ports
	}

	var portsByRank [5][]*port
	for _, pt := range ports {
		rank := 1
		if pt.state != "up" {
			rank += 2
		}
		if !pt.physical {
			rank++
		}
		if d.isUplink(pt) {
			rank = 0
		}
		portsByRank[rank] = append(portsByRank[rank], pt)
	}

	return append(ports[:0], slices.Concat(portsByRank[:]...)...)
}

// readPorts reads the given columns for the given ports, and calls use with each port's values. It
// walks the whole table if the table is small and most of its rows are wanted. Otherwise it gets
// the rows by index.
func (p *Poll) readPorts(ctx context.Context, ports []*port, columns []string, use func(*port, []client.Value)) (err error) {
	wanted := make(map[string]*port, len(ports))
	indexes := make([]string, len(ports))
	for i, port := range ports {
		wanted[port.index] = port
		indexes[i] = port.index
	}

	var rows []client.Row
	if 2*len(ports) > len(p.ports) && len(p.ports) > 4 && len(p.ports) <= maxRenewedPorts {
		rows, err = p.client.Walk(ctx, columns...)
		if errors.Is(err, client.ErrTimeout) && len(rows) > 0 {
			rows = rows[:len(rows)-1] // the last row may lack values
		}
	} else {
		rows, err = p.client.Rows(ctx, indexes, columns...)
	}

	for _, row := range rows {
		if port := wanted[row.Index]; port != nil {
			use(port, row.Cells)
		}
	}
	return err
}

// describePorts reads the properties that seldom change, such as speed and MAC address, for the
// ports that are new or stale. A poll that runs out of time leaves the remaining ports to the next
// poll.
func (p *Poll) describePorts(ctx context.Context, ranked []*port) error {
	var due []*port
	for _, port := range ranked {
		if !port.described || (port.stale && len(due) < maxRenewedPorts) {
			due = append(due, port)
		}
	}

	return p.readPorts(ctx, due, append(columnOIDs(ifEntry, 2, 3, 5, 6, 10), columnOIDs(ifXEntry, 6, 15, 17, 18)...), func(pt *port, v []client.Value) {
		descr := v[0]
		ifType := v[1]
		speed := v[2]
		mac := v[3]
		inOctets32 := v[4]
		inOctets64 := v[5]
		highSpeed := v[6]
		connectorPresent := v[7]
		alias := v[8]

		pt.described = true
		pt.stale = false
		pt.descr = descr.Text()
		pt.alias = alias.Text()
		pt.mac = mac.MAC()
		pt.speed = portSpeed(speed, highSpeed)

		// These are IANA's interface types for the variants of Ethernet, and for Fibre Channel.
		physicalType := slices.Contains([]int{6, 7, 26, 56, 62, 69, 117}, ifType.Int())
		if ifType.Exists() {
			pt.physical = physicalType && !virtualName.MatchString(pt.agentName)
		} else {
			pt.physical = connectorPresent.Int() == 1
		}

		// Some agents have the 64-bit columns, but count only in the 32-bit ones.
		octets64, has64 := inOctets64.Count()
		octets32, _ := inOctets32.Count()
		uses64Bit := has64 && (octets64 > 0 || octets32 == 0)
		if uses64Bit != pt.has64BitCounters {
			pt.has64BitCounters = uses64Bit
			pt.counters = [countersPerPort]counter{}
		}
	})
}

// portSpeed returns a port's speed in bits per second, or 0 if it is unknown. It needs both
// columns, since ifSpeed cannot exceed 4.29 Gbit/s and ifHighSpeed has only whole megabits.
func portSpeed(ifSpeed, ifHighSpeed client.Value) uint64 {
	bits, _ := ifSpeed.Count()
	megabits, _ := ifHighSpeed.Count()
	plausibleMegabits := megabits > 0 && megabits < 10_000_000
	bitsUnusable := bits == 0 || bits >= 1<<31-1
	// Some agents give ifHighSpeed in kilobits or in bits.
	wrongUnit := megabits*1000 == bits || megabits == bits
	beyondIfSpeed := megabits > 4294 && !wrongUnit

	switch {
	case plausibleMegabits && (bitsUnusable || beyondIfSpeed):
		return megabits * 1e6
	// ifSpeed is at its maximum, so the real speed is not known.
	case bits >= 1<<32-1:
		return 0
	}
	return bits
}

// isUplink reports whether a port is an uplink by its LLDP neighbour, by its description, or by the
// source's option.
func (d *Device) isUplink(pt *port) bool {
	describedAsUplink := pt.alias != "" && uplinkWord.MatchString(pt.alias)
	return d.neighbours[pt.name].uplink || describedAsUplink || slices.ContainsFunc(d.uplinkNames, pt.hasName)
}

func (pt *port) hasName(name string) bool {
	return strings.EqualFold(name, cmp.Or(pt.name, pt.agentName)) || strings.EqualFold(name, pt.descr)
}

// finishPorts marks the uplinks and lists the detailed ports in the inventory.
func (p *Poll) finishPorts() {
	learntMACs := p.learntByPort()
	if p.learntOmitted > 0 {
		p.reading.Omitted["learnt address"] = p.learntOmitted
	}

	countByState := map[string]int{}
	var uplinks []string
	for _, pt := range p.ports {
		uplink := p.isUplink(pt)
		if uplink {
			delete(learntMACs, pt.name)
		}
		if uplink && pt.state != "" {
			p.reading.AddBool(series.InterfaceUplink, pt.state != "disabled", "interface", pt.name)
			uplinks = append(uplinks, pt.name)
		}

		state := cmp.Or(pt.state, "unknown")
		countByState[state]++
		if pt.detailed {
			p.equipment.Ports = append(p.equipment.Ports, &fleetv1.Port{
				Name: pt.name, Description: pt.alias, Mac: pt.mac, Speed: pt.speed, State: state, Physical: pt.physical, Uplink: uplink, Learnt: learntMACs[pt.name],
			})
		}
	}

	if len(p.ports) > 0 {
		p.reading.AddFinding("Interfaces: %d (%s).", len(p.ports), formatCounts(countByState))
	}
	if len(uplinks) > 0 {
		p.reading.AddFinding("Uplinks: %s.", strings.Join(uplinks, ", "))
	}

	for _, name := range p.uplinkNames {
		if !slices.ContainsFunc(p.ports, func(pt *port) bool { return pt.hasName(name) }) {
			p.MarkUnread("uplinks", errors.New("--uplink names "+name+", and the device lists no such port"))
		}
	}
}
