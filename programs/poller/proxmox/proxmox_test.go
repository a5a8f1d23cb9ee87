package proxmox

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"warren/internal/testing/proxmoxtest"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/internal/cloud/cloudtest"
	"warren/programs/poller/kind/kindtest"
)

// All of these tests run against the stand-in, and none against Proxmox VE.

type guests = []proxmoxtest.Guest

type config = map[string]string

func at(url string) kindtest.Device { return kindtest.Device{Target: url, Secret: proxmoxtest.Token} }

func start(t *testing.T, all guests) (*proxmoxtest.Server, *cloudtest.Account) {
	s := proxmoxtest.Start(t, all...)
	a := cloudtest.Open(t, Kind(), at(s.URL))
	if unread := cloudtest.Unread(a.ExpectOnline()); unread != "" {
		t.Fatal(unread)
	}
	return s, a
}

// answering has the stand-in answer the paths that end in a suffix.
func answering(s *proxmoxtest.Server, suffix string, status int, body string) {
	s.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, suffix) {
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		}
		return strings.HasSuffix(r.URL.Path, suffix)
	})
}

func TestContract(t *testing.T) {
	server := httptest.NewTLSServer(proxmoxtest.New(proxmoxtest.Guest{ID: 100, Name: "web"}))
	defer server.Close()
	cloudtest.Open(t, Kind(), at(server.URL)).ExpectOffline("set --fingerprint")
	good := at(server.URL + "/api2/json/")
	good.Options = config{"insecure": "true"}
	kindtest.Run(t, Kind(), good)
}

func TestBadReplies(t *testing.T) { cloudtest.CheckBadReplies(t, Kind(), at) }

func TestGuestsWithTheirDetailsAndSeries(t *testing.T) {
	s, a := start(t, guests{
		{ID: 100, Name: "web", Address: "192.0.2.10", Config: config{"tags": "prod;web", "sockets": "2"}},
		{ID: 101, Name: "hot", Config: config{"hotplug": "cpu,memory", "numa": "1", "vcpus": "1", "smbios1": "base64=1,serial=U04tMQ==,uuid=1"}},
		{ID: 200, Name: "cache", Container: true, Node: "pve2", Address: "192.0.2.20", Config: config{"memory": "512"}},
		{ID: 900, Name: "golden", Template: true, Status: "stopped"},
	})
	a.ExpectOnline()
	for key, want := range map[string]string{
		"qemu/100": "web|4 vCPU, 2 GiB|pve1|map[prod: web:]|true|7c1e5a52-3d0b-4f6e-8a19-000000000100|bc:24:11:00:00:64|[192.0.2.10/24]",
		"qemu/101": "hot|1 vCPU, 2 GiB|pve1|map[]|false|SN-1|bc:24:11:00:00:65|[]",
		"lxc/200":  "cache|2 vCPU, 512 MiB|pve2|map[]|false||bc:24:11:00:00:c8|[192.0.2.20/24]",
	} {
		m := a.ExpectState(key, "online")
		vm, nic := m.GetVm(), m.GetInterfaces()[0]
		got := fmt.Sprintf("%s|%s|%s|%v|%t|%s|%s|%v", m.Name, vm.GetSize(), vm.GetHost(), vm.GetTags(), vm.GetResizeStops(), m.GetHardware().GetSerial(), nic.GetMac(), nic.GetAddresses())
		if got != want || vm.GetOpenPortsKnown() {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	const values = "map[warren_cpu_used_ratio:0.25 warren_disk_read_bytes_per_second:1000 warren_disk_written_bytes_per_second:2000 warren_memory_used_ratio:0.5 " +
		"warren_network_received_bytes_per_second:3000 warren_network_sent_bytes_per_second:4000 warren_power_on:1]"
	if got := fmt.Sprint(a.Machine("qemu/100").Values); got != values || len(a.Devices.Keys()) != 3 {
		t.Errorf("%s of %q", got, a.Devices.Keys())
	}
	s.Put(proxmoxtest.Guest{ID: 100, Name: "web", Node: "pve2"}) // which begins to count again
	a.ExpectOnline()
	if m := a.Machine("qemu/100"); len(m.Values) != 3 || m.GetVm().GetHost() != "pve2" {
		t.Errorf("after a restart on another node: %v on %s", m.Values, m.GetVm().GetHost())
	}
}

func TestWhatIsAnOutage(t *testing.T) {
	s, a := start(t, guests{
		{ID: 1, Status: "stopped"},
		{ID: 2, Status: "paused"},
		{ID: 3, Status: "io-error"},
		{ID: 4, Status: "stopped", HA: "error"},
		{ID: 5, Status: "stopped", HA: "started"},
		{ID: 6, Name: "far", Node: "pve2"},
		{ID: 7, Node: "pve2", Status: "stopped"},
		{ID: 8, Node: "pve2", Status: "stopped", Template: true},
	})
	s.SetOffline("pve2", true)
	for range 2 {
		if r := a.ExpectOnline(); cloudtest.Unread(r) != "" || len(a.Devices.Keys()) != 7 {
			t.Errorf("%q with %q", cloudtest.Unread(r), a.Devices.Keys())
		}
	}
	for n, want := range []string{
		"stopped", "stopped: it is suspended", "offline: QEMU has halted it: io-error", "offline: its high availability is in the state error",
		"offline: it has stopped although", "offline: its node pve2 does not respond", "stopped",
	} {
		a.ExpectState(fmt.Sprint("qemu/", n+1), want)
	}
	if m := a.Machine("qemu/6"); m.Name != "far" || m.GetVm().GetSize() != "2 vCPU, 2 GiB" || len(m.Values) > 0 {
		t.Errorf("%s has %s and %v", m.Name, m.GetVm().GetSize(), m.Values)
	}
	a.ExpectFailure(a.Order("qemu/6", cloud.Off), "node does not answer")
}

func TestFaultsOfTheAPI(t *testing.T) {
	s, _ := start(t, guests{{ID: 100, Address: "192.0.2.10"}})
	for suffix, want := range map[string]string{"/config": "configurations: permission denied", "/network-get-interfaces": "addresses: the API token may not ask guest agents"} {
		answering(s, suffix, http.StatusForbidden, `{"data":null}`)
		a := cloudtest.Open(t, Kind(), at(s.URL))
		if unread := cloudtest.Unread(a.ExpectOnline()); !strings.HasPrefix(unread, want) || strings.Count(unread, "\n") != 1 || len(a.ExpectState("qemu/100", "online").GetUnread()) > 0 {
			t.Errorf("the source says %q", unread)
		}
	}
	a, throttled := cloudtest.Open(t, Kind(), at(s.URL)), atomic.Bool{}
	s.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		if throttled.Swap(true) {
			return false
		}
		w.WriteHeader(http.StatusTooManyRequests)
		return true
	})
	a.ExpectOnline()
	answering(s, "/shutdown", http.StatusInternalServerError, `{"data":null,"message":"locked by `+proxmoxtest.Token+`"}`)
	a.ExpectFailure(a.Order("qemu/100", cloud.Shutdown), "(locked by warren@pve!poller=[secret])")
	answering(s, "/resources", http.StatusUnauthorized, "")
	a.ExpectOffline("has expired or was removed; give a new one")
	answering(s, "/resources", http.StatusOK, `{"data":[]}`)
	a.ExpectOnline()
	a.ExpectState("qemu/100", "unknown: its provider no longer lists it")
}

func TestOrders(t *testing.T) {
	s, a := start(t, guests{
		{ID: 1},
		{ID: 2, Status: "paused"},
		{ID: 3, Config: config{"sockets": "2", "tags": "old;web"}},
		{ID: 4, Container: true},
		{ID: 5, Config: config{"hotplug": "cpu,memory", "numa": "1", "vcpus": "1", "balloon": "1024"}},
		{ID: 6, Status: "stopped", Failing: config{"start": "storage 'tank' is not online"}},
		{ID: 7, Config: config{"hotplug": "memory", "numa": "1"}, Failing: config{"config": "hotplug problem"}},
	})
	a.ExpectSuccess(a.Order("qemu/1", cloud.Reset), "operating system has shut down")
	a.ExpectSuccess(a.Order("qemu/1", cloud.Off), "switched off")
	a.ExpectSuccess(a.Order("qemu/2", cloud.On), "started")
	a.ExpectFailure(a.Order("qemu/3", cloud.Resize, "--size=large"), "give --cpus or --memory instead of --to")
	a.ExpectFailure(a.Order("qemu/3", cloud.Resize, "--cpus=3"), "--stop")
	a.ExpectSuccess(a.Order("qemu/3", cloud.Resize, "--cpus=3", "--memory=1536", "--stop=true"), "from 4 vCPU, 2 GiB to 3 vCPU, 1536 MiB, and started again")
	a.ExpectFailure(a.Order("qemu/3", cloud.Tag, "env=prod"), "one word without a value")
	a.ExpectSuccess(a.Order("qemu/3", cloud.Tag, "prod", "--remove=old"), "Tags set: 1. Tags removed: 1.")
	a.ExpectSuccess(a.Order("qemu/3", cloud.Tag, "--remove=prod\nweb"), "Tags removed: 2.")
	a.ExpectSuccess(a.Order("lxc/4", cloud.Resize, "--cpus=1"), "to 1 vCPU")
	a.ExpectSuccess(a.Order("qemu/5", cloud.Resize, "--cpus=2", "--memory=4096"), "to 2 vCPU, 4 GiB")
	a.ExpectFailure(a.Order("qemu/5", cloud.Resize, "--cpus=4"), "--stop")
	a.ExpectFailure(a.Order("qemu/5", cloud.Resize, "--memory=2048"), "--stop")
	a.ExpectFailure(a.Order("qemu/5", cloud.Resize, "--memory=512", "--stop=true"), "minimum memory is 1024 MiB")
	a.ExpectFailure(a.Order("qemu/6", cloud.On), "storage 'tank' is not online")
	a.ExpectFailure(a.Order("qemu/7", cloud.Resize, "--memory=4096"), "hotplug problem")
	want := []string{
		"1 reboot", "1 stop", "2 resume", "3 shutdown", "3 config cores=3&memory=1536&sockets=1", "3 start", "3 config tags=prod%3Bweb", "3 config delete=tags",
		"4 config cores=1", "5 config memory=4096&vcpus=2", "6 start", "7 config memory=4096", "7 config revert=memory",
	}
	if got := s.Commands(); !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	answering(s, "/resources", http.StatusOK, `{"data":[{"type":"qemu","vmid":1,"node":"pve1","status":"running"}]}`) // which lags
	a.ExpectOnline()
	a.ExpectState("qemu/1", "stopped")
}

func TestTokensAsPeoplePasteThem(t *testing.T) {
	id, secret, _ := strings.Cut(proxmoxtest.Token, "=")
	for _, c := range [][2]string{
		{proxmoxtest.Token},
		{"\ufeff" + proxmoxtest.Token + "\r\n"},
		{"PVEAPIToken=" + proxmoxtest.Token},
		{`-H "Authorization: PVEAPIToken=` + proxmoxtest.Token + `"`},
		{id + "\n" + secret},
		{id + ":" + secret},
		{"Token ID\t" + id + "\r\nSecret\t" + secret},
		{"│ full-tokenid │ " + id + " │\n│ info │ {\"privsep\":1} │\n│ value │ " + secret + " │"},
		{`{"full-tokenid":"` + id + `","info":{"privsep":1},"value":"` + secret + `"}`},
		{"TOKEN_ID=" + id + "\nTOKEN_SECRET='" + secret + "'"},
		{secret, id},
	} {
		if gotID, gotSecret, err := parseToken(c[0], c[1]); gotID != id || gotSecret != secret {
			t.Errorf("%q gives %q, %q, %v", c, gotID, gotSecret, err)
		}
	}
	for _, c := range [][2]string{{secret}, {id}, {"a password", "root@pam"}} {
		if _, _, err := parseToken(c[0], c[1]); err == nil || strings.Contains(err.Error(), c[0]) {
			t.Errorf("%q gives %v", c, err)
		}
	}
}

func FuzzReadToken(f *testing.F) {
	f.Add(proxmoxtest.Token)
	f.Fuzz(func(t *testing.T, pasted string) {
		if id, secret, err := parseToken(pasted, ""); err == nil && (secret == "" || strings.ContainsAny(id+secret, "\r\n\x00")) {
			t.Errorf("%q and %q do not fit in a header", id, secret)
		}
	})
}
