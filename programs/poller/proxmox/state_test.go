package proxmox

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"warren/internal/testing/proxmoxtest"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/internal/cloud/cloudtest"
)

// The values are those of RunState in QEMU's qapi/run-state.json, and Proxmox's own "stopped" and "unknown".
func TestEveryStateOfAGuest(t *testing.T) {
	for want, states := range map[string]string{
		"online":                            "running inmigrate postmigrate finish-migrate save-vm restore-vm colo",
		"stopped":                           "stopped paused suspended prelaunch shutdown",
		"unknown":                           "unknown",
		"offline: QEMU has halted it: WORD": "io-error internal-error guest-panicked watchdog debug",
		`offline: its state is "WORD"`:      "melting",
	} {
		for state := range strings.FieldsSeq(states) {
			_, a := start(t, guests{{ID: 1, Status: state}})
			a.ExpectState("qemu/1", strings.ReplaceAll(want, "WORD", state))
		}
	}
}

// The values are the states of a service in pve-ha-manager, and those that can be asked for.
func TestEveryStateOfHighAvailability(t *testing.T) {
	for want, states := range map[string]string{
		"online": "started stopped request_stop request_start request_start_balance migrate relocate freeze enabled disabled ignored",
		"offline: its high availability is in the state WORD": "error fence recovery melting",
	} {
		for state := range strings.FieldsSeq(states) {
			_, a := start(t, guests{{ID: 1, HA: state}})
			a.ExpectState("qemu/1", strings.ReplaceAll(want, "WORD", state))
		}
	}
}

// listing has the node n2 in a state, with guests of which nothing is known.
func listing(s *proxmoxtest.Server, state string) {
	answering(s, "/resources", http.StatusOK, fmt.Sprintf(`{"data":[{"type":"node","node":"n2","status":%q},
		{"type":"qemu","vmid":101,"node":"n2","status":"unknown"},{"type":"qemu","vmid":102,"node":"n2","status":"unknown"}]}`, state))
}

func TestEveryStateOfANode(t *testing.T) {
	for state, want := range map[string]string{
		"online":  "",
		"offline": "2 the node n2 is offline\n",
		"unknown": "1 the node n2 is in the state unknown, so its guests are not monitored; check its service pvestatd\n",
		"melting": "1 the node n2 is in the state \"melting\", which is not known to be healthy\n",
	} {
		s, a := start(t, guests{{ID: 101, Node: "n2"}, {ID: 102, Node: "n2", Status: "stopped"}})
		listing(s, state)
		if got := cloudtest.Problems(a.ExpectOnline()); got != want {
			t.Errorf("%s gives %q, want %q", state, got, want)
		}
		listing(s, "offline")
		a.ExpectOnline()
		a.ExpectState("qemu/101", "offline: its node n2 does not respond")
		a.ExpectState("qemu/102", "stopped")
	}
}

func TestANodeThatIsOfflineFromTheStartIsOneAlert(t *testing.T) {
	s, before := start(t, guests{{ID: 101, Name: "db", Node: "n2"}})
	listing(s, "offline")
	a := cloudtest.Open(t, Kind(), at(s.URL))
	for range 2 {
		if problems := cloudtest.Problems(a.ExpectOnline()); problems != "2 the node n2 is offline\n" {
			t.Errorf("the source has %q", problems)
		}
		a.Recall(before.KnownDevice("qemu/101"))
		a.ExpectState("qemu/102", "unknown: its node n2 is offline")
		if name := a.ExpectState("qemu/101", "unknown: its node n2 is offline").Name; name != "db" {
			t.Errorf("it is now called %s", name)
		}
	}
}

func TestAGuestThatHasTakenOverAVMIDGetsNoCommand(t *testing.T) {
	for _, other := range (guests{
		{Name: "billing"},
		{Name: "billing", Container: true},
		{Name: "ci-runner", Config: config{"smbios1": "uuid=2"}},
		{Name: "ci-runner", Container: true, Config: config{"net0": "name=eth0,hwaddr=BC:24:11:FF:FF:FF"}},
	}) {
		s, a := start(t, guests{{ID: 100, Name: "ci-runner", Container: other.Container}})
		key := a.Devices.Keys()[0]
		other.ID = 100
		s.Put(other)
		for _, action := range cloud.Actions() {
			a.ExpectFailure(a.Order(key, action), "nothing was sent")
		}
		if len(s.Commands()) > 0 {
			t.Errorf("%v was sent %q", other, s.Commands())
		}
		a.ExpectOnline()
		a.ExpectSuccess(a.Order(key, cloud.Off), "switched off") // the scheduler checks the name from here on
	}
}

func TestAnAnswerThatLeavesTheOutcomeOpenIsNotRepeated(t *testing.T) {
	s, a := start(t, guests{{ID: 100}})
	for _, c := range []struct {
		status int
		body   string
	}{{503, "upstream connect error"}, {502, ""}, {504, ""}, {408, ""}, {596, ""}, {500, `{"data":null}`}, {500, `{"data":null,"message":"got timeout"}`}} {
		answering(s, "/reboot", c.status, c.body)
		a.ExpectFailure(a.Order("qemu/100", cloud.Reset), "may or may not")
		if len(a.Records) != 1 {
			t.Errorf("after %v, %v was recorded", c, a.Records)
		}
	}
}

func TestAStopThatCanDestroySomethingNeedsForce(t *testing.T) {
	s, a := start(t, guests{
		{ID: 1, HA: "started"},
		{ID: 2, Config: config{"scsi0": "tank:vm-2-disk-0,snapshot=1"}},
		{ID: 3, HA: "ignored"},
		{ID: 4, HA: "started", Container: true},
		{ID: 5, HA: "stopped", Status: "stopped"},
		{ID: 6, HA: "started", Config: config{"hotplug": "memory", "numa": "1"}},
	})
	for key, risk := range map[string]string{"qemu/1": "high availability", "qemu/2": "disk scsi0"} {
		a.ExpectFailure(a.Order(key, cloud.Resize, "--memory=4096", "--stop=true"), "--force")
		if got := a.Machine(key).GetVm().GetStopRisk(); !strings.Contains(got, risk) || len(s.Commands()) > 0 {
			t.Errorf("%s has the risk %q, and %q was sent", key, got, s.Commands())
		}
	}
	a.ExpectSuccess(a.Order("qemu/1", cloud.Resize, "--memory=4096", "--stop=true", "--force=true"), "started again")
	for _, key := range []string{"qemu/3", "lxc/4", "qemu/5", "qemu/6"} {
		a.ExpectSuccess(a.Order(key, cloud.Resize, "--memory=4096", "--stop=true"), "4 GiB")
	}
}
