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
	// seriesPerDetailedPort is how many series a detailed port has beside warren_interface_up.
	seriesPerDetailedPort = 6
	// minDetailed is how many ports are detailed even on a device with very many ports.
	minDetailed = 200
	// maxRenewed bounds the ports whose descriptions one poll reads again.
	maxRenewed = 500
)

var (
	// virtualName matches the names of virtual interfaces, which Linux calls Ethernet too.
	virtualName = regexp.MustCompile(`^(bond|br\d|br-|docker|dummy|lxc|ovs|tap|team|tun|veth|virbr|vlan|vmbr|vnet)|^(eth|en)\w+\.\d+$`)
	uplinkWord  = regexp.MustCompile(`(?i)(^|[^a-z])up-?link`)
)

// port is one row of the interface table.
type port struct {
	index string
	// label is what the agent calls the port. name is unique on the device, and labels its series.
	label, name string
	// state is "up", "down", "disabled" or "unknown". It is empty unless this poll has read it.
	state string
	wasUp bool
	// detailed means that the port has rates and is in the inventory.
	detailed bool
	// described means that the fields below have been read, and stale that they should be read again.
	described, stale  bool
	descr, alias, mac string
	speed             uint64 // bits a second
	physical          bool
	wide              bool // it has 64-bit counters of octets

	counters  [countersPerPort]counter
	countedAt time.Time
}

// readInterfaces reads the ports. If there are more than the series allow, the most important ports
// get their state and traffic, the next only their state, and the rest nothing.
func (p *Poll) readInterfaces(ctx context.Context) error {
	hasStatus, err := p.readStates(ctx)
	presenceErr := p.trackPresence("its ports", len(hasStatus) > 0)
	err = cmp.Or(err, presenceErr)
	if len(hasStatus) == 0 {
		return err
	}
	// What is known so far decides which ports are described first, and then which are kept.
	ranked := p.sortByImportance(slices.Clone(p.ports))
	if !errors.Is(err, client.ErrTimeout) {
		describeErr := p.describePorts(ctx, ranked)
		err = cmp.Or(err, describeErr)
	}
	taken := labelSet{}
	for _, port := range p.ports {
		port.name = taken.claim(cmp.Or(port.label, port.descr, port.index))
	}
	room := max(maxPortSeries-len(p.reading.Series), 0)
	listed := min(len(ranked), max(room-minDetailed*seriesPerDetailedPort, room/(1+seriesPerDetailedPort)))
	detailed := min(listed, (room-listed)/seriesPerDetailedPort)
	ranked = p.sortByImportance(ranked)
	for i, port := range ranked {
		port.detailed = i < detailed
		if i < listed && hasStatus[port.index] {
			p.reading.AddBool(series.InterfaceUp, port.state == "up", "interface", port.name)
		}
		if port.detailed && port.speed > 0 && port.state != "" {
			p.reading.Add(series.InterfaceSpeed, float64(port.speed)/8, "interface", port.name)
		}
	}
	if detailed < len(ranked) {
		p.reading.Omitted["interface"] += len(ranked) - detailed
		p.reading.Found("Of %d interfaces, %d have their state reported, and the %d most important their traffic.", len(ranked), listed, detailed)
	}
	if errors.Is(err, client.ErrTimeout) {
		return err
	}
	countersErr := p.readCounters(ctx, ranked[:detailed])
	return cmp.Or(err, countersErr)
}

// readStates brings the list of ports up to date. It returns, for each index that it has read,
// whether the port has an ifOperStatus. Names are read with each poll, since an index can pass to
// another port without a reboot.
func (p *Poll) readStates(ctx context.Context) (map[string]bool, error) {
	walk := func(label string) ([]client.Row, error) { return p.client.Walk(ctx, label, ifEntry+".7", ifEntry+".8") }
	var rows []client.Row
	var err error
	if !p.byDescr {
		rows, err = walk(ifName)
		p.byDescr = err == nil && !slices.ContainsFunc(rows, func(row client.Row) bool { return row.Cells[0].Text() != "" })
	}
	if p.byDescr {
		rows, err = walk(ifDescr)
	}
	known := p.portsByIndex()
	hasStatus := make(map[string]bool, len(rows))
	ports := make([]*port, 0, len(rows))
	for _, row := range rows {
		label := row.Cells[0]
		admin := row.Cells[1].Int()
		oper := row.Cells[2]
		incomplete := !label.Exists() || (!oper.Exists() && known[row.Index] != nil)
		if err != nil && incomplete {
			continue // the walk has broken off in this row
		}
		state := "down"
		switch {
		case oper.Int() == 1:
			state = "up"
		case admin == 2:
			state = "disabled"
		case oper.Int() == 4 || oper.Int() < 1 || oper.Int() > 7:
			state = "unknown"
		}
		pt := known[row.Index]
		if text := label.Text(); pt == nil || pt.label != text {
			pt = &port{index: row.Index, label: text}
		}
		if up := state == "up"; up != pt.wasUp { // a new link may have another speed
			pt.wasUp = up
			pt.stale = true
		}
		pt.state = state
		hasStatus[row.Index] = oper.Exists()
		ports = append(ports, pt)
	}
	if err != nil || len(rows) == 0 { // the ports that were not read are assumed to be still there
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

// sortByImportance sorts ports in place and returns them: uplinks first, then the ports that are
// up, and physical ports before virtual ones. It leaves a list alone in which every port is
// detailed anyway.
func (d *Device) sortByImportance(ports []*port) []*port {
	if len(ports) <= minDetailed {
		return ports
	}
	var ranks [5][]*port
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
		ranks[rank] = append(ranks[rank], pt)
	}
	return append(ports[:0], slices.Concat(ranks[:]...)...)
}

// readPorts reads columns for some ports, and calls use with each port's values. It walks the table
// if that is small and most of its rows are wanted, and otherwise gets the rows by index.
func (p *Poll) readPorts(ctx context.Context, ports []*port, columns []string, use func(*port, []client.Value)) (err error) {
	wanted := make(map[string]*port, len(ports))
	indexes := make([]string, len(ports))
	for i, port := range ports {
		wanted[port.index] = port
		indexes[i] = port.index
	}
	var rows []client.Row
	if 2*len(ports) > len(p.ports) && len(p.ports) > 4 && len(p.ports) <= maxRenewed {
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

// describePorts reads what seldom changes, for the ports that are new or stale. A poll that runs
// out of time leaves the rest to the next poll.
func (p *Poll) describePorts(ctx context.Context, ranked []*port) error {
	var due []*port
	for _, port := range ranked {
		if !port.described || (port.stale && len(due) < maxRenewed) {
			due = append(due, port)
		}
	}
	return p.readPorts(ctx, due, append(columns(ifEntry, 2, 3, 5, 6, 10), columns(ifXEntry, 6, 15, 17, 18)...), func(pt *port, v []client.Value) {
		descr := v[0]
		ifType := v[1]
		speed := v[2]
		mac := v[3]
		narrow := v[4]
		wide := v[5]
		megabits := v[6]
		connector := v[7]
		alias := v[8]
		pt.described = true
		pt.stale = false
		pt.descr = descr.Text()
		pt.alias = alias.Text()
		pt.mac = mac.MAC()
		pt.speed = portSpeed(speed, megabits)
		// The types are IANA's for Ethernet in its several names, and for Fibre Channel.
		physicalType := slices.Contains([]int{6, 7, 26, 56, 62, 69, 117}, ifType.Int())
		if ifType.Exists() {
			pt.physical = physicalType && !virtualName.MatchString(pt.label)
		} else {
			pt.physical = connector.Int() == 1
		}
		// Some agents have the 64-bit columns, but count only in the 32-bit ones.
		wideOctets, hasWide := wide.Count()
		narrowOctets, _ := narrow.Count()
		countsWide := hasWide && (wideOctets > 0 || narrowOctets == 0)
		if countsWide != pt.wide {
			pt.wide = countsWide
			pt.counters = [countersPerPort]counter{}
		}
	})
}

// portSpeed returns a port's speed in bits a second, or 0 if it is unknown. It needs both columns,
// since ifSpeed ends at 4.29 Gbit/s and ifHighSpeed has only whole megabits.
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
	case bits >= 1<<32-1:
		return 0
	}
	return bits
}

// isUplink reports whether a port is an uplink by its LLDP neighbour, by its description, or by the
// source's option.
func (d *Device) isUplink(pt *port) bool {
	describedAsUplink := pt.alias != "" && uplinkWord.MatchString(pt.alias)
	return d.neighbours[pt.name].uplink || describedAsUplink || slices.ContainsFunc(d.uplinks, pt.isCalled)
}

func (pt *port) isCalled(name string) bool {
	return strings.EqualFold(name, cmp.Or(pt.name, pt.label)) || strings.EqualFold(name, pt.descr)
}

// finishPorts marks the uplinks and lists the detailed ports in the inventory.
func (p *Poll) finishPorts() {
	learnt := p.learntByPort()
	if p.learntOmitted > 0 {
		p.reading.Omitted["learnt address"] = p.learntOmitted
	}
	states := map[string]int{}
	var uplinks []string
	for _, pt := range p.ports {
		uplink := p.isUplink(pt)
		if uplink {
			delete(learnt, pt.name)
		}
		if uplink && pt.state != "" {
			p.reading.AddBool(series.InterfaceUplink, pt.state != "disabled", "interface", pt.name)
			uplinks = append(uplinks, pt.name)
		}
		state := cmp.Or(pt.state, "unknown")
		states[state]++
		if pt.detailed {
			p.equipment.Ports = append(p.equipment.Ports, &fleetv1.Port{
				Name: pt.name, Description: pt.alias, Mac: pt.mac, Speed: pt.speed, State: state, Physical: pt.physical, Uplink: uplink, Learnt: learnt[pt.name],
			})
		}
	}
	if len(p.ports) > 0 {
		p.reading.Found("Interfaces: %d (%s).", len(p.ports), formatCounts(states))
	}
	if len(uplinks) > 0 {
		p.reading.Found("Uplinks: %s.", strings.Join(uplinks, ", "))
	}
	for _, name := range p.uplinks {
		if !slices.ContainsFunc(p.ports, func(pt *port) bool { return pt.isCalled(name) }) {
			p.Unread("uplinks", errors.New("--uplink names "+name+", and the device lists no such port"))
		}
	}
}
