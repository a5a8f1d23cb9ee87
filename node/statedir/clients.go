package statedir

func (f Files) clientsPortPath() string { return f.dir.Path("clients-port") }

// ClientsPort is the port that a gateway with --loopback chose for its WireGuard
// clients; 0 where the file is missing or damaged.
func (f Files) ClientsPort() (port uint16) {
	_ = f.readJSON(f.clientsPortPath(), &port)
	return port
}

// SaveClientsPort keeps it, since the clients' configurations name it.
func (f Files) SaveClientsPort(port uint16) error { return f.writeJSON(f.clientsPortPath(), port) }
