package mib

import (
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/poller/kind"
	"warren/fleet/poller/snmp/client"
)

// LLDP-MIB (IEEE 802.1AB).
const (
	lldpLocalSystemData = ".1.0.8802.1.1.2.1.3"
	lldpLocPortEntry    = lldpLocalSystemData + ".7.1"
	lldpRemEntry        = ".1.0.8802.1.1.2.1.4.1.1"
	lldpRemManAddrIf    = ".1.0.8802.1.1.2.1.4.2.1.3"
)

// The bits of LldpSystemCapabilitiesMap.
const (
	isBridge      = 0x20
	isAccessPoint = 0x10
	isRouter      = 0x08
	isTelephone   = 0x04
	isStation     = 0x01
)

const (
	// keepNeighbours is how long a port that is up keeps neighbours that have fallen silent.
	keepNeighbours = 15 * time.Minute
	maxNeighbours  = 1000
)

// localSystem is what a device tells its neighbours.
type localSystem struct {
	chassisID string
	bridge    bool
	ports     map[string]localPort // by lldpLocPortNum
}

type localPort struct{ id, description string }

// heard are the neighbours on one port. They are kept while the port is down, since that is
// when it matters what was behind it.
type heard struct {
	neighbours []*fleetv1.Neighbour
	uplink     bool
	at         time.Time
}

func (p *Poll) readLLDP(ctx context.Context) error {
	err := cmp.Or(p.once("lldp", func() error { return p.readLocalSystem(ctx) }), p.readBridgePorts(ctx))
	if err == nil {
		err = p.readNeighbours(ctx)
	}
	p.equipment.ChassisId = p.lldp.chassisID
	for _, name := range slices.Sorted(maps.Keys(p.heard)) {
		for _, n := range p.heard[name].neighbours {
			p.equipment.Neighbours = append(p.equipment.Neighbours, proto.CloneOf(n))
		}
	}
	if n := len(p.equipment.GetNeighbours()); n > 0 {
		p.reading.Found("Neighbours by LLDP: %d.", n)
	}
	return err
}

func (p *Poll) readLocalSystem(ctx context.Context) error {
	v, err := p.client.Get(ctx, lldpLocalSystemData+".1.0", lldpLocalSystemData+".2.0", lldpLocalSystemData+".6.0")
	if err != nil {
		return err
	}
	rows, err := p.client.Walk(ctx, columns(lldpLocPortEntry, 2, 3, 4)...)
	if err != nil {
		return err
	}
	p.lldp = localSystem{chassisID(v[0], v[1]), capabilities(v[2])&isBridge != 0, map[string]localPort{}}
	for _, row := range rows {
		p.lldp.ports[row.Index] = localPort{portID(row.Cells[0], row.Cells[1]), row.Cells[2].Text()}
	}
	return nil
}

func (p *Poll) readNeighbours(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, append(columns(lldpRemEntry, 4, 5, 6, 7, 8, 9, 12), lldpRemManAddrIf)...)
	if err != nil {
		return err
	}
	// A neighbour's index is a time, the local port and a number. Its addresses follow that.
	addresses := map[string]string{}
	for _, row := range rows {
		if parts := strings.SplitN(row.Index, ".", 4); len(parts) == 4 && row.Cells[7].Exists() {
			if a, key := inetAddress(octetsOf(parts[3])), parts[1]+"."+parts[2]; a.IsGlobalUnicast() && addresses[key] == "" {
				addresses[key] = a.String()
			}
		}
	}
	now := p.now()
	fresh := map[string]heard{}
	count := 0
	portName := p.localPortNames()
	for _, row := range rows {
		parts, v := strings.Split(row.Index, "."), row.Cells
		n := &fleetv1.Neighbour{ChassisId: chassisID(v[0], v[1]), Name: v[5].Text(), RemotePort: portID(v[2], v[3])}
		if len(parts) < 2 || n.GetChassisId()+n.GetName() == "" {
			continue
		} else if count++; count > maxNeighbours {
			p.reading.Omitted["neighbour"]++
			continue
		}
		parts = parts[len(parts)-2:] // some agents leave out the time
		n.Port, n.Address = portName(parts[0]), addresses[parts[0]+"."+parts[1]]
		if v[2].Int() == 3 || n.GetRemotePort() == "" { // people know a port by its name, and not by its MAC address
			n.RemotePort = cmp.Or(v[4].Text(), n.GetRemotePort())
		}
		h, can := fresh[n.GetPort()], capabilities(v[6])
		// A telephone is a bridge too, for the computer behind it.
		h.uplink = h.uplink || can&(isBridge|isAccessPoint|isRouter) != 0 && can&(isTelephone|isStation) == 0
		if !slices.ContainsFunc(h.neighbours, func(other *fleetv1.Neighbour) bool { return proto.Equal(n, other) }) {
			h.neighbours = append(h.neighbours, n)
			slices.SortStableFunc(h.neighbours, func(a, b *fleetv1.Neighbour) int { return cmp.Compare(a.GetChassisId(), b.GetChassisId()) })
		}
		h.at, fresh[n.GetPort()] = now, h
	}
	for _, pt := range p.ports {
		if h, was := p.heard[pt.name]; was && fresh[pt.name].neighbours == nil {
			if pt.state != "up" {
				h.at = now
			}
			if count += len(h.neighbours); now.Sub(h.at) < keepNeighbours && count <= 2*maxNeighbours {
				fresh[pt.name] = h
			}
		}
	}
	p.heard = fresh
	return nil
}

// localPortNames finds the interface that LLDP means by a port's number. The standard has that
// be the bridge's number, or else the ifIndex, but many agents count in their own way. So a name,
// description or MAC address that only one interface has comes first.
func (p *Poll) localPortNames() func(number string) string {
	byIndex, byWord := p.portsByIndex(), map[string]*port{}
	for _, pt := range p.ports {
		for _, word := range []string{pt.label, pt.descr, pt.alias, pt.mac} {
			if other, taken := byWord[word]; taken && other != pt {
				byWord[word] = nil
			} else if word != "" {
				byWord[word] = pt
			}
		}
	}
	return func(number string) string {
		local := p.lldp.ports[number]
		if pt := cmp.Or(byWord[local.id], byWord[local.description], byIndex[p.bridgePorts[number]], byIndex[number]); pt != nil {
			return pt.name
		}
		return cmp.Or(local.description, local.id, kind.Text(number))
	}
}

func capabilities(v client.Value) byte { return (v.Bytes() + "\x00")[0] }

func chassisID(subtype, id client.Value) string {
	return lldpID(id, subtype.Int() == 4, subtype.Int() == 5)
}

func portID(subtype, id client.Value) string {
	return lldpID(id, subtype.Int() == 3, subtype.Int() == 4)
}

// lldpID writes an ID for people. Agents also send MAC addresses under other subtypes.
func lldpID(id client.Value, isMAC, isAddress bool) string {
	text := strings.TrimRight(id.Bytes(), "\x00")
	binary := !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) })
	switch a := inetAddress([]byte(id.Bytes())); {
	case isAddress && a.IsValid():
		return a.String()
	case id.MAC() != "" && (isMAC || binary || len(text) > 6):
		return id.MAC()
	case binary:
		return kind.Text(hex.EncodeToString([]byte(id.Bytes())))
	}
	return id.Text()
}
