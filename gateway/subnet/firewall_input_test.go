package subnet

import (
	"strings"
	"testing"
)

func TestCommandsThatOpenAPort(t *testing.T) {
	nft := func(name, policy, rule string) []*table {
		return parseNft("table inet " + name + " {\nchain c {\ntype filter hook input priority filter; policy " + policy + ";\n" + rule + "\n}\n}\n")
	}
	iptables := func(text string) []*table {
		saved := parseIptables(":INPUT DROP [0:0]\n" + text)
		saved.iptablesCommand = "iptables"
		return []*table{saved}
	}
	for want, tables := range map[string][]*table{
		"": nft("open", "accept", "jump c"),
		"nft insert rule inet own c iifname warren0 tcp dport 80 accept":                            nft("own", "drop", ""),
		"firewall-cmd --permanent --zone=trusted --change-interface=warren0; firewall-cmd --reload": nft("firewalld", "accept", "reject"),
		"iptables -I INPUT -i warren0 -p tcp --dport 80 -j ACCEPT":                                  iptables(""),
		"ufw allow in on warren0 to any port 80 proto tcp":                                          append(iptables(":ufw-user-input -"), iptables(":ufw6-user-input -")...),
		"ufw prepend allow in on warren0 to any port 80 proto tcp":                                  iptables(":ufw-user-input -\n-A ufw-user-input -p tcp --dport 80 -j DROP"),
	} {
		if got := strings.Join(commandsToOpen(tables, "warren0", []Port{{"tcp", 80}}), "; "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
