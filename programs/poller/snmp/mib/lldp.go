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
	"warren/programs/poller/kind"
	"warren/programs/poller/snmp/client"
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

// localSystem is what a device announces to its neighbours.
type localSystem struct {
	chassisID string
	bridge    bool
	ports     map[string]localPort // by lldpLocPortNum
}

type localPort struct{ id, description string }

// portNeighbours holds the neighbours on one port. They are kept while the port is down, since that
// is when it matters what was behind it.
type portNeighbours struct {
	list    []*fleetv1.Neighbour
	uplink  bool
	heardAt time.Time
}

// readLLDP reads the device's neighbours. After an error it reports the ones that it knew before.
func (p *Poll) readLLDP(ctx context.Context) error {
	localErr := p.readOnce("lldp", func() error { return p.readLocalSystem(ctx) })
	bridgeErr := p.readBridgePorts(ctx)
	err := cmp.Or(localErr, bridgeErr)
	if err == nil {
		err = p.readNeighbours(ctx)
	}
	p.equipment.ChassisId = p.lldp.chassisID
	for _, name := range slices.Sorted(maps.Keys(p.neighbours)) {
		for _, n := range p.neighbours[name].list {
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
	p.lldp = localSystem{chassisID: chassisID(v[0], v[1]), bridge: capabilities(v[2])&isBridge != 0, ports: map[string]localPort{}}
	for _, row := range rows {
		p.lldp.ports[row.Index] = localPort{portID(row.Cells[0], row.Cells[1]), row.Cells[2].Text()}
	}
	return nil
}

// readNeighbours replaces p.neighbours by the agent's table, and keeps the recent neighbours of
// ports that have none now.
func (p *Poll) readNeighbours(ctx context.Context) error {
	// The positions of the columns in a row.
	const (
		chassisSubtype = iota
		chassis
		portSubtype
		remotePort
		portDescription
		systemName
		enabledCapabilities
		managementAddress
	)
	rows, err := p.client.Walk(ctx, append(columns(lldpRemEntry, 4, 5, 6, 7, 8, 9, 12), lldpRemManAddrIf)...)
	if err != nil {
		return err
	}
	// A neighbour's index is a time, the local port and a number. In the table of management
	// addresses, the address follows these three.
	addresses := map[string]string{}
	for _, row := range rows {
		parts := strings.SplitN(row.Index, ".", 4)
		if len(parts) != 4 || !row.Cells[managementAddress].Exists() {
			continue
		}
		key := parts[1] + "." + parts[2]
		if address := inetAddress(indexBytes(parts[3])); address.IsGlobalUnicast() && addresses[key] == "" {
			addresses[key] = address.String()
		}
	}
	now := p.now()
	fresh := map[string]portNeighbours{}
	count := 0
	portName := p.localPortNames()
	for _, row := range rows {
		parts := strings.Split(row.Index, ".")
		cells := row.Cells
		neighbour := &fleetv1.Neighbour{
			ChassisId:  chassisID(cells[chassisSubtype], cells[chassis]),
			Name:       cells[systemName].Text(),
			RemotePort: portID(cells[portSubtype], cells[remotePort]),
		}
		if len(parts) < 2 || neighbour.GetChassisId()+neighbour.GetName() == "" {
			continue
		}
		count++
		if count > maxNeighbours {
			p.reading.Omitted["neighbour"]++
			continue
		}
		parts = parts[len(parts)-2:] // some agents leave out the time
		neighbour.Port = portName(parts[0])
		neighbour.Address = addresses[parts[0]+"."+parts[1]]
		if cells[portSubtype].Int() == 3 || neighbour.GetRemotePort() == "" { // people know a port by its name, and not by its MAC address
			neighbour.RemotePort = cmp.Or(cells[portDescription].Text(), neighbour.GetRemotePort())
		}
		onPort := fresh[neighbour.GetPort()]
		abilities := capabilities(cells[enabledCapabilities])
		// A telephone is a bridge too, for the computer behind it.
		if abilities&(isBridge|isAccessPoint|isRouter) != 0 && abilities&(isTelephone|isStation) == 0 {
			onPort.uplink = true
		}
		if !slices.ContainsFunc(onPort.list, func(other *fleetv1.Neighbour) bool { return proto.Equal(neighbour, other) }) {
			onPort.list = append(onPort.list, neighbour)
			slices.SortStableFunc(onPort.list, func(a, b *fleetv1.Neighbour) int { return cmp.Compare(a.GetChassisId(), b.GetChassisId()) })
		}
		onPort.heardAt = now
		fresh[neighbour.GetPort()] = onPort
	}
	for _, pt := range p.ports {
		if onPort, had := p.neighbours[pt.name]; had && fresh[pt.name].list == nil {
			if pt.state != "up" {
				onPort.heardAt = now
			}
			count += len(onPort.list)
			if now.Sub(onPort.heardAt) < keepNeighbours && count <= 2*maxNeighbours {
				fresh[pt.name] = onPort
			}
		}
	}
	p.neighbours = fresh
	return nil
}

// localPortNames returns a function that names the interface which LLDP means by a port number. By
// the standard, that is the bridge's number or else the ifIndex, but many agents count in their own
// way. So a name, description or MAC address that only one interface has is tried first.
func (p *Poll) localPortNames() func(number string) string {
	byIndex := p.portsByIndex()
	byWord := map[string]*port{} // nil for a word that several ports have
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

// capabilities returns the first byte of an LldpSystemCapabilitiesMap, or 0 if it is empty.
func capabilities(v client.Value) byte { return (v.Bytes() + "\x00")[0] }

func chassisID(subtype, id client.Value) string {
	return lldpID(id, subtype.Int() == 4, subtype.Int() == 5)
}

func portID(subtype, id client.Value) string {
	return lldpID(id, subtype.Int() == 3, subtype.Int() == 4)
}

// lldpID formats the ID of a chassis or port for people. isMAC and isAddress are what its subtype
// says. Agents also send MAC addresses under other subtypes.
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
