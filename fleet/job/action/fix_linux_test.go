package action

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"warren/fleet/inventory"
	"warren/internal/testing/needtest"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
)

func TestFirewallFixWithRealNftablesLocksNobodyOut(t *testing.T) {
	needtest.Programs(t, "nft")
	if !netnstest.Enter(t) {
		return
	}
	netnstest.Sh(t, `ip netns add lan
		for n in 1:eth0 2:warren0; do
			ip link add ${n#*:} type veth peer name to-${n#*:} netns lan
			ip addr add 10.0.${n%:*}.1/24 dev ${n#*:}; ip link set ${n#*:} up
			ip -n lan addr add 10.0.${n%:*}.2/24 dev to-${n#*:}; ip -n lan link set to-${n#*:} up
		done`)
	f := withServices(t, nil)
	f.programs["nft"] = `exec nft "$@"`
	f.programs["systemctl"] = `echo "$*" >>log`
	f.put("/proc/version", "")
	if err := os.Symlink("/proc/self/net", f.hostPath("/proc/net")); err != nil {
		t.Fatal(err)
	}
	f.put("/etc/ssh/sshd_config", "#Port 23\nInclude site/*\nListenAddress ::24\n")
	f.put("/etc/ssh/site/port", "Port 2222\n")
	f.put("/etc/ssh/sshd_config.d/a.conf", "ListenAddress [::]:2200\n")
	listen := func(address string) {
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
	}
	dial := func(address string, limit time.Duration) bool {
		c, err := netnstest.In("lan", func() (net.Conn, error) { return net.DialTimeout("tcp", address, limit) })
		return err == nil && c.Close() == nil
	}
	listen(":42000") // a node on another port
	listen("127.0.0.1:5432")
	mesh, err := net.ListenPacket("udp", ":42000")
	if err != nil {
		t.Fatal(err)
	}
	defer mesh.Close()

	f.programs["ufw"] = "exit 1"
	f.fails("this machine has ufw", "posture.fix", "firewall")
	equal(t, netnstest.Sh(t, "nft list tables"), "")
	delete(f.programs, "ufw")

	f.does("posture.fix")
	f.changed("posture firewall-drift:  -> "+f.AcceptedFirewall(), "posture firewall: incoming packets are not filtered -> nftables filters incoming packets")
	f.logged("--no-ask-password enable --now -- warren-firewall.service\n")
	first, _, _ := strings.Cut(f.output.String(), "\n")
	equal(t, first, "firewall: TCP ports 22, 2200, 2222, 41820, 42000 and UDP ports 68, 546, 41820, 41821, 41822, 41823, 42000, 51820 stay open")
	for _, later := range []string{":22", ":2222", ":41820", ":8080"} {
		listen(later)
	}
	for _, open := range []string{"10.0.1.1:22", "10.0.1.1:2222", "10.0.1.1:41820", "10.0.1.1:42000", "10.0.2.1:8080"} {
		if !dial(open, time.Minute) {
			t.Errorf("%s is closed", open)
		}
	}
	if dial("10.0.1.1:8080", 300*time.Millisecond) {
		t.Error("a new listener is open to the LAN")
	}
	peer, err := netnstest.In("lan", func() (net.Conn, error) { return net.Dial("udp", "10.0.1.1:42000") })
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	fmt.Fprint(peer, "handshake")
	deadline, _ := waittest.Context(t).Deadline()
	mesh.SetDeadline(deadline)
	if _, _, err := mesh.ReadFrom(make([]byte, 16)); err != nil {
		t.Error(err)
	}

	accepted := f.AcceptedFirewall()
	netnstest.Sh(t, "nft -f "+f.hostPath(firewallFile)) // as at boot
	equal(t, f.Posture(t.Context()).GetInventory().GetFirewall().GetDigest(), accepted)
	netnstest.Sh(t, "nft insert rule inet warren_firewall input tcp dport 8080 accept")
	f.does("posture.fix")
	f.changed() // drift is accepted only by name
	f.does("posture.fix", "firewall-drift")
	if f.AcceptedFirewall() == accepted {
		t.Error("the new rules were not accepted")
	}
}

func TestFixRefuses(t *testing.T) {
	f := newFakeMachine(t)
	f.fails(`invalid: there is no check "--all"`, "posture.fix", "--all")
	f.fails("invalid: disk-encryption has no automatic fix", "posture.fix", "disk-encryption")
	f.fails("firewall: left alone, since its state is unknown: neither nft nor iptables", "posture.fix", "firewall")
	f.does("posture.fix")
	equal(t, f.output.String(), "nothing to fix\n")
}

func TestPasswordFix(t *testing.T) {
	const (
		stack   = "/etc/pam.d/common-password"
		unix    = "password\t[success=1 default=ignore]\tpam_unix.so obscure"
		quality = "password requisite pam_pwquality.so"
	)
	for _, c := range []struct{ stack, wantStack, wantFile string }{
		{"# " + unix + "\n" + unix + " # why\n", "# " + unix + "\n" + unix + " minlen=12 # why\n", "minlen = 9\nretry = 2"},
		{quality + " minlen=8\n" + unix, quality + " minlen=12\n" + unix, "minlen = 9\nretry = 2"},
		{quality + "\n" + unix, quality + "\n" + unix, "retry = 2\nminlen = 12\n"},
		{unix + " minlen=16", unix + " minlen=16", "minlen = 9\nretry = 2"},
	} {
		f := newFakeMachine(t)
		f.put(stack, c.stack)
		f.put(inventory.PasswordQualityFile, "minlen = 9\nretry = 2")
		for range 2 {
			f.does("posture.fix", "password-rules")
			equal(t, []string{f.readText(stack), f.readText(inventory.PasswordQualityFile)}, []string{c.wantStack, c.wantFile})
		}
		f.changed()
		f.put("/etc/shadow", "ann::1::::::\n")
		f.fails("1 account with an empty password; find them with", "posture.fix", "password-rules")
	}
}

func TestScreenLockFixForKDE(t *testing.T) {
	for text, want := range map[string]string{
		"": "[Daemon]\nAutolock[$i]=true\nTimeout[$i]=5\n",
		"[Daemon]\nAutolock=false\nLockGrace=1\n[Greeter]\nTimeout=7": "[Daemon]\nAutolock[$i]=true\nTimeout[$i]=15\nLockGrace=1\n[Greeter]\nTimeout=7\n",
	} {
		f := newFakeMachine(t)
		f.put(inventory.PlasmaShell, "")
		f.put(inventory.KDELockFile, text)
		f.does("posture.fix")
		equal(t, f.readText(inventory.KDELockFile), want)
	}
}

func TestScreenLockFixWithRealDconf(t *testing.T) {
	needtest.Programs(t, "dconf", "gsettings")
	needtest.Root(t)
	f := newFakeMachine(t)
	f.put(inventory.GNOMEShell, "")
	f.put("/etc/dconf/db/x", "")
	f.programs["dconf"] = `exec dconf "$@"`
	f.programs["gsettings"] = `exec unshare --mount --net sh -ec 'mount --bind "$ROOT/etc" /etc; exec gsettings "$@"' sh "$@"`
	f.does("posture.fix")
	f.changed("posture screen-lock: GNOME locks an idle screen after 5 minutes, but users can switch that off -> GNOME locks an idle screen after 5 minutes")
	equal(t, f.readText("/etc/dconf/profile/user"), "user-db:user\nsystem-db:warren\n")
}

func TestSignatureFix(t *testing.T) {
	f := newFakeMachine(t)
	f.programs["clamscan"], f.programs["freshclam"] = "exit 2", "echo no network >&2; exit 1"
	f.fails("virus-signatures: freshclam: no network", "posture.fix")
	f.programs["freshclam"] = `mkdir -p var/lib/clamav; printf '%-600s' "ClamAV-VDB::1:1:90:X:X:me:$(date +%s)" >var/lib/clamav/daily.cld`
	f.does("posture.fix")
	f.changed("posture virus-signatures: the virus scanner has no signatures -> the virus signatures are at most 3 days old")
}
