package cloud_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/internal/cloud/cloudtest"
	"warren/programs/poller/kind"
)

func expectEvents(t *testing.T, m cloudtest.Machine, want ...string) {
	t.Helper()
	if !slices.Equal(m.Events, want) {
		t.Errorf("the events are %q, want %q", m.Events, want)
	}
}

func TestOnlyWhatNobodyAskedForIsAnOutage(t *testing.T) {
	impaired, evicted := vm("impaired", cloud.Running), vm("evicted", cloud.Stopped)
	impaired.Fault, evicted.Fault = "a check fails", "the provider has stopped it"
	_, a := open(t, nil, impaired, evicted, vm("up", cloud.Running), vm("down", cloud.Stopped), vm("rising", cloud.Starting), vm("lost", cloud.Unknown), vm("old", cloud.Terminated))
	a.ExpectOnline()
	a.ExpectState("impaired", "offline: a check fails")
	a.ExpectState("evicted", "offline: the provider has stopped it")
	a.ExpectState("rising", "unknown: it is starting")
	for key, want := range map[string][2]string{
		"up": {"online", "map[warren_cpu_used_ratio:0.5 warren_power_on:1]"}, "down": {"stopped", "map[warren_power_on:0]"}, "lost": {"unknown", "map[]"},
	} {
		if got := fmt.Sprint(a.ExpectState(key, want[0]).Values); got != want[1] {
			t.Errorf("%s has %s, want %s", key, got, want[1])
		}
	}
	if slices.Contains(a.Devices.Keys(), "old") {
		t.Error("an instance that was terminated before it was known is a device")
	}
}

func TestChangesAreEventsOnce(t *testing.T) {
	i := vm("a", cloud.Running)
	i.Tags = map[string]string{"env": "test", "old": ""}
	f, a := open(t, nil, i)
	a.ExpectOnline()
	expectEvents(t, a.Machine("a"))
	a.Devices.TakeChanges()
	a.ExpectOnline()
	if len(a.Devices.TakeChanges()) > 0 {
		t.Error("a poll that finds the same is news")
	}
	i.State = cloud.Stopped
	i.Size.Type = "large"
	i.Tags = map[string]string{"env": "prod", "team": "web"}
	f.put(i, vm("b", cloud.Running))
	a.ExpectOnline()
	if a.Devices.TakeChanges()["a"] != kind.Urgent {
		t.Error("the change is not urgent")
	}
	expectEvents(t, a.Machine("a"), "state running -> stopped", "size small -> large", "tag env test -> prod", "tag old removed", "tag team=web added")
	expectEvents(t, a.Machine("b"), "virtual machine appeared")
	i.Tags = nil // they cannot be read
	f.put(i)
	a.ExpectOnline()
	m := a.Machine("a")
	expectEvents(t, m)
	if m.GetVm().GetTags()["env"] != "prod" {
		t.Errorf("the tags are %v", m.GetVm().GetTags())
	}
}

func TestAnInstanceThatVanishesIsUnknownAndThenRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, a := open(t, nil, vm("stays", cloud.Running), vm("goes", cloud.Running), vm("returns", cloud.Running), vm("ends", cloud.Running))
		a.ExpectOnline()
		delete(f.instances, "goes")
		delete(f.instances, "returns")
		f.put(vm("ends", cloud.Terminated))
		a.ExpectOnline()
		a.ExpectState("ends", "stopped: it is terminated")
		m := a.ExpectState("goes", "unknown: its provider no longer lists it; unless it returns, it is removed on 2000-01-01 at 01:00 UTC")
		expectEvents(t, m, "virtual machine is no longer listed by its provider")
		if len(m.Values) > 0 || m.GetVm().GetState() != cloud.Unknown {
			t.Errorf("it has %v and is %s", m.Values, m.GetVm().GetState())
		}
		time.Sleep(59 * time.Minute)
		delete(f.instances, "ends")
		f.put(vm("returns", cloud.Running))
		a.ExpectOnline()
		expectEvents(t, a.ExpectState("goes", "unknown"))
		a.ExpectState("returns", "online")
		time.Sleep(time.Minute)
		a.ExpectOnline()
		if !slices.Equal(a.Devices.Keys(), []string{"returns", "stays"}) || a.Devices.TakeChanges()["goes"] != kind.Gone {
			t.Errorf("the devices are %q", a.Devices.Keys())
		}
	})
}

func TestAnEmptyListIsSaidAndWipesNothingForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, a := open(t, nil, vm("a", cloud.Running))
		a.ExpectOnline()
		clear(f.instances)
		for range 24 {
			if unread := cloudtest.Unread(a.ExpectOnline()); !strings.Contains(unread, "lists no machine, where it had 1") {
				t.Fatalf("the source says %q", unread)
			}
			a.ExpectState("a", "unknown: its provider no longer lists it; unless it returns, it is removed on 2000-01-02")
			time.Sleep(time.Hour)
		}
		if r := a.ExpectOnline(); len(a.Devices.Keys()) > 0 || cloudtest.Unread(r) != "" || !strings.Contains(r.Findings[0], "No machine is listed") {
			t.Errorf("after a day: %q, %q", a.Devices.Keys(), r.Findings)
		}
	})
}

func TestThrottlingIsAnOutageOnlyWhenItLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, a := open(t, nil, vm("a", cloud.Running))
		throttled := &cloud.Refusal{Throttled: true, Message: "too often"}
		f.listErr = throttled
		a.ExpectOffline("too often") // since there is no list yet
		f.listErr = nil
		a.ExpectOnline()
		f.listErr = throttled
		time.Sleep(10 * time.Minute)
		if r := a.ExpectOnline(); cloudtest.Unread(r) != "machines: too often\n" {
			t.Errorf("the source says %q", cloudtest.Unread(r))
		}
		a.ExpectState("a", "online")
		a.ExpectOffline("too often")
		f.listErr = errors.New("broken")
		a.ExpectOffline("broken")
		expectEvents(t, a.Machine("a"))
	})
}

func known(key, state string) *agentlessv1.KnownDevice {
	return &agentlessv1.KnownDevice{Inventory: &fleetv1.Inventory{
		Origin: &fleetv1.Origin{Key: key, Name: "name-" + key}, Vm: &fleetv1.VirtualMachine{State: state, Size: "small"},
	}}
}

func TestATakeOverNoticesWhatHappenedMeanwhile(t *testing.T) {
	for _, pollsFirst := range []bool{false, true} {
		_, a := open(t, nil, vm("changed", cloud.Stopped), vm("same", cloud.Running))
		if pollsFirst {
			a.ExpectOnline()
		}
		for range 2 {
			for _, k := range []*agentlessv1.KnownDevice{known("changed", cloud.Running), known("same", cloud.Running), known("vanished", cloud.Running), known("long-gone", cloud.Unknown), {}} {
				a.Recall(k)
			}
		}
		a.ExpectState("vanished", "unknown: this poller has not seen it")
		a.ExpectFailure(a.Order("vanished", cloud.On), "does not list")
		a.ExpectOnline()
		expectEvents(t, a.ExpectState("changed", "stopped"), "state running -> stopped")
		expectEvents(t, a.ExpectState("same", "online"))
		expectEvents(t, a.ExpectState("vanished", "unknown: its provider no longer"), "virtual machine is no longer listed by its provider")
		expectEvents(t, a.ExpectState("long-gone", "unknown: its provider no longer"))
		for _, key := range []string{"same", "long-gone"} {
			gone := known(key, "")
			gone.Gone = true
			a.Recall(gone)
		}
		if keys := a.Devices.Keys(); !slices.Equal(keys, []string{"changed", "same", "vanished"}) {
			t.Errorf("the devices are %q", keys)
		}
	}
}

func TestTextsAreMadeSafeAndListsAreBounded(t *testing.T) {
	i := vm("a", cloud.Running)
	i.Name = "web\x1b[2J"
	i.Zone = "z\n1"
	i.Size.Type = "\xffsmall"
	i.OpenPorts = []string{"tcp/22", "all", "tcp/22"}
	i.Interfaces = []cloud.Interface{{MAC: "0A:00:00:00:00:01", Addresses: []string{"fe80::1/64", "", "no address", "10.0.0.5", "10.0.0.5", "2001:db8::5/64"}}}
	for n := range 150 {
		i.Tags[fmt.Sprint("tag\t", n)] = strings.Repeat("x", 1000)
	}
	_, a := open(t, map[string]string{"max-devices": "1"}, i, vm("b", cloud.Running))
	a.ExpectOnline()
	m := a.Machine("a") // which checks the texts
	got := fmt.Sprint(m.Name, " ", m.Address, m.GetInterfaces()[0].GetAddresses(), m.GetVm().GetOpenPorts(), len(m.GetVm().GetTags()), " ", m.GetUnread()[0].GetSection())
	if want := "web [2J 10.0.0.5[10.0.0.5/32 2001:db8::5/64] [all tcp/22] 100 tags"; got != want || m.Values[series.CPUUsed] != 0.5 {
		t.Errorf("got %q, want %q", got, want)
	}
	if kept, refused := a.Devices.Count(); kept != 1 || refused != 1 {
		t.Errorf("%d are kept and %d refused", kept, refused)
	}
}

// One round polls and reads all machines, in sources of 10,000 each.
func BenchmarkPollAndRead(b *testing.B) {
	for _, sources := range []int{1, 10} {
		b.Run(fmt.Sprint(sources*10_000), func(b *testing.B) {
			var list []cloud.Instance
			for n := range 10_000 {
				i := vm(fmt.Sprint("i-", n), cloud.Running)
				i.Tags, i.Interfaces = map[string]string{"Name": i.Name, "env": "prod"}, []cloud.Interface{{MAC: "0a:00:00:00:00:01", Addresses: []string{"10.0.0.5"}}}
				list = append(list, i)
			}
			accounts := make([]*cloudtest.Account, sources)
			for n := range accounts {
				_, accounts[n] = open(b, nil, list...)
				accounts[n].ExpectOnline()
			}
			for b.Loop() {
				for _, a := range accounts {
					a.ExpectOnline()
					for _, i := range list {
						a.Read(i.Key, kind.NewReading())
					}
				}
			}
		})
	}
}
