package sites

import (
	"cmp"
	"math/rand/v2"
	"net"

	"warren/feature/sites/resolver"
	"warren/gateway/clients"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/plan"
	"warren/node/platform"
	"warren/node/problem"
	"warren/node/statedir"
	"warren/node/view"
)

// openClients makes the server of stock WireGuard clients. Any member may
// become a gateway; until it has clients the server holds nothing.
func (st *Sites) openClients() *clients.Server {
	cfg := clients.Config{
		Key: st.machine.Key, Forward: st.router.FromClient,
		Listen: func() (*net.UDPConn, error) { return listenForClients(st.machine.Options, st.machine.Files) },
		Answer: st.answerClient,
	}
	if !st.machine.Options.Loopback {
		cfg.Resolvers = clients.SystemResolvers
	}
	return clients.New(cfg)
}

// answerClient knows only the names that the client itself may be shown. Its gateway may serve
// other customers too.
func (st *Sites) answerClient(client identity.NodeID, query []byte) []byte {
	return resolver.Answer(view.ShownTo(st.machine.Trust(), st.machine.View.Visible(client, "")), query)
}

func (st *Sites) clientsPart() host.Part {
	return host.Part{
		Name: "clients", Run: st.clients.Run,
		Apply: func(_ view.Now, p plan.Plan) error {
			st.clients.Apply(p.Gateway.Clients, p.Mesh.Addresses)
			return nil
		},
		Problems: func() []problem.Problem {
			err := st.clients.Err()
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

func (st *Sites) clientGateway() *clientGateway {
	public := st.machine.Options.Public
	if st.machine.Options.Loopback {
		public = nil
	}
	return &clientGateway{Key: st.machine.Key, View: st.machine.View, Server: st.clients, Router: st.router, Public: public}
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
	const (
		tries = 20
		first = 61000 // above Linux's ephemeral ports
		count = 4000
	)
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
