package message

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gosnmp/gosnmp"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

// clientOf takes the secret "v3" for a user, and any other for a community.
func clientOf(s kind.Source) (*gosnmp.GoSNMP, error) {
	if string(s.Secret) != "v3" {
		return &gosnmp.GoSNMP{Version: gosnmp.Version2c, Community: string(s.Secret)}, nil
	}
	return &gosnmp.GoSNMP{Version: gosnmp.Version3, SecurityModel: gosnmp.UserSecurityModel, MsgFlags: gosnmp.AuthPriv, SecurityParameters: &gosnmp.UsmSecurityParameters{
		UserName: "lab", AuthenticationProtocol: gosnmp.SHA256, AuthenticationPassphrase: "authpass1", PrivacyProtocol: gosnmp.AES, PrivacyPassphrase: "privpass1",
	}}, nil
}

// rig is a Receiver on loopback, with one free port for traps or syslog.
type rig struct {
	*Receiver
	t    *testing.T
	port string

	seen   sync.Mutex
	events map[string][]string
	counts map[string]string
}

func newRig(t *testing.T) *rig {
	t.Parallel()
	_, port, _ := net.SplitHostPort(kindtest.FreeAddress(t))
	r := &rig{t: t, port: port, events: map[string][]string{}, counts: map[string]string{}}
	r.Receiver = New(Config{Client: clientOf, Log: slog.New(slog.DiscardHandler), Report: func(p *agentlessv1.Poll) {
		r.seen.Lock()
		defer r.seen.Unlock()
		id := fleet.SourceOf(p.GetDevice())
		for _, e := range p.GetEvents() {
			r.events[id] = append(r.events[id], e.GetKind()+" "+e.GetSeverity()+" "+e.GetSummary())
		}
		r.counts[id] = countsOf(p)
	}})
	var running sync.WaitGroup
	running.Go(func() { _ = r.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return r
}

func kinds() []kind.Kind {
	return []kind.Kind{WithTraps(kind.Kind{Kind: &agentlessv1.Kind{Name: "snmp", Target: agentlessv1.TargetForm_TARGET_FORM_HOST}})}
}

func (r *rig) source(n int, target, secret, option string) *agentlessv1.Task {
	options := map[string]string{trapOption: "0", syslogOption: "0", alertOption: "fan \\d failed"}
	options[option] = r.port
	s := kindtest.Device{Target: target, Secret: secret, Options: options}.Source(r.t, kinds()[0])
	s.Id = fmt.Sprintf("%016d", n)
	return &agentlessv1.Task{Source: s.Source, Secret: s.Secret}
}

// apply returns once that many ports are open.
func (r *rig) apply(open int, sources ...*agentlessv1.Task) {
	r.Apply(kinds(), sources)
	waittest.Until(r.t, "the ports", func() bool {
		r.socketsMu.Lock()
		defer r.socketsMu.Unlock()
		n := 0
		for _, s := range r.sockets {
			if s.err == nil {
				n++
			}
		}
		return n == open
	})
}

// run runs commands, in which $TO and $PORT are the receiver's.
func (r *rig) run(script string) {
	r.t.Helper()
	cmd := exec.CommandContext(r.t.Context(), "sh", "-ec", script)
	cmd.Env = append(os.Environ(), "MIBS=", "SNMP_PERSISTENT_DIR="+r.t.TempDir(), "TO=127.0.0.1:"+r.port, "PORT="+r.port)
	if out, err := cmd.CombinedOutput(); err != nil {
		r.t.Fatalf("%v\n%s", err, out)
	}
}

func (r *rig) expect(s *agentlessv1.Task, counts string, events ...string) {
	r.t.Helper()
	var last string
	defer func() {
		if r.t.Failed() {
			r.t.Log(last)
		}
	}()
	waittest.Until(r.t, "the messages", func() bool {
		r.seen.Lock()
		defer r.seen.Unlock()
		last = r.counts[s.GetSource().GetId()] + "\n" + strings.Join(r.events[s.GetSource().GetId()], "\n")
		return r.counts[s.GetSource().GetId()] == counts && slices.Equal(slices.Sorted(slices.Values(r.events[s.GetSource().GetId()])), slices.Sorted(slices.Values(events)))
	})
}

func TestTrapsNeedTheCommunityAndTheAddressOfTheSource(t *testing.T) {
	needtest.Programs(t, "snmptrap", "snmpinform")
	r := newRig(t)
	core, ups := r.source(1, "127.0.0.1", "lab", trapOption), r.source(2, "127.0.0.1", "power", trapOption)
	r.apply(1, core, ups)
	r.run(`snmptrap -v2c -c lab --clientaddr=127.0.0.9 $TO '' 1.3.6.1.6.3.1.1.5.1
		snmptrap -v2c -c wrong $TO '' 1.3.6.1.6.3.1.1.5.1
		if snmpinform -v2c -c wrong -r0 -t0.1 $TO '' 1.3.6.1.6.3.1.1.5.1; then exit 1; fi
		snmptrap -v2c -c lab $TO '' 1.3.6.1.6.3.1.1.5.3 1.3.6.1.2.1.2.2.1.2.3 s "$(printf '<b>Gi\033[2J3')"
		snmptrap -v1 -c lab $TO 1.3.6.1.4.1.9 127.0.0.7 3 0 ''
		snmpinform -v2c -c lab -t10 $TO '' 1.3.6.1.4.1.9.0.7 1.3.6.1.4.1.9.1 s 'fan 2 failed' 1.3.6.1.4.1.9.2 x 00FF 1.3.6.1.4.1.9.3 i -4
		snmptrap -v1 -c power $TO 1.3.6.1.4.1.318 127.0.0.1 6 5 ''`)
	r.expect(core, "warning=1 info=2 match=1 refused=2",
		"trap warning linkDown (1.3.6.1.6.3.1.1.5.3): ifDescr.3=<b>Gi [2J3",
		"trap info linkUp (1.3.6.1.6.3.1.1.5.4)",
		"trap info trap 1.3.6.1.4.1.9.0.7: 1.3.6.1.4.1.9.1=fan 2 failed, 1.3.6.1.4.1.9.2=0x00ff, 1.3.6.1.4.1.9.3=-4")
	r.expect(ups, "critical=1 refused=2", "trap critical upsOnBattery (1.3.6.1.4.1.318.0.5)")
	if got := fmt.Sprint(r.Check(t.Context(), kinds(), core)); !strings.Contains(got, "takes traps on 127.0.0.1:"+r.port+"/udp. It has dropped 1 from") {
		t.Error(got)
	}
}

// A proxy that translates a trap adds its community as a value (RFC 3584, 3.1), and a switch
// logs the command that sets one.
func TestNoEventHoldsTheSecret(t *testing.T) {
	needtest.Programs(t, "snmptrap", "logger")
	r := newRig(t)
	s := r.source(1, "127.0.0.1", "open-sesame", trapOption)
	r.apply(1, s)
	r.run(`snmptrap -v2c -c open-sesame $TO '' 1.3.6.1.6.3.1.1.5.4 1.3.6.1.6.3.18.1.4.0 s open-sesame`)
	r.expect(s, "info=1", "trap info linkUp (1.3.6.1.6.3.1.1.5.4): 1.3.6.1.6.3.18.1.4.0=[secret]")

	s = r.source(2, "127.0.0.1", "open-sesame", syslogOption)
	r.apply(2, s)
	r.run(`logger -n 127.0.0.1 -P $PORT -t parser -d --rfc3164 "snmp-server community open-sesame RO"`)
	r.expect(s, "info=1", "syslog info parser: snmp-server community [secret] RO")
}

func TestVersion3NeedsTheUserAndItsLevel(t *testing.T) {
	needtest.Programs(t, "snmptrap", "snmpinform")
	r := newRig(t)
	s := r.source(1, "127.0.0.1", "v3", trapOption)
	r.apply(1, s)
	r.run(`V3="-v3 -u lab -a SHA-256 -A authpass1 -x AES -X privpass1 -l authPriv"
		for wrong in "-u other" "-A wrongpass" "-X wrongpass" "-l authNoPriv" "-l noAuthNoPriv" "-v2c -c v3"; do
			snmptrap $V3 -e 0x8000000001020304 $wrong $TO '' 1.3.6.1.6.3.1.1.5.1
		done
		snmptrap $V3 -e 0x8000000001020304 $TO '' 1.3.6.1.6.3.1.1.5.2
		snmpinform $V3 -t10 $TO '' 1.3.6.1.6.3.1.1.5.4`)
	r.expect(s, "info=2 refused=6", "trap info warmStart (1.3.6.1.6.3.1.1.5.2)", "trap info linkUp (1.3.6.1.6.3.1.1.5.4)")
}

func TestSyslogFromLogger(t *testing.T) {
	needtest.Programs(t, "logger")
	r := newRig(t)
	s, other := r.source(1, "127.0.0.1", "", syslogOption), r.source(2, "127.0.0.2", "", syslogOption)
	r.apply(2, s, other)
	r.run(`L="logger -n 127.0.0.1 -P $PORT -t app"
		$L -d --rfc3164 -p user.crit one
		$L -d --rfc5424 -p user.err "$(printf '<script>\033]0;x\007two')"
		$L -T --rfc3164 -p user.warning three
		$L -T --octet-count --rfc5424 "fan 1 failed"`)
	r.expect(s, "critical=1 error=1 warning=1 info=1 match=1",
		"syslog critical app: one", "syslog error app: <script> ]0;x two", "syslog warning app: three", "syslog info app: fan 1 failed")
	r.expect(other, "")
}

func TestSyslogFromRsyslog(t *testing.T) {
	needtest.Programs(t, "rsyslogd", "logger")
	r := newRig(t)
	s, dir := r.source(1, "127.0.0.1", "", syslogOption), t.TempDir()
	r.apply(2, s)
	forward := `action(type="omfwd" target="127.0.0.1" port="` + r.port + `" `
	conf := `module(load="imuxsock" SysSock.Use="off") input(type="imuxsock" Socket="` + dir + `/log")
		if $programname == "app" then { ` + forward + `) ` + forward + `protocol="tcp")
		` + forward + `protocol="tcp" TCP_Framing="octet-counted" template="RSYSLOG_SyslogProtocol23Format") }`
	if err := os.WriteFile(filepath.Join(dir, "conf"), []byte(conf), 0o644); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	rsyslog := exec.CommandContext(ctx, "rsyslogd", "-n", "-iNONE", "-f", filepath.Join(dir, "conf"))
	if err := rsyslog.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { stop(); _ = rsyslog.Wait() }()
	waittest.Until(t, "rsyslog's socket", func() bool { _, err := os.Stat(dir + "/log"); return err == nil })
	r.run("logger -u " + dir + "/log -t app -p daemon.err disk lost")
	r.expect(s, "error=3", slices.Repeat([]string{"syslog error app: disk lost"}, 3)...)
}

func TestATakenPortIsSaidAndTriedAgainAndFreedWithItsSource(t *testing.T) {
	r := newRig(t)
	taken, err := net.ListenPacket("udp", "127.0.0.1:"+r.port)
	if err != nil {
		t.Fatal(err)
	}
	s := r.source(1, "127.0.0.1", "", syslogOption)
	r.apply(1, s)
	if got := r.Check(t.Context(), kinds(), s); len(got) != 2 || !strings.Contains(got[0], "in use. Free it, or set --syslog-port") || !strings.Contains(got[1], "takes syslog") {
		t.Errorf("%q", got)
	}
	taken.Close()
	r.apply(2, s)
	if conn, err := net.Dial("tcp", "127.0.0.2:"+r.port); err == nil {
		conn.Close()
		t.Error("it listens on an address that does not lead to the target")
	}
	stream, err := net.Dial("tcp", "127.0.0.1:"+r.port)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	fmt.Fprintln(stream, "<14>hello")
	r.expect(s, "info=1", "syslog info hello")
	r.apply(0)
	if _, err := stream.Read(make([]byte, 1)); err == nil {
		t.Error("the connection has outlived its source")
	}
}

func TestASendersConnectionsAreBounded(t *testing.T) {
	r := newRig(t)
	r.apply(2, r.source(1, "127.0.0.1", "", syslogOption))
	var streams []net.Conn
	for range maxConnsPerSender + 1 {
		conn, err := net.Dial("tcp", "127.0.0.1:"+r.port)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		streams = append(streams, conn)
	}
	streams[0].SetDeadline(time.Now().Add(waittest.Patience))
	if _, err := streams[0].Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the oldest connection: %v", err)
	}
}

func FuzzTrap(f *testing.F) {
	for _, secret := range []string{"lab", "v3"} {
		client, _ := clientOf(kind.Source{Secret: []byte(secret)})
		if user, ok := client.SecurityParameters.(*gosnmp.UsmSecurityParameters); ok {
			user.AuthoritativeEngineID = "engine"
			_ = user.InitSecurityKeys()
		}
		packet, err := client.SnmpEncodePacket(gosnmp.InformRequest, []gosnmp.SnmpPDU{{Name: snmpTrapOID, Type: gosnmp.ObjectIdentifier, Value: ".1.3.6.1.6.3.1.1.5.3"}}, 0, 0)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(packet)
	}
	f.Fuzz(func(t *testing.T, packet []byte) {
		r := New(Config{})
		var devices []*device
		for _, secret := range []string{"lab", "v3"} {
			client, _ := clientOf(kind.Source{Secret: []byte(secret)})
			devices = append(devices, &device{trapClient: client, tally: &tally{}})
		}
		r.receiveTrap(devices, packet, kind.AddressOf(&net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}))
		if len(devices[0].tally.events) > 0 && !strings.Contains(string(packet), "lab") {
			t.Error("a trap without the community was taken")
		}
	})
}
