package node

import (
	"cmp"
	"math/rand/v2"
	"net"

	"warren/gateway/clients"
	"warren/node/api"
	"warren/node/fault"
	"warren/node/names"
	"warren/node/plan"
	"warren/node/platform"
	"warren/node/problem"
	"warren/node/statedir"
	"warren/node/view"
)

// openClients joins the server of stock WireGuard clients to the engine. Any member may
// become a gateway; until it has clients the server holds nothing.
func (m *member) openClients() *clients.Server {
	cfg := clients.Config{
		Key: m.key, Forward: m.engine.FromClient,
		Listen: func() (*net.UDPConn, error) { return listenForClients(m.cfg.Up, m.files) },
		Answer: func(query []byte) []byte { return names.Answer(m.view.Now().Log, query) },
	}
	if !m.cfg.Up.Loopback {
		cfg.Resolvers = clients.SystemResolvers
	}
	server := clients.New(cfg)
	m.engine.ToClients(server.Deliver)
	return server
}

func (m *member) clientsPart() part {
	return part{
		name: "clients", run: m.clients.Run,
		apply: func(_ view.Now, p plan.Plan) error { m.clients.Apply(p.Gateway.Clients, p.Mesh.Addresses); return nil },
		problems: func() []problem.Problem {
			err := m.clients.Err()
			if err == nil {
				return nil
			}
			why := fault.Of(err)
			return []problem.Problem{{
				Code: problem.ClientsPort, Severity: problem.Warning, Target: problem.Here, Args: []string{why.Message},
				Summary: "WireGuard clients cannot connect: " + why.Message, Hint: why.Hint,
			}}
		},
	}
}

func (m *member) clientCount() int { return len(m.now().Gateway.Clients) }

func (m *member) clientGateway() *api.ClientGateway {
	return &api.ClientGateway{Key: m.key, View: m.view, Server: m.clients, Engine: m.engine, Public: m.public.given}
}

// listenForClients opens their socket.
func listenForClients(up platform.Config, files statedir.Files) (*net.UDPConn, error) {
	at := &net.UDPAddr{Port: up.ClientsPort}
	if up.Loopback {
		at.IP, at.Port = net.IPv4(127, 0, 0, 1), cmp.Or(at.Port, int(files.ClientsPort()))
	}
	// Gateways with --loopback share a machine: each finds a free port once, and keeps it.
	chooses := up.Loopback && at.Port == 0
	at.Port = cmp.Or(at.Port, clients.DefaultPort)
	socket, err := net.ListenUDP("udp", at)
	const tries, first, count = 20, 61000, 4000 // above Linux's ephemeral ports
	for i := 0; chooses && platform.AddrInUse(err) && i < tries; i++ {
		at.Port = first + rand.N(count)
		socket, err = net.ListenUDP("udp", at)
	}
	const other = "warren up --clients-port PORT on the gateway"
	switch {
	case platform.AddrInUse(err):
		return nil, fault.New(fault.Conflict, "UDP port %d is in use by another program", at.Port).Try("stop that program, or %s", other).Because("port")
	case err != nil:
		return nil, fault.New(fault.Unavailable, "%w", err).Try(other).Because("port")
	case chooses:
		if err := files.SaveClientsPort(uint16(at.Port)); err != nil {
			socket.Close()
			return nil, err
		}
	}
	return socket, nil
}
