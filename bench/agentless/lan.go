package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
)

const (
	subnet = "10.77.0.0/24"
	// hosts is how many addresses the targets have, and ports how many interfaces snmpd shows.
	hosts, ports = 40, 50
	// canary is the address of the device that dies alone.
	canary     = "10.77.0.200"
	community  = "bench"
	serverName = "bench.lab"
)

// host is the address of the nth target.
func host(n int) string { return fmt.Sprint("10.77.0.", 100+n%hosts) }

// dies reports whether the nth target is of the half that is killed.
func dies(n int) bool { return n%2 == 1 }

// lanScript makes the namespace "lan", with snmpd, nginx and dnsmasq on all its addresses.
const lanScript = `
mount -t tmpfs none /run
ip link set lo up
ip netns add lan
ip link add lan type veth peer name eth0 netns lan
ip address add 10.77.0.1/24 dev lan
ip link set lan up
{
	echo link set lo up
	echo link set eth0 up
	for address in $ADDRESSES; do echo address add $address/24 dev eth0; done
	for i in $(seq $((PORTS / 2 - 1))); do
		echo link add a$i type veth peer name b$i
		echo link set a$i up
		echo link set b$i up
	done
} | ip -n lan -batch -
ip netns exec lan nft 'add table ip dead; add chain ip dead in { type filter hook input priority 0; }'

openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=$NAME -addext subjectAltName=DNS:$NAME
cat >nginx.conf <<END
master_process off; pid nginx.pid; events {}
http {
	access_log off; client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
	server { listen 80; listen 443 ssl; ssl_protocols TLSv1.2 TLSv1.3; ssl_certificate cert.pem; ssl_certificate_key key.pem; return 200 ok; }
}
END
cat >snmpd.conf <<END
view switch included .1.3.6.1.2.1.1
view switch included .1.3.6.1.2.1.2
view switch included .1.3.6.1.2.1.31
rocommunity $COMMUNITY default -V switch
END
exec >servers.log 2>&1
ip netns exec lan nginx -p "$PWD" -c nginx.conf -e stderr
ip netns exec lan dnsmasq -C /dev/null --no-resolv --no-hosts --pid-file= --host-record=$NAME,10.77.0.100
MIBS= SNMP_PERSISTENT_DIR="$PWD/snmp" ip netns exec lan snmpd -Ln -C -c "$PWD/snmpd.conf" -I -smux udp:161
`

func (b *bench) makeLAN(ctx context.Context) error {
	addresses := []string{canary}
	for n := range hosts {
		addresses = append(addresses, host(n))
	}
	return b.sh(ctx, fmt.Sprintf("ADDRESSES='%s' PORTS=%d NAME=%s COMMUNITY=%s%s", strings.Join(addresses, " "), ports, serverName, community, lanScript))
}

// kill makes the LAN drop all that is sent to some addresses.
func (b *bench) kill(ctx context.Context, addresses ...string) error {
	return b.sh(ctx, "ip netns exec lan nft add rule ip dead in ip daddr '{"+strings.Join(addresses, ",")+"}' drop")
}

func (b *bench) sh(ctx context.Context, script string) error {
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	cmd.Dir = b.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("change the LAN: %w\n%s", err, out)
	}
	return nil
}
