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

// newClientServer returns the server for stock WireGuard clients. Every member has one, because any
// member may become a gateway. The server uses no resources until it has clients.
func (st *Sites) newClientServer() *clients.Server {
	cfg := clients.Config{
		Key: st.machine.Key, Forward: st.router.FromClient,
		Listen: func() (*net.UDPConn, error) { return listenForClients(st.machine.Options, st.machine.Files) },
		Answer: st.answerClientDNS,
	}
	if !st.machine.Options.Loopback {
		cfg.Resolvers = clients.SystemResolvers
	}
	return clients.New(cfg)
}

// answerClientDNS answers a client's DNS query. It uses only the names that this client may see,
// because its gateway may serve other customers too.
func (st *Sites) answerClientDNS(client identity.NodeID, query []byte) []byte {
	return resolver.Answer(view.ShownTo(st.machine.Trust(), st.machine.View.Visible(client, "")), query)
}

func (st *Sites) clientsPart() host.Part {
	return host.Part{
		Name: "clients", Run: st.clientServer.Run,
		Apply: func(_ view.Now, p plan.Plan) error {
			st.clientServer.Apply(p.Gateway.Clients, p.Mesh.Addresses)
			return nil
		},
		Problems: func() []problem.Problem {
			err := st.clientServer.Err()
			if err == nil {
				return nil
			}
			cause := fault.Of(err)
			return []problem.Problem{{
				Code: problem.ClientsPort, Severity: problem.Warning, Target: problem.Here, Args: []string{cause.Message},
				Summary: "WireGuard clients cannot connect: " + cause.Message, Hint: cause.Hint,
			}}
		},
	}
}

func (st *Sites) newPeerClientService() *peerClientService {
	public := st.machine.Options.Public
	if st.machine.Options.Loopback {
		public = nil
	}
	return &peerClientService{Key: st.machine.Key, View: st.machine.View, Server: st.clientServer, Router: st.router, Public: public}
}

// listenForClients opens the UDP socket for stock WireGuard clients.
func listenForClients(options platform.Config, files statedir.Files) (*net.UDPConn, error) {
	addr := &net.UDPAddr{Port: options.ClientsPort}
	if options.Loopback {
		addr.IP, addr.Port = net.IPv4(127, 0, 0, 1), cmp.Or(addr.Port, int(files.ClientsPort()))
	}

	// Gateways with --loopback share a machine, so each picks a free port once and saves it.
	picksPort := options.Loopback && addr.Port == 0
	addr.Port = cmp.Or(addr.Port, clients.DefaultPort)
	socket, err := net.ListenUDP("udp", addr)

	const (
		maxTries  = 20
		firstPort = 61000 // above Linux's ephemeral ports
		portCount = 4000
	)
	for i := 0; picksPort && platform.AddrInUse(err) && i < maxTries; i++ {
		addr.Port = firstPort + rand.N(portCount)
		socket, err = net.ListenUDP("udp", addr)
	}

	const otherPortHint = "warren up --clients-port PORT on the gateway"
	switch {
	case platform.AddrInUse(err):
		return nil, fault.New(fault.Conflict, "UDP port %d is in use by another program", addr.Port).Try("stop that program, or %s", otherPortHint).Because("port")
	case err != nil:
		return nil, fault.New(fault.Unavailable, "%w", err).Try(otherPortHint).Because("port")
	case picksPort:
		if err := files.SaveClientsPort(uint16(addr.Port)); err != nil {
			socket.Close()
			return nil, err
		}
	}
	return socket, nil
}
