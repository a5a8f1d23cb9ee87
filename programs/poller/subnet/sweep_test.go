package subnet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/internal/testing/needtest"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

// Every sweep here runs in a network namespace that has no way out.

// lan makes a bridge with the poller at 10.1.0.1.
func lan(t *testing.T, bits int) {
	netnstest.Sh(t, fmt.Sprintf("ip link add lan address 02:00:00:00:00:01 type bridge mcast_snooping 0; ip addr add 10.1.0.1/%d dev lan; ip link set lan up", bits))
}

// plug connects a new namespace to the bridge.
func plug(t *testing.T, name, mac string, addresses ...string) {
	script := "N=" + name + "; ip netns add $N; ip -n $N link set lo up; ip link add $N type veth peer eth0 address " + mac + " netns $N; ip link set $N master lan up; ip -n $N link set eth0 up"
	for _, a := range addresses {
		script += "; ip -n $N addr add " + a + " dev eth0"
	}
	netnstest.Sh(t, script+"; ip -n $N route add default via 10.1.0.1")
}

// start runs a script in a namespace, in a folder with some files, until it listens on a port.
func start(t *testing.T, namespace string, port int, script string, files map[string]string) {
	cmd := exec.CommandContext(t.Context(), "ip", "netns", "exec", namespace, "sh", "-ec", script)
	cmd.Dir, cmd.SysProcAttr = t.TempDir(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(cmd.Dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	waittest.Until(t, script, func() bool {
		return netnstest.Sh(t, fmt.Sprintf("ip netns exec %s ss -Hltun sport = %d", namespace, port)) != ""
	})
}

func listen(t *testing.T, namespace, address string) net.Listener {
	l, err := netnstest.In(namespace, func() (net.Listener, error) { return net.Listen("tcp", address) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func serve(t *testing.T, namespace, address string, h http.HandlerFunc) {
	s := &httptest.Server{Listener: listen(t, namespace, address), Config: &http.Server{Handler: h}}
	if strings.HasSuffix(address, ":443") {
		s.StartTLS()
	} else {
		s.Start()
	}
}

// record stands in for a printer's raw port, and gives all that was sent to it.
func record(t *testing.T, namespace, address string) func() string {
	l := listen(t, namespace, address)
	var got strings.Builder
	var reader sync.WaitGroup
	reader.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			io.Copy(&got, conn)
			conn.Close()
		}
	})
	return func() string { l.Close(); reader.Wait(); return got.String() }
}

// announce answers each SSDP search that is sent to a namespace with a location.
func announce(t *testing.T, namespace, location string) {
	conn, err := netnstest.In(namespace, func() (net.PacketConn, error) { return net.ListenPacket("udp4", ":1900") })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	go func() {
		for packet := make([]byte, 1500); ; {
			_, from, err := conn.ReadFrom(packet)
			if err != nil {
				return
			}
			_, _ = conn.WriteTo([]byte("HTTP/1.1 200 OK\r\nLocation: "+location+"\r\n\r\n"), from)
		}
	}()
}

// expect sweeps until the hosts are those wanted, since servers may still be starting.
func expect(t *testing.T, d kindtest.Device, show func(*agentlessv1.Host) string, want ...string) {
	t.Helper()
	var diff string
	for range 4 {
		r, err := kindtest.Poll(t, kindtest.Open(t, Kind(), d))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, h := range r.Hosts {
			got = append(got, strings.Join(strings.Fields(show(h)), " "))
		}
		if diff = cmp.Diff(want, got); diff == "" {
			if n := kindtest.Values(r)["warren_discovered_hosts"]; n != float64(len(want)) {
				t.Errorf("the series counts %v hosts", n)
			}
			return
		}
	}
	t.Fatal(diff)
}

func TestFindsDebiansServers(t *testing.T) {
	needtest.Programs(t, "snmpd", "avahi-daemon", "minidlnad", "ipmi_sim", "prometheus-node-exporter", "ss")
	if !netnstest.Enter(t) {
		return
	}
	lan(t, 24)
	for i, name := range []string{"switch", "printer", "media", "bmc", "linux", "quiet"} {
		plug(t, name, fmt.Sprintf("00:00:0c:00:00:%02d", i+2), fmt.Sprintf("10.1.0.%d/24", i+2))
	}
	netnstest.Sh(t, "ip -n switch addr add 10.1.0.102/24 dev eth0; ip netns exec quiet nft 'table ip f { chain c { type filter hook input priority 0; policy drop; }; }'")
	start(t, "switch", 161, "MIBS= SNMP_PERSISTENT_DIR=$PWD/state exec snmpd -f -C -c conf -I -smux", map[string]string{
		"conf": "rocommunity lab\nsysName core\nsysDescr Acme 24\n",
	})
	start(t, "printer", 5353, "mount --bind . /etc/avahi/services; exec avahi-daemon -f $PWD/conf --no-drop-root --no-chroot --no-rlimits", map[string]string{
		"conf":        "[server]\nhost-name=laser\nenable-dbus=no\nuse-ipv6=no\n",
		"ipp.service": "<service-group><name>Laser</name><service><type>_ipp._tcp</type><port>631</port><txt-record>ty=Acme Laser 5</txt-record></service></service-group>",
	})
	printed := record(t, "printer", ":9100")
	start(t, "media", 8200, "exec minidlnad -S -f conf -P $PWD/pid", map[string]string{
		"conf": "network_interface=eth0\nport=8200\nmedia_dir=.\ndb_dir=.\nlog_dir=.\nfriendly_name=Films\nmodel_name=Box 2\n",
	})
	start(t, "bmc", 623, "exec ipmi_sim -n -c conf -f emu -s .", map[string]string{
		"conf": "name \"bmc\"\nset_working_mc 0x20\nstartlan 1\naddr 10.1.0.5 623\npriv_limit admin\nallowed_auths_admin md5\nguid a123456789abcdefa123456789abcdef\nendlan\n",
		"emu":  "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02 persist_sdr\nmc_enable 0x20\n",
	})
	start(t, "linux", 9100, "exec prometheus-node-exporter --collector.disable-defaults", nil)

	expect(t, kindtest.Device{Target: "10.1.0.0/24", Secret: "lab"}, func(h *agentlessv1.Host) string {
		return fmt.Sprintln(h.GetAddress(), h.GetAddresses(), h.GetMaker(), h.GetName(), h.GetModel(), h.GetClass(), h.GetFoundBy(), h.GetKind(), h.GetTarget())
	},
		"10.1.0.1 [] other [arp ping tcp] ping 10.1.0.1",
		"10.1.0.2 [10.1.0.102] Cisco Systems core Acme 24 server [arp ping snmp tcp] snmp 10.1.0.2",
		"10.1.0.3 [] Cisco Systems laser Acme Laser 5 printer [arp mdns ping tcp] ping 10.1.0.3",
		"10.1.0.4 [] Cisco Systems Films Box 2 other [arp ping ssdp tcp] ping 10.1.0.4",
		"10.1.0.5 [] Cisco Systems server [arp ipmi ping tcp] ipmi 10.1.0.5",
		"10.1.0.6 [] Cisco Systems server [arp ping tcp] exporter http://10.1.0.6:9100/metrics",
		"10.1.0.7 [] Cisco Systems other [arp]",
	)
	if got := strings.Trim(printed(), "\x00"); got != "" {
		t.Errorf("the printer has printed %q", got)
	}
}

func TestHostileHostsStayTextAndLeadNowhere(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	lan(t, 24)
	for i, name := range []string{"markup", "liar", "printer", "endless", "bmc", "web"} {
		plug(t, name, fmt.Sprintf("02:00:00:00:00:%02d", i+2), fmt.Sprintf("10.1.0.%d/24", i+2))
	}
	plug(t, "outside", "02:00:00:00:00:99", "10.1.0.99/24")
	netnstest.Sh(t, "ip netns exec outside nft 'table ip f { chain c { type filter hook input priority 0; ip daddr 10.1.0.99 counter; }; }'")
	announce(t, "markup", "http://10.1.0.2:81/")
	serve(t, "markup", ":81", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "<root><device><friendlyName>&lt;b&gt;\u009b2J\nx</friendlyName><modelName>%s</modelName>", strings.Repeat("m", 9000))
	})
	announce(t, "liar", "http://10.1.0.99/")
	serve(t, "liar", ":80", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "http://10.1.0.99/", http.StatusFound)
	})
	announce(t, "printer", "http://10.1.0.4:09100/")
	printed := record(t, "printer", ":9100")
	serve(t, "endless", ":80", func(w http.ResponseWriter, r *http.Request) {
		for r.Context().Err() == nil {
			fmt.Fprint(w, strings.Repeat("{", 1000))
		}
	})
	listen(t, "endless", ":443") // never answers
	serve(t, "bmc", ":443", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"RedfishVersion":"1.6.0","Product":"R750"}`)
	})
	serve(t, "web", ":443", func(http.ResponseWriter, *http.Request) {})

	expect(t, kindtest.Device{Target: "10.1.0.0/28"}, func(h *agentlessv1.Host) string {
		return fmt.Sprintln(h.GetName(), len(h.GetModel()), h.GetClass(), h.GetKind(), h.GetTarget(), len(h.GetOptions()["fingerprint"]), h.GetOptions()["insecure"])
	},
		"0 other ping 10.1.0.1 0",
		"<b> 2J x 256 other ping 10.1.0.2 0",
		"0 other tcp 10.1.0.3:80 0",
		"0 printer ping 10.1.0.4 0",
		"0 other http http://10.1.0.5/ 0",
		"4 server redfish https://10.1.0.6 64",
		"0 other http https://10.1.0.7/ 0 true",
	)
	if got := strings.Trim(printed(), "\x00"); got != "" {
		t.Errorf("the printer has printed %q", got)
	}
	if counter := netnstest.Sh(t, "ip netns exec outside nft list ruleset"); !strings.Contains(counter, "packets 0 ") {
		t.Errorf("an address outside the subnet was contacted: %s", counter)
	}
}

func TestRoutedSubnetInUnderTenSeconds(t *testing.T) {
	needtest.Programs(t, "snmpd", "ss")
	if !netnstest.Enter(t) {
		return
	}
	lan(t, 24)
	plug(t, "router", "02:00:00:00:00:02", "10.1.0.2/24", "10.2.0.7/32", "10.2.0.200/32")
	netnstest.Sh(t, "ip route add 10.2.0.0/24 via 10.1.0.2")
	start(t, "router", 161, "MIBS= SNMP_PERSISTENT_DIR=$PWD/state exec snmpd -f -C -c conf -I -smux", map[string]string{"conf": "rocommunity public\n"})
	waittest.FasterThan(t, 10*time.Second, func() time.Duration {
		began := time.Now()
		expect(t, kindtest.Device{Target: "10.2.0.0/24"}, func(h *agentlessv1.Host) string {
			return fmt.Sprintln(h.GetAddress(), h.GetAddresses(), h.GetMac(), h.GetKind())
		}, "10.2.0.7 [10.2.0.200] snmp")
		return time.Since(began)
	})
}

// mostNeighbours sweeps a link with one silent host, and gives the peak of the neighbour table.
func mostNeighbours(t *testing.T, bits int, root bool) int64 {
	lan(t, bits)
	plug(t, "far", "02:00:00:00:00:02", fmt.Sprintf("10.1.0.200/%d", bits))
	netnstest.Sh(t, "ip netns exec far nft 'table ip f { chain c { type filter hook input priority 0; policy drop; }; }'")
	if !root {
		if err := unix.Setresuid(65534, 65534, 0); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = unix.Setresuid(0, 0, 0) }()
	}
	var most atomic.Int64
	go func() {
		for ; t.Context().Err() == nil; time.Sleep(250 * time.Millisecond) {
			// The kernel drops the failed ones when it needs room.
			table, _ := exec.Command("ip", "-4", "neigh", "show", "nud", "incomplete", "nud", "reachable").Output()
			most.Store(max(most.Load(), int64(strings.Count(string(table), "\n"))))
		}
	}()
	expect(t, kindtest.Device{Target: fmt.Sprintf("10.1.0.0/%d", bits)}, func(h *agentlessv1.Host) string { return h.GetAddress() + " " + h.GetMac() },
		"10.1.0.1 02:00:00:00:00:01", "10.1.0.200 02:00:00:00:00:02")
	return most.Load()
}

func TestWidestSubnetLeavesTheNeighbourTableAlone(t *testing.T) {
	waittest.Long(t)
	if netnstest.Enter(t) {
		if n := mostNeighbours(t, 20, true); n > 1 {
			t.Errorf("the sweep has made %d neighbours", n)
		}
	}
}

func TestWithoutRootTheNeighbourTableHolds(t *testing.T) {
	waittest.Long(t)
	if netnstest.Enter(t) {
		if n := mostNeighbours(t, 22, false); n < 2 || n > 600 {
			t.Errorf("the sweep has made %d neighbours", n)
		}
	}
}

func TestSilenceAndACutSweepAreNoSuccess(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	p := kindtest.Open(t, Kind(), kindtest.Device{Target: "10.3.0.0/29"})
	if _, err := kindtest.Poll(t, p); err == nil || !strings.Contains(err.Error(), "has a route") {
		t.Errorf("a subnet without a route: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if r := kind.NewReading(); !errors.Is(p.Poll(ctx, r), kind.ErrUnable) || len(r.Series) > 0 {
		t.Errorf("a sweep that was cut counts, with %v", r.Series)
	}
}

func TestConformance(t *testing.T) {
	if netnstest.Enter(t) {
		listen(t, "", "127.0.0.2:22")
		kindtest.Run(t, Kind(), kindtest.Device{Target: "127.0.0.0/29", Secret: "a-community"})
		// The poller's own kernel answers for the rest of loopback.
		expect(t, kindtest.Device{Target: "127.0.0.0/29"}, (*agentlessv1.Host).GetTarget, "127.0.0.2:22")
	}
}

// This test only lists addresses, and dials nothing.
func TestAddressesLeaveOutTheEndsAndMetadata(t *testing.T) {
	for target, want := range map[string]string{
		"10.9.0.0/30":        "[10.9.0.1 10.9.0.2]",
		"10.9.0.4/31":        "[10.9.0.4 10.9.0.5]",
		"10.1.0.4/30":        "[10.1.0.4 10.1.0.5 10.1.0.6 10.1.0.7]",
		"10.1.0.252/30":      "[10.1.0.252 10.1.0.253 10.1.0.254]",
		"100.100.100.192/28": "100.100.100.199 100.100.100.201",
	} {
		source := kindtest.Device{Target: target}.Source(t, Kind())
		s := sweep{subnet: source.Target.Subnet, source: source, links: []link{{address: netip.MustParsePrefix("10.1.0.1/24")}}}
		if got := fmt.Sprint(s.allowedAddresses()); !strings.Contains(got, want) {
			t.Errorf("%s has %s, want %s", target, got, want)
		}
	}
}

func FuzzHear(f *testing.F) {
	f.Add(uint16(snmpPort), []byte("0+\x02\x01\x01\x04\x06public\xa2\x1e\x02\x01\x01\x02\x01\x00\x02\x01\x000\x130\x11\x06\x08+\x06\x01\x02\x01\x01\x05\x00\x04\x05a\x1b[2J"))
	f.Add(uint16(mdnsPort), []byte("\x00\x00\x84\x00\x00\x00\x00\x01\x00\x00\x00\x00\x01a\x05local\x00\x00\x10\x00\x01\x00\x00\x00\x0a\x00\x05\x04ty=x"))
	f.Add(uint16(0), []byte("<root><device><friendlyName>a</friendlyName></device></root>"))
	f.Fuzz(func(t *testing.T, port uint16, packet []byte) {
		h := &host{address: netip.MustParseAddr("10.1.0.2")}
		h.recordAnswer(port, packet)
		h.recordUPnPDescription(packet)
		if got := mergeHosts([]*host{h}); kind.Text(got.GetName()) != got.GetName() || kind.Text(got.GetModel()) != got.GetModel() {
			t.Errorf("not plain text: %v", got)
		}
	})
}
