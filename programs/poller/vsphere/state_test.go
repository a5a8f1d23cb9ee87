//go:build !omit_vsphere_simulator

package vsphere

import (
	"slices"
	"strings"
	"testing"

	"github.com/vmware/govmomi/simulator"
	"github.com/vmware/govmomi/vim25/types"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/internal/cloud/cloudtest"
)

// everyValue gives each value of one of govmomi's enumerations and one beyond it to check, and then the healthy one.
func everyValue[T ~string](values []T, healthy T, check func(T)) {
	for _, value := range append(values, "melting", healthy) {
		check(value)
	}
}

func TestEveryState(t *testing.T) {
	l := start(t, simulator.ESX(), false)
	a := l.open(t)
	// expect changes the machine. Its state is named by an alert, unless quiet has it.
	expect := func(word string, quiet map[string]string, change func(*simulator.VirtualMachine)) {
		t.Helper()
		key := l.change(0, change)
		problems := cloudtest.Problems(a.ExpectOnline())
		m := a.ExpectState(key, quiet[word])
		problems += m.Problems
		if m.State == agentlessv1.PollState_POLL_STATE_OFFLINE && !m.Stopped {
			problems += m.Reason
		}
		named := strings.Contains(problems, word) || word == "red" && strings.Contains(problems, "no heartbeat")
		if isQuiet := quiet[word] != ""; isQuiet && problems != "" || !isQuiet && !named {
			t.Errorf("%s gives the alerts %q", word, problems)
		}
	}
	everyValue(types.VirtualMachinePowerState("").Values(), "poweredOn", func(state types.VirtualMachinePowerState) {
		expect(string(state), map[string]string{"poweredOn": "online", "poweredOff": "stopped", "suspended": "stopped"}, func(vm *simulator.VirtualMachine) { vm.Runtime.PowerState = state })
	})
	everyValue(types.VirtualMachineConnectionState("").Values(), "connected", func(state types.VirtualMachineConnectionState) {
		expect(string(state), map[string]string{"connected": "online"}, func(vm *simulator.VirtualMachine) { vm.Runtime.ConnectionState = state })
	})
	everyValue(types.ManagedEntityStatus("").Values(), "green", func(state types.ManagedEntityStatus) {
		expect(string(state), map[string]string{"green": "online", "gray": "online"}, func(vm *simulator.VirtualMachine) { vm.GuestHeartbeatStatus = state })
	})
	host := l.model.Map().Get(*l.vms[0].Runtime.Host).(*simulator.HostSystem)
	everyValue(types.HostSystemConnectionState("").Values(), "connected", func(state types.HostSystemConnectionState) {
		expect(string(state), map[string]string{"connected": "online"}, func(*simulator.VirtualMachine) { host.Runtime.ConnectionState = state })
	})
	expect("standBy", map[string]string{"standBy": "online"}, func(*simulator.VirtualMachine) {
		host.Runtime.ConnectionState = "notResponding"
		host.Runtime.PowerState = "standBy"
	})
}

func TestAnAnswerThatLeavesTheOutcomeOpenIsNotRepeated(t *testing.T) {
	l := start(t, simulator.VPX(), true)
	a := l.open(t)
	key := l.vms[0].Config.InstanceUuid
	for _, open := range []answer{{status: 503, body: "upstream connect error"}, {status: 504}, fault("HostCommunication"), fault("SystemError")} {
		open.once = true
		l.replace(map[string]answer{"RebootGuest": open})
		a.ExpectFailure(a.Order(key, cloud.Reset), "may or may not")
		if got := l.count("RebootGuest", "ResetVM_Task"); got != "[1 0]" {
			t.Errorf("after %v the calls are %s", open, got)
		}
	}
	l.replace(map[string]answer{"POST /tagging/category": {status: 503, once: true}})
	a.ExpectFailure(a.Order(key, cloud.Tag, "env=prod"), "may or may not")
}

// hide takes a machine off the list.
func hide(vm *simulator.VirtualMachine) { vm.Summary.Config.Template = true }

func TestACopyNeverTakesItsOriginalsIdentity(t *testing.T) {
	l := start(t, simulator.ESX(), false)
	slices.SortFunc(l.vms, func(a, b *simulator.VirtualMachine) int {
		return (len(a.Self.Value)-len(b.Self.Value))*2 + strings.Compare(a.Self.Value, b.Self.Value)
	})
	original := l.vms[0].Config.InstanceUuid
	copied := l.vms[1].Self.Value
	expect := func(a *cloudtest.Account) {
		t.Helper()
		if a.ExpectState(original, "unknown").Name != l.vms[0].Name || a.ExpectState(copied, "online").Name != l.vms[1].Name {
			t.Error("the machines were mixed up")
		}
	}
	l.change(1, hide)
	unaware := l.open(t) // it never sees both together
	l.change(1, func(vm *simulator.VirtualMachine) {
		vm.Summary.Config.Template = false
		vm.Summary.Config.InstanceUuid = original
	})
	a := l.open(t)
	known := []*agentlessv1.KnownDevice{a.KnownDevice(original), a.KnownDevice(copied)}
	l.change(0, hide)
	for range 2 {
		for _, a := range []*cloudtest.Account{a, unaware} {
			a.ExpectOnline()
			expect(a)
		}
	}
	// Another poller takes over, and recalls both in any order, before or after its first poll.
	for n := range 4 {
		next := cloudtest.Open(t, Kind(), at(l.url))
		if n < 2 {
			next.ExpectOnline()
		}
		next.Recall(known[n%2])
		next.Recall(known[1-n%2])
		if n < 2 {
			expect(next)
		}
		next.ExpectOnline()
		expect(next)
	}
	next := l.open(t) // after the original has been removed
	next.Recall(known[1])
	next.ExpectOnline()
	if keys := next.Devices.Keys(); !slices.Equal(keys, []string{copied}) {
		t.Errorf("the devices are %q", keys)
	}
}

func TestAMachineThatIsRegisteredAgainStaysTheSameDevice(t *testing.T) {
	l := start(t, simulator.ESX(), false)
	l.change(1, hide)
	a := l.open(t)
	key := l.change(0, hide)
	l.change(1, func(vm *simulator.VirtualMachine) {
		vm.Name = l.vms[0].Name
		vm.Summary.Config = l.vms[0].Summary.Config
		vm.Summary.Config.Template = false
	})
	a.ExpectOnline()
	a.ExpectState(key, "online")
}

func TestAMachineThatHasTakenOverAReferenceGetsNoCommand(t *testing.T) {
	l := start(t, simulator.ESX(), false)
	a := l.open(t)
	key := l.change(0, func(vm *simulator.VirtualMachine) { vm.Summary.Config.InstanceUuid = "another" })
	a.ExpectFailure(a.Order(key, cloud.Off), "another machine")
}

func TestAStopThatDiscardsADiskNeedsForce(t *testing.T) {
	l := start(t, simulator.ESX(), false)
	key := l.change(0, func(vm *simulator.VirtualMachine) {
		for _, device := range vm.Config.Hardware.Device {
			if disk, is := device.GetVirtualDevice().Backing.(*types.VirtualDiskFlatVer2BackingInfo); is {
				disk.DiskMode = "independent_nonpersistent"
			}
		}
	})
	a := l.open(t)
	a.ExpectFailure(a.Order(key, cloud.Resize, "--cpus=2", "--stop=true"), "--force")
	if risk := a.Machine(key).GetVm().GetStopRisk(); !strings.Contains(risk, "not persistent") {
		t.Errorf("the risk is %q", risk)
	}
	a.ExpectSuccess(a.Order(key, cloud.Resize, "--cpus=2", "--stop=true", "--force=true"), "started again")
}
