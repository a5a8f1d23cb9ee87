//go:build unix

package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"warren/fleet/job"
)

const (
	firewallFile = "/etc/warren/firewall.nft"
	firewallUnit = "warren-firewall.service"
)

// firewallRules refuse new TCP and UDP connections to ports that are not listed, and
// touch nothing else. TCP is judged by its SYN, since connections that are older than
// connection tracking would look new. The mesh has a filter of its own.
const firewallRules = `# Written by warren posture fix. To open a port, add it to a set, run
# "systemctl restart warren-firewall", and accept the drift with warren posture accept.
add table inet warren_firewall
delete table inet warren_firewall
table inet warren_firewall {
	chain input {
		type filter hook input priority 10; policy accept;
		iifname "lo" accept
		iifname "warren*" accept
		tcp dport { %s } accept
		udp dport { %s } accept
		ct state established,related accept
		tcp flags & (syn | ack) == syn drop
		meta l4proto udp drop
	}
}
`

// firewallUnitText is the systemd unit that loads the rules. It is tied to nftables.service, whose
// own rules begin with "flush ruleset".
const firewallUnitText = `# Written by warren posture fix.
[Unit]
Description=Firewall set up by warren
After=nftables.service
PartOf=nftables.service
ReloadPropagatedFrom=nftables.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=nft -f ` + firewallFile + `
ExecReload=nft -f ` + firewallFile + `
ExecStop=-nft delete table inet warren_firewall

[Install]
WantedBy=multi-user.target
`

// The node's default ports: it uses its listening port and the three after it.
const (
	meshPort    = 41820
	meshPorts   = 4
	clientsPort = 51820 // for WireGuard clients
)

// enableFirewall closes the ports that nothing listens on. Everything that works now keeps working,
// so it cannot lock anybody out.
func (m machine) enableFirewall(ctx context.Context, c job.Call) error {
	// m.Command returns nil for a program that is not installed.
	for _, other := range []string{"ufw", "firewalld"} {
		if m.Command(ctx, other) != nil { // ports opened in that firewall would stay closed in ours
			return fmt.Errorf("this machine has %s; allow sshd and warren's ports there, and switch it on", other)
		}
	}
	if m.Command(ctx, "nft") == nil {
		return errors.New("nft is not installed; try warren software install with the package nftables")
	}

	tcp, udp, err := m.portsToKeep()
	if err != nil {
		return fmt.Errorf("read the listening ports: %w", err)
	}
	rules := fmt.Sprintf(firewallRules, tcp, udp)
	if _, err := m.runProgram(ctx, rules, "nft", "--check", "-f", "-"); err != nil {
		return err
	}

	if err := m.writeFile(firewallFile, rules, 0o644); err != nil {
		return err
	}
	if _, err := m.runProgram(ctx, "", "nft", "-f", m.hostPath(firewallFile)); err != nil {
		return err
	}
	fmt.Fprintf(c.Stdout, "firewall: TCP ports %s and UDP ports %s stay open\n", tcp, udp)

	if err := m.persistFirewall(ctx, c); err != nil {
		return fmt.Errorf("the rules are loaded, but would not be after a reboot: %w", err)
	}
	return m.acceptFirewall(ctx, c) // so that the new rules are not reported as drift
}

// persistFirewall makes systemd load the rules at every boot.
func (m machine) persistFirewall(ctx context.Context, c job.Call) error {
	if !m.hasSystemd() {
		fmt.Fprintf(c.Stderr, "firewall: this machine does not run systemd; have it run nft -f %s when it boots\n", firewallFile)
		return nil
	}

	if err := m.writeFile("/etc/systemd/system/"+firewallUnit, firewallUnitText, 0o644); err != nil {
		return err
	}
	_, err := m.runProgram(ctx, "", "systemctl", "--no-ask-password", "enable", "--now", "--", firewallUnit)
	return err
}

// portSet is a set of port numbers.
type portSet map[int]bool

func (p portSet) String() string {
	var words []string
	for _, port := range slices.Sorted(maps.Keys(p)) {
		if port > 0 && port < 1<<16 {
			words = append(words, strconv.Itoa(port))
		}
	}
	return strings.Join(words, ", ")
}

// portsToKeep returns the ports that stay open: all that are listening now, and in any case the
// ports of sshd, DHCP and the node.
func (m machine) portsToKeep() (tcp, udp portSet, err error) {
	tcp = portSet{22: true, meshPort: true}
	udp = portSet{68: true, 546: true, clientsPort: true}

	sockets, err := m.Sockets()
	for _, s := range sockets {
		switch {
		case s.GetLoopback(): // the rules accept all loopback traffic
		case s.GetProtocol() == "tcp":
			tcp[int(s.GetPort())] = true
		default:
			udp[int(s.GetPort())] = true
		}
	}

	for i := range meshPorts {
		udp[meshPort+i] = true
	}
	ports, settingsErr := m.sshdPorts()
	for _, port := range ports {
		tcp[port] = true
	}
	return tcp, udp, errors.Join(err, settingsErr)
}

// sshdPorts returns the ports that are configured in sshd_config(5).
func (m machine) sshdPorts() (all []int, err error) {
	ports, portsErr := m.SSHDSettings("Port")
	addresses, addressesErr := m.SSHDSettings("ListenAddress")
	for _, word := range slices.Concat(ports, addresses) {
		// Take the port from HOST:PORT or [IPV6]:PORT. An address without a port is skipped below.
		if strings.Count(word, ":") == 1 || strings.Contains(word, "]:") {
			i := strings.LastIndex(word, ":")
			word = word[i+1:]
		}
		if port, err := strconv.Atoi(word); err == nil {
			all = append(all, port)
		}
	}
	return all, cmp.Or(portsErr, addressesErr)
}
