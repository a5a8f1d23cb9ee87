package statedir

func (f Files) clientsPortPath() string { return f.dir.Path("clients-port") }

// ClientsPort returns the port that a gateway with --loopback chose for its WireGuard clients, or 0
// if the file is missing or damaged.
func (f Files) ClientsPort() (port uint16) {
	_ = f.readJSON(f.clientsPortPath(), &port)
	return port
}

// SaveClientsPort stores the port, which must not change because clients' configurations name it.
func (f Files) SaveClientsPort(port uint16) error { return f.writeJSON(f.clientsPortPath(), port) }
