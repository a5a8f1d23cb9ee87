package snmp

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/gosnmp/gosnmp"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
	"warren/programs/poller/snmp/client"
	"warren/programs/poller/snmp/snmptest"
)

func TestMain(m *testing.M) {
	waittest.SetMinParallel(8) // several tests wait for timeouts
	m.Run()
}

// agentConfig is for Debian's snmpd.
var agentConfig = []string{
	"rocommunity secret-community", "rocommunity public 127.0.0.1 .1.3.6.1.2.1.1", "sysName lab", "sysLocation Room 2",
	"createUser one SHA password-one AES", "rouser one priv",
	"createUser two SHA-256 password-two AES privacy-two", "rouser two priv",
	"createUser old MD5 password-old DES", "rouser old auth",
	"createUser strong SHA-512 password-strong AES-256", "rouser strong priv",
	"createUser open", "rouser open noauth",
}

func options(pairs ...string) map[string]string {
	out := map[string]string{}
	for pair := range slices.Chunk(pairs, 2) {
		out[pair[0]] = pair[1]
	}
	return out
}

func pollWithin(t testing.TB, p kind.Prober, limit time.Duration) (*kind.Reading, error) {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	r := kind.NewReading()
	return r, p.Poll(ctx, r)
}

func TestConformance(t *testing.T) {
	t.Parallel()
	address := kindtest.FreeAddress(t)
	snmptest.Snmpd(t, address, agentConfig...)
	kindtest.Run(t, Kind(), kindtest.Device{Target: address, Secret: "secret-community"})
	kindtest.Run(t, Kind(), kindtest.Device{Target: address, Secret: "password-one", Options: options("username", "one")})
}

func TestEveryVersionLogsInOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	address := kindtest.FreeAddress(t)
	snmptest.Snmpd(t, address, agentConfig...)
	two := options("username", "two", "auth", "sha256")
	for name, c := range map[string]struct {
		secret  string
		options map[string]string
		refusal string
	}{
		"v2c":              {secret: "secret-community"},
		"saved by Notepad": {secret: "\ufeffsecret-community\r"},
		"public":           {},
		"v1":               {secret: "secret-community", options: options("v1", "true")},
		"one password":     {secret: "password-one", options: options("username", "one")},
		"two passwords":    {secret: "password-two\r\nprivacy-two", options: two},
		"MD5 and DES":      {secret: "password-old", options: options("username", "old", "auth", "md5", "privacy", "des")},
		"no privacy":       {secret: "password-old", options: options("username", "old", "auth", "md5", "privacy", "none")},
		"AES-256":          {secret: "password-strong", options: options("username", "strong", "auth", "sha512", "privacy", "aes256")},
		"no password":      {options: options("username", "open", "auth", "none")},
		"wrong community":  {secret: "wrong", refusal: "timeout: wrong community, or the agent does not allow 127.0.0.1"},
		"wrong user":       {"password-one", options("username", "nobody"), "authentication failed: wrong user name, password or --auth protocol"},
		"wrong password":   {"password-six\nprivacy-two", two, "authentication failed: wrong user name, password or --auth protocol"},
		"wrong privacy": {
			"password-two\nprivacy-six", two,
			"timeout: wrong privacy password, --privacy protocol or --context, or the agent does not allow 127.0.0.1",
		},
		"too low a level": {
			"password-one", options("username", "one", "privacy", "none"),
			"access denied: the agent does not let this user read with this --auth, --privacy and --context",
		},
	} {
		t.Run(name, func(t *testing.T) {
			limit := time.Minute
			t.Parallel()
			if strings.HasPrefix(c.refusal, "timeout") {
				limit = 3 * time.Second
			}
			r, err := pollWithin(t, kindtest.Open(t, Kind(), kindtest.Device{Target: address, Secret: c.secret, Options: c.options}), limit)
			if c.refusal != "" && (err == nil || err.Error() != c.refusal) {
				t.Errorf("got %v, want %s", err, c.refusal)
			}
			if i := r.Inventory; c.refusal == "" && (err != nil || i.GetHostname() != "lab" || i.GetEquipment().GetLocation() != "Room 2" || len(i.GetUnread()) > 0) {
				t.Errorf("got %v, %v", err, r.Findings)
			}
			if c.refusal == "" && name != "public" {
				expect(t, r, map[string]float64{"interface_up lo": 1})
			}
		})
	}
}

func TestSilenceIsNotBlamedOnAnSNMPv3Password(t *testing.T) {
	agent := snmptest.NewFake(t)
	agent.Break(func(_, _ *gosnmp.SnmpPacket) bool { return false })
	p := kindtest.Open(t, Kind(), kindtest.Device{Target: agent.Address, Secret: "password", Options: options("username", "one")})
	const want = "timeout: the device is off or does not speak SNMPv3, or the agent does not allow 127.0.0.1"
	if _, err := pollWithin(t, p, 300*time.Millisecond); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestCredentialsThatCannotWorkAreRefused(t *testing.T) {
	for want, d := range map[string]kindtest.Device{
		"--auth is for SNMPv3":    {Secret: "password", Options: options("auth", "sha256")},
		"a community is one line": {Secret: "password\nprivacy"},
		"at most 127 bytes":       {Secret: strings.Repeat("x", 128)},
		"the secret is the pass":  {Options: options("username", "one")},
		"leave out --v1":          {Secret: "password", Options: options("username", "one", "v1", "true")},
	} {
		d.Target = "127.0.0.1"
		if _, err := Kind().Open(d.Source(t, Kind())); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestSNMPv3RecoversAfterAReboot(t *testing.T) {
	t.Parallel()
	address := kindtest.FreeAddress(t)
	p := kindtest.Open(t, Kind(), kindtest.Device{Target: address, Secret: "password-one", Options: options("username", "one")})
	for _, engine := range []string{"before", "before", "after"} { // its clock starts over, and then its ID changes too
		stop := snmptest.Snmpd(t, address, append([]string{"engineID " + engine}, agentConfig...)...)
		mustPoll(t, p)
		stop()
		if _, err := pollWithin(t, p, time.Second); err == nil {
			t.Fatal("an agent that has ended is online")
		}
	}
}

func TestAWalkGivesWhatSnmpwalkGives(t *testing.T) {
	t.Parallel()
	needtest.Programs(t, "snmpwalk")
	address := kindtest.FreeAddress(t)
	snmptest.Snmpd(t, address, agentConfig...)
	// Columns of several tables that do not change: one that is missing, and the agent's last.
	columns := []string{".1.3.6.1.2.1.1.9.1.2", ".1.3.6.1.2.1.1.9.1.3", ".1.3.6.1.2.1.43.11", ".1.3.6.1.4.1.2021.10.1.2", ".1.3.6.1.6.3.16.1.5.2.1.6"}
	var want []string
	for _, column := range columns {
		cmd := exec.Command("snmpwalk", "-v2c", "-c", "secret-community", "-t", "20", "-Onqe", "-CI", address, column)
		cmd.Env = append(os.Environ(), "MIBS=", "SNMP_PERSISTENT_DIR="+t.TempDir())
		out, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(out)) {
			if !strings.Contains(line, "No more variables") {
				want = append(want, strings.ReplaceAll(strings.TrimSpace(line), `"`, ""))
			}
		}
	}
	for _, d := range []kindtest.Device{
		{Secret: "secret-community"},
		{Secret: "secret-community", Options: options("v1", "true")},
		{Secret: "password-one", Options: options("username", "one")},
	} {
		d.Target = address
		var got []string
		err := connect(t.Context(), d.Source(t, Kind()), address, func(c *client.Client, _ client.Value) {
			rows, err := c.Walk(t.Context(), columns...)
			if err != nil {
				t.Error(err)
			}
			for i, column := range columns {
				for _, row := range rows {
					if row.Cells[i].Exists() {
						got = append(got, column+"."+row.Index+" "+row.Cells[i].Text())
					}
				}
			}
		})
		if diff := cmp.Diff(want, got); diff != "" || err != nil || len(got) < 20 {
			t.Errorf("%v: %d values, %v: %s", d.Options, len(got), err, diff)
		}
	}
}

func TestALinuxHostIsAServer(t *testing.T) {
	t.Parallel()
	address := kindtest.FreeAddress(t)
	snmptest.Snmpd(t, address, agentConfig...)
	r := mustPoll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: address, Secret: "secret-community"}))
	values := kindtest.Values(r)
	if used := values["warren_memory_used_ratio"]; r.Inventory.GetClass() != "server" || used <= 0 || used >= 1 || values["warren_uptime_seconds"] <= 0 {
		t.Errorf("class %s, series %v", r.Inventory.GetClass(), values)
	}
	expect(t, r, map[string]float64{"disk_used_ratio /dev/shm": none, "disk_used_ratio Physical memory": none})
}
