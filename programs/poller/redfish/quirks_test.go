package redfish_test

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"warren/programs/poller/kind/kindtest"
	"warren/programs/poller/redfish"
)

func TestTheDrivesOfAnHPEArrayAreReadOnce(t *testing.T) {
	t.Parallel()
	for _, maker := range []string{"Hp", "Hpe"} {
		s := newStandIn(t, map[string]string{
			"~/Systems/1": `{"Storage": >~/Storage, "Oem": {"` + maker + `": {"Links": {"SmartStorage": >~/Smart}}}}`,
			"~/Drive":     `{"Name": "Bay 1", "SerialNumber": "A", "Status": {"Health": "OK"}}`,
			"~/Smart":     `{"Links": {"ArrayControllers": >~/Arrays}}`,
			"~/Arrays":    `{"Members": [{"Id": "0", "Location": "Slot 2", "Links": {"PhysicalDrives": >~/Disks}}]}`,
			"~/Disks": `{"Members": [{"Id": "0", "Location": "1I:1:1", "SerialNumber": "A", "Status": {"Health": "OK"}},
				{"Id": "1", "Name": "HpeSmartStorageDiskDrive", "Location": "1I:1:2", "SerialNumber": "B", "CapacityMiB": 1024, "Status": {"Health": "Critical"}}]}`,
		})
		r, unread := s.poll(s.prober())
		if disks := r.Inventory.GetDisks(); unread != "" || len(disks) != 2 || disks[1].GetSizeBytes() != 1<<30 || readings(r)["warren_disk_failing 1I:1:2"] != 1 {
			t.Errorf("%s: unread %q, disks %v", maker, unread, disks)
		}
	}
}

func TestSuppliesThatOnlyTheSubsystemListsAreRead(t *testing.T) {
	t.Parallel()
	s := newStandIn(t, map[string]string{
		"~/Chassis/1": `{"Thermal": >~/Thermal, "Power": >~/Power, "PowerSubsystem": >~/Subsystem}`,
		"~/Power":     `{"PowerControl": [{"PowerConsumedWatts": 200}]}`,
		"~/Subsystem": `{"PowerSupplies": >~/Supplies}`,
		"~/Supplies":  `{"Members": [{"Id": "1", "Name": "PSU", "Status": {"Health": "Critical"}}]}`,
	})
	if r, _ := s.poll(s.prober()); readings(r)["warren_component_failing PSU"] != 2 || readings(r)["warren_power_watts"] != 200 {
		t.Errorf("got %v", readings(r))
	}
}

func TestOldControllersAreReachedWithTheirCertificatePinned(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*tls.Config){
		"TLS 1.0": func(c *tls.Config) { c.MinVersion, c.MaxVersion = tls.VersionTLS10, tls.VersionTLS10 },
		"RSA key exchange": func(c *tls.Config) {
			c.MaxVersion, c.CipherSuites = tls.VersionTLS12, []uint16{tls.TLS_RSA_WITH_AES_256_GCM_SHA384}
		},
	} {
		s := newStandIn(t, nil)
		old := httptest.NewUnstartedServer(s)
		old.TLS, old.Config.ErrorLog = s.TLS.Clone(), s.Config.ErrorLog
		change(old.TLS)
		old.Listener = tls.NewListener(old.Listener, old.TLS)
		old.Start()
		t.Cleanup(old.Close)
		d := s.device()
		d.Target = "https://" + old.Listener.Addr().String()
		for pinned, want := range map[[32]byte]string{sha256.Sum256(old.TLS.Certificates[0].Certificate[0]): "The server is Acme", {}: "another fingerprint"} {
			d.Options["fingerprint"] = fmt.Sprintf("%x", pinned)
			if got := kindtest.Outcome(kindtest.Poll(t, kindtest.Open(t, redfish.Kind(), d))); !strings.Contains(got, want) {
				t.Errorf("%s: got %s, want %s", name, got, want)
			}
		}
	}
}

// Go's own server refuses the handshake. Old controllers answer with the version that they have.
func TestAControllerThatInsistsOnTLS10IsExplained(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			context.AfterFunc(t.Context(), func() { conn.Close() })
			fmt.Fprint(conn, "\x16\x03\x01\x00\x2a"+"\x02\x00\x00\x26\x03\x01"+strings.Repeat("r", 32)+"\x00\x00\x2f\x00") // a ServerHello
		}
	}()
	d := kindtest.Device{Target: "https://" + listener.Addr().String(), Secret: password, Options: map[string]string{"username": "root"}}
	if got := kindtest.Outcome(kindtest.Poll(t, kindtest.Open(t, redfish.Kind(), d))); !strings.Contains(got, "only --insecure allows old versions") {
		t.Error(got)
	}
}
