package subnet

import (
	"context"
	"fmt"
	"slices"
)

// Port is a port of this host.
type Port struct {
	// Protocol is "tcp" or "udp".
	Protocol string
	Number   uint16
}

// String returns the port as a policy writes it.
func (p Port) String() string { return fmt.Sprintf("%s:%d", p.Protocol, p.Number) }

// CommandsToOpen returns the commands with which root lets the tunnel's packets reach these
// ports, in each firewall that filters incoming packets. It returns none if it finds no firewall.
func CommandsToOpen(ctx context.Context, tunnel string, ports []Port) []string {
	return commandsToOpen(hostTables(ctx), tunnel, ports)
}

func commandsToOpen(tables []*table, tunnel string, ports []Port) []string {
	var all []string
	for _, t := range tables {
		for _, name := range t.inputChains {
			if !t.mayDrop(name, map[string]bool{}) {
				continue
			}
			for _, port := range ports {
				for _, command := range t.inputRemedy(name, tunnel, port) {
					if !slices.Contains(all, command) {
						all = append(all, command)
					}
				}
			}
		}
	}
	return all
}

// mayDrop reports whether the named chain, or a chain that it jumps to, can drop a packet.
func (t *table) mayDrop(name string, visited map[string]bool) bool {
	c := t.chains[name]
	if c == nil || visited[name] {
		return false
	}
	visited[name] = true
	return c.dropsByDefault || slices.ContainsFunc(c.rules, func(r rule) bool {
		return r.verdict == "drop" || t.mayDrop(r.target, visited)
	})
}

// inputRemedy recognises the firewall that owns the table, and returns the commands that open port
// p for the tunnel in the chain.
func (t *table) inputRemedy(chain, tunnel string, p Port) []string {
	switch {
	case t.name == "firewalld" || t.chains["INPUT_ZONES"] != nil:
		// A port that was opened in the default zone would be open to the LAN too. Trusting the
		// tunnel is safe, because warren's policy still filters it.
		return []string{"firewall-cmd --permanent --zone=trusted --change-interface=" + tunnel, "firewall-cmd --reload"}
	case t.chains["ufw-user-input"] != nil || t.chains["ufw6-user-input"] != nil:
		command := "ufw allow"
		if t.mayDrop("ufw-user-input", map[string]bool{}) || t.mayDrop("ufw6-user-input", map[string]bool{}) {
			command = "ufw prepend allow" // the first rule that matches decides
		}
		return []string{fmt.Sprintf("%s in on %s to any port %d proto %s", command, tunnel, p.Number, p.Protocol)}
	case t.iptablesCommand != "":
		return []string{fmt.Sprintf("%s -I INPUT -i %s -p %s --dport %d -j ACCEPT", t.iptablesCommand, tunnel, p.Protocol, p.Number)}
	}
	return []string{fmt.Sprintf("nft insert rule %s %s %s iifname %s %s dport %d accept", t.family, t.name, chain, tunnel, p.Protocol, p.Number)}
}
