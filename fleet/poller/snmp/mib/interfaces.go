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
	"warren/fleet/poller/snmp/client"
	"warren/fleet/series"
	"warren/fleet/source"
)

// IF-MIB (RFC 2863).
const (
	ifEntry  = ".1.3.6.1.2.1.2.2.1"
	ifXEntry = ".1.3.6.1.2.1.31.1.1.1"
	ifName   = ifXEntry + ".1"
	ifDescr  = ifEntry + ".2"
)

const (
	// portSeries is how many series all ports may have, which leaves room for the rest.
	portSeries = source.MaxSeries - 1000
	// detailSeries is how many a port has beside warren_interface_up.
	detailSeries = 6
	// minDetailed ports get those, however many ports there are.
	minDetailed = 200
	// maxRenewed bounds the ports whose descriptions one poll reads again.
	maxRenewed = 500
)

var (
	// Linux calls these Ethernet too.
	virtual    = regexp.MustCompile(`^(bond|br\d|br-|docker|dummy|lxc|ovs|tap|team|tun|veth|virbr|vlan|vmbr|vnet)|^(eth|en)\w+\.\d+$`)
	uplinkWord = regexp.MustCompile(`(?i)(^|[^a-z])up-?link`)
)

// port is one row of the interface table.
type port struct {
	index string
	// label is what the agent calls it, and name is unique.
	label, name string
	// state is empty unless this poll has read it.
	state string
	wasUp bool
	// detailed says that it has rates and is in the inventory.
	detailed bool

	described, stale  bool
	descr, alias, mac string
	speed             uint64 // bits a second
	physical, wide    bool   // wide: it has 64-bit counters

	counters [counters]counter
	counted  time.Time
}

func (p *Poll) readInterfaces(ctx context.Context) error {
	states, err := p.readStates(ctx)
	err = cmp.Or(err, p.stillThere("its ports", len(states) > 0))
	if len(states) == 0 {
		return err
	}
	// What is known so far decides which ports are described first, and then which are kept.
	ranked := p.rank(slices.Clone(p.ports))
	if !errors.Is(err, client.ErrTimeout) {
		err = cmp.Or(err, p.describe(ctx, ranked))
	}
	taken := names{}
	for _, port := range p.ports {
		port.name = taken.unique(cmp.Or(port.label, port.descr, port.index))
	}
	room := max(portSeries-len(p.reading.Series), 0)
	listed := min(len(ranked), max(room-minDetailed*detailSeries, room/(1+detailSeries)))
	detailed := min(listed, (room-listed)/detailSeries)
	for i, port := range p.rank(ranked) {
		port.detailed = i < detailed
		if i < listed && states[port.index] {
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
	return cmp.Or(err, p.readCounters(ctx, ranked[:detailed]))
}

// readStates brings the list of ports up to date, and tells for each index that it has read
// whether it has an ifOperStatus. Names are read with each poll, since an index can pass to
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
	known, states := p.portsByIndex(), make(map[string]bool, len(rows))
	ports := make([]*port, 0, len(rows))
	for _, row := range rows {
		label := row.Cells[0]
		admin := row.Cells[1].Int()
		oper := row.Cells[2]
		if err != nil && (!label.Exists() || !oper.Exists() && known[row.Index] != nil) {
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
			pt.wasUp, pt.stale = up, true
		}
		pt.state = state
		states[row.Index] = oper.Exists()
		ports = append(ports, pt)
	}
	if err != nil || len(rows) == 0 { // the others are still there, as far as anybody knows
		for _, pt := range p.ports {
			if _, read := states[pt.index]; !read && len(ports) < client.MaxRows {
				ports = append(ports, pt)
			}
		}
		slices.SortFunc(ports, func(a, b *port) int { return client.Compare(a.index, b.index) })
	}
	p.ports = ports
	return states, err
}

func (d *Device) portsByIndex() map[string]*port {
	out := make(map[string]*port, len(d.ports))
	for _, port := range d.ports {
		out[port.index] = port
	}
	return out
}

// rank sorts the most useful ports to the front: uplinks, then those that are up, sockets first.
func (d *Device) rank(ports []*port) []*port {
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

// readPorts reads columns for some ports: by a walk where they are most of a small table.
func (p *Poll) readPorts(ctx context.Context, ports []*port, columns []string, use func(*port, []client.Value)) (err error) {
	wanted, indexes := make(map[string]*port, len(ports)), make([]string, len(ports))
	for i, port := range ports {
		wanted[port.index], indexes[i] = port, port.index
	}
	var rows []client.Row
	if 2*len(ports) > len(p.ports) && len(p.ports) > 4 && len(p.ports) <= maxRenewed {
		if rows, err = p.client.Walk(ctx, columns...); errors.Is(err, client.ErrTimeout) && len(rows) > 0 {
			rows = rows[:len(rows)-1] // which may lack values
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

// describe reads what seldom changes, of the ports that need it. A poll that runs out of time
// leaves the rest to the next.
func (p *Poll) describe(ctx context.Context, ranked []*port) error {
	var due []*port
	for _, port := range ranked {
		if !port.described || port.stale && len(due) < maxRenewed {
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
		// ifSpeed ends at 4.29 Gbit/s, and ifHighSpeed knows no fractions.
		pt.speed, _ = speed.Count()
		if n, _ := megabits.Count(); n > 0 && n < 10_000_000 && (pt.speed == 0 || pt.speed >= 1<<31-1 || n > 4294 && n*1000 != pt.speed && n != pt.speed) {
			pt.speed = n * 1e6
		} else if pt.speed >= 1<<32-1 {
			pt.speed = 0
		}
		// The types are IANA's for Ethernet in its several names, and for Fibre Channel.
		pt.physical = slices.Contains([]int{6, 7, 26, 56, 62, 69, 117}, ifType.Int()) && !virtual.MatchString(pt.label) ||
			!ifType.Exists() && connector.Int() == 1
		// Some agents have the 64-bit columns, and count only in the others.
		high, has := wide.Count()
		if low, _ := narrow.Count(); pt.wide != (has && (high > 0 || low == 0)) {
			pt.wide, pt.counters = !pt.wide, [counters]counter{}
		}
	})
}

func (d *Device) isUplink(pt *port) bool {
	return d.heard[pt.name].uplink || pt.alias != "" && uplinkWord.MatchString(pt.alias) || slices.ContainsFunc(d.uplinks, pt.isCalled)
}

func (pt *port) isCalled(name string) bool {
	return strings.EqualFold(name, cmp.Or(pt.name, pt.label)) || strings.EqualFold(name, pt.descr)
}

func (p *Poll) finishPorts() {
	learnt, states := p.learntByPort(), map[string]int{}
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
		p.reading.Found("Interfaces: %d (%s).", len(p.ports), tally(states))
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
