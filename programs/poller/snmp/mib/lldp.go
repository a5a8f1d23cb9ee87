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
	capBridge      = 0x20
	capAccessPoint = 0x10
	capRouter      = 0x08
	capTelephone   = 0x04
	capStation     = 0x01
)

const (
	// neighbourRetention is how long a port that is up keeps neighbours that have disappeared from
	// the agent's table.
	neighbourRetention = 15 * time.Minute
	maxNeighbours      = 1000
)

// localSystem holds the facts that the device announces about itself by LLDP.
type localSystem struct {
	chassisID string
	isBridge  bool
	ports     map[string]localPort // by lldpLocPortNum
}

type localPort struct{ id, description string }

// portNeighbours holds the neighbours on one port. They are kept while the port is down, since that
// is when people need to know which devices were behind the port.
type portNeighbours struct {
	list []*fleetv1.Neighbour
	// uplink means that one of the neighbours is a switch, router or access point.
	uplink   bool
	lastSeen time.Time
}

// readLLDP reads the device's neighbours. After an error it reports the neighbours from earlier
// polls.
func (p *Poll) readLLDP(ctx context.Context) error {
	localErr := p.readOncePerRenewal("lldp", func() error { return p.readLocalSystem(ctx) })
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
		p.reading.AddFinding("Neighbours by LLDP: %d.", n)
	}
	return err
}

// readLocalSystem reads the device's own chassis ID, capabilities and port IDs into p.lldp.
func (p *Poll) readLocalSystem(ctx context.Context) error {
	v, err := p.client.Get(ctx, lldpLocalSystemData+".1.0", lldpLocalSystemData+".2.0", lldpLocalSystemData+".6.0")
	if err != nil {
		return err
	}
	rows, err := p.client.Walk(ctx, columnOIDs(lldpLocPortEntry, 2, 3, 4)...)
	if err != nil {
		return err
	}

	p.lldp = localSystem{chassisID: formatChassisID(v[0], v[1]), isBridge: parseCapabilities(v[2])&capBridge != 0, ports: map[string]localPort{}}
	for _, row := range rows {
		p.lldp.ports[row.Index] = localPort{formatPortID(row.Cells[0], row.Cells[1]), row.Cells[2].Text()}
	}
	return nil
}

// readNeighbours replaces p.neighbours with the agent's table of neighbours. A port that has no
// neighbours in that table keeps its recent ones.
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
	// Read two tables in one walk: seven columns of the table of neighbours, in the order of the
	// constants above, and one column of the table of management addresses. Their indexes differ,
	// so each row holds either a neighbour or an address, and its other cells are empty.
	rows, err := p.client.Walk(ctx, append(columnOIDs(lldpRemEntry, 4, 5, 6, 7, 8, 9, 12), lldpRemManAddrIf)...)
	if err != nil {
		return err
	}

	// First, take the rows of addresses. Their index has the form "time.port.number.address", where
	// port is the local port's number and number identifies the neighbour. The address is read from
	// the index; the cell only shows that the row belongs to this table. Keep each neighbour's
	// first global unicast address under the key "port.number".
	addresses := map[string]string{}
	for _, row := range rows {
		parts := strings.SplitN(row.Index, ".", 4)
		if len(parts) != 4 || !row.Cells[managementAddress].Exists() {
			continue
		}
		key := parts[1] + "." + parts[2]
		if address := parseInetAddress(indexBytes(parts[3])); address.IsGlobalUnicast() && addresses[key] == "" {
			addresses[key] = address.String()
		}
	}

	// Second, take the rows of neighbours, whose index has the form "time.port.number", and group
	// them by the name of the local port.
	now := p.now()
	neighboursByPort := map[string]portNeighbours{}
	count := 0
	portName := p.localPortNamer()
	for _, row := range rows {
		parts := strings.Split(row.Index, ".")
		cells := row.Cells
		neighbour := &fleetv1.Neighbour{
			ChassisId:  formatChassisID(cells[chassisSubtype], cells[chassis]),
			Name:       cells[systemName].Text(),
			RemotePort: formatPortID(cells[portSubtype], cells[remotePort]),
		}
		// Skip a row with too short an index, or with neither a chassis ID nor a name. This also
		// skips the rows of addresses.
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
		// Subtype 3 is a MAC address. Prefer the description then, since people know a port by its
		// name.
		if cells[portSubtype].Int() == 3 || neighbour.GetRemotePort() == "" {
			neighbour.RemotePort = cmp.Or(cells[portDescription].Text(), neighbour.GetRemotePort())
		}

		onPort := neighboursByPort[neighbour.GetPort()]
		capabilityBits := parseCapabilities(cells[enabledCapabilities])
		// A telephone announces itself as a bridge too, for the computer behind it, but is no
		// uplink.
		if capabilityBits&(capBridge|capAccessPoint|capRouter) != 0 && capabilityBits&(capTelephone|capStation) == 0 {
			onPort.uplink = true
		}
		if !slices.ContainsFunc(onPort.list, func(other *fleetv1.Neighbour) bool { return proto.Equal(neighbour, other) }) {
			onPort.list = append(onPort.list, neighbour)
			slices.SortStableFunc(onPort.list, func(a, b *fleetv1.Neighbour) int { return cmp.Compare(a.GetChassisId(), b.GetChassisId()) })
		}
		onPort.lastSeen = now
		neighboursByPort[neighbour.GetPort()] = onPort
	}

	// A port that has no neighbours in this poll keeps its earlier ones for neighbourRetention.
	// That time only runs while the port is up: in any other state, each poll resets lastSeen.
	for _, pt := range p.ports {
		if onPort, had := p.neighbours[pt.name]; had && neighboursByPort[pt.name].list == nil {
			if pt.state != "up" {
				onPort.lastSeen = now
			}
			// count continues from the loop above, so earlier neighbours are kept only while the
			// current and the earlier ones together number at most twice maxNeighbours.
			count += len(onPort.list)
			if now.Sub(onPort.lastSeen) < neighbourRetention && count <= 2*maxNeighbours {
				neighboursByPort[pt.name] = onPort
			}
		}
	}

	p.neighbours = neighboursByPort
	return nil
}

// localPortNamer returns a function that maps one of LLDP's local port numbers to the name of an
// interface. By the standard, the number is the bridge's port number or else the ifIndex, but many
// agents number their ports in their own way. So the function first looks for the one interface
// whose name, description or MAC address equals the ID or description that LLDP gives for the port.
func (p *Poll) localPortNamer() func(number string) string {
	byIndex := p.portsByIndex()
	byIdentifier := map[string]*port{} // nil for an identifier that several ports share
	for _, pt := range p.ports {
		for _, identifier := range []string{pt.agentName, pt.descr, pt.alias, pt.mac} {
			if other, taken := byIdentifier[identifier]; taken && other != pt {
				byIdentifier[identifier] = nil
			} else if identifier != "" {
				byIdentifier[identifier] = pt
			}
		}
	}

	return func(number string) string {
		local := p.lldp.ports[number]
		if pt := cmp.Or(byIdentifier[local.id], byIdentifier[local.description], byIndex[p.ifIndexByBridgePort[number]], byIndex[number]); pt != nil {
			return pt.name
		}
		return cmp.Or(local.description, local.id, kind.Text(number))
	}
}

// parseCapabilities returns the first byte of an LldpSystemCapabilitiesMap, or 0 if it is empty.
func parseCapabilities(v client.Value) byte { return (v.Bytes() + "\x00")[0] }

func formatChassisID(subtype, id client.Value) string {
	return formatLLDPID(id, subtype.Int() == 4, subtype.Int() == 5)
}

func formatPortID(subtype, id client.Value) string {
	return formatLLDPID(id, subtype.Int() == 3, subtype.Int() == 4)
}

// formatLLDPID formats the ID of a chassis or port for people. isMAC and isAddress say whether the
// ID's subtype is that of a MAC address or of a network address. Agents also send MAC addresses
// under other subtypes.
func formatLLDPID(id client.Value, isMAC, isAddress bool) string {
	text := strings.TrimRight(id.Bytes(), "\x00")
	isBinary := !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) })
	switch a := parseInetAddress([]byte(id.Bytes())); {
	case isAddress && a.IsValid():
		return a.String()
	// An ID that parses as a MAC address is shown as one, unless it may just be a readable name of
	// six characters.
	case id.MAC() != "" && (isMAC || isBinary || len(text) > 6):
		return id.MAC()
	case isBinary:
		return kind.Text(hex.EncodeToString([]byte(id.Bytes())))
	}
	return id.Text()
}
