//go:build !omit_vsphere_simulator

package vsphere

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/vmware/govmomi"
	"github.com/vmware/govmomi/simulator"
	"github.com/vmware/govmomi/vapi/rest"
	_ "github.com/vmware/govmomi/vapi/simulator" // the tagging service
	"github.com/vmware/govmomi/vapi/tags"
	"github.com/vmware/govmomi/vim25/types"

	"warren/fleet/series"
	"warren/internal/testing/waittest"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/internal/cloud/cloudtest"
	"warren/programs/poller/kind/kindtest"
)

const user, password = `lab\reader`, `s3cret <&> "word"`

func at(url string) kindtest.Device {
	return kindtest.Device{Target: url, Secret: password, Options: map[string]string{"username": user}}
}

// lab is govmomi's simulator behind a proxy, which notes the calls and can answer in its place.
type lab struct {
	model  *simulator.Model
	server *simulator.Server
	url    string
	vms    []*simulator.VirtualMachine

	mu    sync.Mutex
	calls map[string]int
	// instead has the status and the body of answers, by method.
	instead map[string]answer
}

type answer struct {
	status int
	body   string
	once   bool
	// naming is what a call has to contain.
	naming string
}

func envelope(body string) string { return "<Envelope><Body>" + body + "</Body></Envelope>" }

func fault(name string) answer {
	return answer{status: 500, body: envelope(`<Fault><faultstring>as &lt;` + user + `&gt;</faultstring><detail><` + name + `Fault/></detail></Fault>`)}
}

func start(t *testing.T, model *simulator.Model, tagging bool) *lab {
	if err := model.Create(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(model.Remove)
	model.Service.Listen, model.Service.RegisterEndpoints = &url.URL{User: url.UserPassword(user, password)}, tagging
	l := &lab{model: model, server: model.Service.NewServer(), calls: map[string]int{}, instead: map[string]answer{}}
	t.Cleanup(l.server.Close)
	for _, e := range model.Map().All(vmType) {
		l.vms = append(l.vms, e.(*simulator.VirtualMachine))
	}
	proxy, methods := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: l.server.URL.Host}), regexp.MustCompile(`<Body><(\w+)`)
	l.url = cloudtest.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		method := r.Method + " " + strings.TrimPrefix(r.URL.Path, "/rest/com/vmware/cis")
		if m := methods.FindSubmatch(body); m != nil {
			method = string(m[1])
		}
		l.mu.Lock()
		l.calls[method]++
		a, replaced := l.instead[method]
		if a.once {
			delete(l.instead, method)
		}
		l.mu.Unlock()
		r.Body = io.NopCloser(bytes.NewReader(body))
		if replaced && bytes.Contains(body, []byte(a.naming)) {
			w.WriteHeader(a.status)
			fmt.Fprint(w, a.body)
		} else {
			proxy.ServeHTTP(w, r)
		}
	})
	return l
}

// replace sets the only answers that are replaced.
func (l *lab) replace(answers map[string]answer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.instead = answers
}

// count returns how often each method was called since the last count.
func (l *lab) count(methods ...string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var counts []int
	for _, m := range methods {
		counts = append(counts, l.calls[m])
	}
	clear(l.calls)
	return fmt.Sprint(counts)
}

// change alters a simulated machine, and gives its key.
func (l *lab) change(n int, do func(*simulator.VirtualMachine)) string {
	l.model.Map().WithLock(l.model.Service.Context, l.vms[n], func() { do(l.vms[n]) })
	return l.vms[n].Config.InstanceUuid
}

func (l *lab) open(t *testing.T) *cloudtest.Account {
	a := cloudtest.Open(t, Kind(), at(l.url))
	if unread := cloudtest.Unread(a.ExpectOnline()); unread != "" {
		t.Fatal(unread)
	}
	return a
}

func TestContract(t *testing.T) {
	kindtest.Run(t, Kind(), at(start(t, simulator.VPX(), true).url+"/sdk"))
}

func TestBadReplies(t *testing.T) { cloudtest.CheckBadReplies(t, Kind(), at) }

func TestMachinesAreAsTheSimulatorHasThem(t *testing.T) {
	l := start(t, simulator.VPX(), false)
	l.change(0, func(vm *simulator.VirtualMachine) { vm.Summary.Config.Template = true })
	key := l.change(1, func(vm *simulator.VirtualMachine) {
		vm.Name = "web%2f1"
		vm.Summary.Config.Uuid = "421a2b3c-4d5e-6f70-8192-a3b4c5d6e7f8"
		vm.Guest.HostName = "web.example.com"
		vm.Guest.Net[0].IpAddress = []string{"192.0.2.7"}
		vm.Guest.Net = append(vm.Guest.Net, types.GuestNicInfo{MacAddress: "02:42:00:00:00:01", IpAddress: []string{"172.17.0.1"}})
	})
	for _, path := range []string{"", "/", "/sdk", "/sdk/", "/ui/app/vm"} {
		a := cloudtest.Open(t, Kind(), at(l.url+path))
		if r := a.ExpectOnline(); cloudtest.Unread(r) != "" || len(a.Devices.Keys()) != 3 {
			t.Fatalf("at %q: %q, %q", path, cloudtest.Unread(r), a.Devices.Keys())
		}
	}
	a := l.open(t)
	m := a.ExpectState(key, "online")
	if got, want := fmt.Sprint(m.Name, "|", m.GetHostname(), "|", m.Address, "|", len(m.GetInterfaces()), "|", m.GetHardware().GetSerial()),
		"web/1|web.example.com|192.0.2.7|1|VMware-42 1a 2b 3c 4d 5e 6f 70-81 92 a3 b4 c5 d6 e7 f8"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	for _, vm := range l.vms[1:] {
		m, host := a.ExpectState(vm.Config.InstanceUuid, "online"), l.model.Map().Get(*vm.Runtime.Host).(*simulator.HostSystem)
		zone := map[string]string{"ClusterComputeResource": "DC0_C0"}[host.Parent.Type]
		got := fmt.Sprint(m.GetVm().GetSize(), m.GetVm().GetHost(), m.GetVm().GetZone(), m.GetInterfaces()[0].GetMac(), m.GetVm().GetResizeStops(), m.Values[series.MemoryUsed] > 0)
		if want := fmt.Sprint("1 vCPU, 32 MiB", host.Name, zone, vm.Guest.Net[0].MacAddress, true, true); got != want {
			t.Errorf("got  %s with %v\nwant %s", got, m.Values, want)
		}
	}
	// The simulator's samples are random, so these are given. The numbers are those of its counters.
	sample := func(counter int, values string) string {
		return fmt.Sprintf("<value><id><counterId>%d</counterId></id><value>%s</value></value>", counter, strings.ReplaceAll(values, " ", "</value><value>"))
	}
	l.replace(map[string]answer{"QueryPerf": {status: 200, body: envelope("<QueryPerfResponse><returnval><entity>" + l.vms[1].Self.Value + "</entity>" +
		sample(2, "2000 -1 3000") + sample(24, "-1") + sample(148, "1") + sample(149, "2") + sample(173, "3") + sample(174, "4") + "</returnval></QueryPerfResponse>")}})
	a.ExpectOnline()
	want := map[string]float64{series.PowerOn: 1, series.CPUUsed: 0.25, series.NetworkReceived: 1024, series.NetworkSent: 2048, series.DiskRead: 3072, series.DiskWritten: 4096}
	if v := a.Machine(key).Values; !maps.Equal(v, want) {
		t.Errorf("the values are %v", v)
	}
}

func TestAHostAloneHasMachinesAndNoTags(t *testing.T) {
	l := start(t, simulator.ESX(), false)
	a, key := l.open(t), l.vms[0].Config.InstanceUuid
	a.ExpectState(key, "online")
	a.ExpectFailure(a.Order(key, cloud.Tag, "env=prod"), "need a vCenter")
}

func TestPages(t *testing.T) {
	waittest.Long(t)
	model := simulator.VPX()
	model.Machine, model.Cluster = pageSize+1, 0
	l := start(t, model, false)
	a := l.open(t)
	if kept, _ := a.Devices.Count(); kept != pageSize+1 || l.count("ContinueRetrievePropertiesEx") == "[0]" {
		t.Errorf("%d machines", kept)
	}
	a.ExpectOnline()
	if l.count("RetrievePropertiesEx") != "[1]" {
		t.Error("adapters or counters were read again")
	}
	l.replace(map[string]answer{"ContinueRetrievePropertiesEx": {status: 200, body: envelope(
		"<ContinueRetrievePropertiesExResponse><returnval><token>1</token></returnval></ContinueRetrievePropertiesExResponse>")}})
	a.ExpectOffline("in a circle")
}

func TestWhatIsAnOutage(t *testing.T) {
	model := simulator.VPX()
	model.Machine = 3
	l := start(t, model, false)
	a := l.open(t)
	changes := map[string]func(*simulator.VirtualMachine){
		"stopped":                            func(vm *simulator.VirtualMachine) { vm.Runtime.PowerState = "poweredOff" },
		"stopped: it is suspended":           func(vm *simulator.VirtualMachine) { vm.Runtime.PowerState = "suspended" },
		"offline: its host does not respond": func(vm *simulator.VirtualMachine) { vm.Runtime.ConnectionState = "disconnected" },
		"offline: its operating system":      func(vm *simulator.VirtualMachine) { vm.GuestHeartbeatStatus = "red" },
		"offline: it waits for the answer":   func(vm *simulator.VirtualMachine) { vm.Runtime.Question = &types.VirtualMachineQuestionInfo{Id: "1"} },
		"offline: vSphere reports it as inaccessible": func(vm *simulator.VirtualMachine) {
			vm.Runtime.ConnectionState, vm.Summary.Config.InstanceUuid = "inaccessible", ""
		},
	}
	n := 0
	for want, change := range changes {
		key := l.change(n, change)
		a.ExpectOnline()
		a.ExpectState(key, want)
		n++
	}
}

func TestACopyDoesNotTakeAnotherMachinesKey(t *testing.T) {
	l := start(t, simulator.VPX(), false)
	a, key := l.open(t), l.vms[0].Config.InstanceUuid
	l.change(1, func(vm *simulator.VirtualMachine) { vm.Summary.Config.InstanceUuid = key })
	for range 2 {
		a.ExpectOnline()
		if a.Machine(key).Name != l.vms[0].Name || a.Machine(l.vms[1].Self.Value).Name != l.vms[1].Name {
			t.Error("the machines were mixed up")
		}
	}
}

func TestLoginsNeverPileUp(t *testing.T) {
	l := start(t, simulator.VPX(), true)
	a, logins := l.open(t), []string{"Login", "Logout", "POST /session", "DELETE /session"}
	expect := func(when, want string) {
		t.Helper()
		if got := l.count(logins...); got != want {
			t.Errorf("%s, %q are %s, want %s", when, logins, got, want)
		}
	}
	expect("after a poll", "[1 1 1 1]")
	l.replace(map[string]answer{"Logout": {status: 502}, "DELETE /session": {status: 502}})
	a.ExpectOnline()
	a.ExpectOnline()
	expect("while they cannot be ended", "[1 2 1 2]")
	expiry := fault(codeLoginExpired)
	expiry.once = true
	l.replace(map[string]answer{"CreateContainerView": expiry})
	a.ExpectOnline()
	expect("after one has expired", "[1 1 0 1]")

	ctx, cancel := context.WithCancel(t.Context())
	o := a.Order(l.vms[0].Config.InstanceUuid, cloud.Off)
	o.Record = func(context.Context, bool) error { cancel(); return nil }
	if _, err := a.Carry(ctx, o); err == nil {
		t.Error("an order that was cancelled has succeeded")
	}
	expect("after a cancellation", "[1 1 0 0]")

	wrong := at(l.url)
	wrong.Secret = "an old password"
	a = cloudtest.Open(t, Kind(), wrong)
	a.ExpectOffline("or the password has expired; give a new one")
	a.ExpectOffline("the next attempt is at")
	expect("with a wrong password", "[1 0 0 0]")
}

func TestAPartLosesOnlyItself(t *testing.T) {
	l := start(t, simulator.VPX(), true)
	a, key := l.open(t), l.vms[0].Config.InstanceUuid
	l.replace(map[string]answer{"QueryPerf": fault("NoPermission"), "POST /tagging/tag-association": {status: 403}, "RetrievePropertiesEx": {status: 503, once: true}})
	unread := cloudtest.Unread(a.ExpectOnline())
	if m := a.ExpectState(key, "online"); !regexp.MustCompile(`^tags: permission denied.*\nperformance: permission denied for QueryPerf.*\n$`).MatchString(unread) || len(m.Values) != 1 {
		t.Errorf("the source says %q, and the machine has %v", unread, m.Values)
	}
	l.replace(map[string]answer{"RetrievePropertiesEx": {status: 200, body: envelope("<RetrievePropertiesExResponse/>")}})
	a.ExpectOnline()
	a.ExpectState(key, "unknown: its provider no longer lists it")
}

func TestPowerAndResize(t *testing.T) {
	l := start(t, simulator.VPX(), false)
	hot := l.change(1, func(vm *simulator.VirtualMachine) {
		vm.Config.CpuHotAddEnabled = types.NewBool(true)
		vm.Config.MemoryHotAddEnabled = types.NewBool(true)
		vm.Guest.ToolsRunningStatus = "guestToolsRunning"
	})
	a, cold := l.open(t), l.vms[0].Config.InstanceUuid
	a.ExpectSuccess(a.Order(cold, cloud.Reset), "has been reset, since VMware Tools do not run")
	a.ExpectSuccess(a.Order(hot, cloud.Reset), "asked to reboot")
	a.ExpectSuccess(a.Order(cold, cloud.Off), "switched off")
	a.ExpectOnline()
	a.ExpectState(cold, "stopped")
	a.ExpectSuccess(a.Order(cold, cloud.On), "started")
	a.ExpectFailure(a.Order(cold, cloud.Resize, "--cpus=2"), "--stop")
	a.ExpectFailure(a.Order(cold, cloud.Resize, "--memory=1001", "--stop=true"), "multiples of 4")
	a.ExpectSuccess(a.Order(hot, cloud.Resize, "--cpus=4", "--memory=1024"), "from 1 vCPU, 32 MiB to 4 vCPU, 1 GiB")
	a.ExpectFailure(a.Order(hot, cloud.Resize, "--cpus=2"), "--stop")
	methods := []string{"ResetVM_Task", "PowerOffVM_Task", "ShutdownGuest", "ReconfigVM_Task", "PowerOnVM_Task"}
	if got := l.count(methods...); got != "[1 1 0 1 1]" {
		t.Errorf("%q: %s", methods, got)
	}
	l.change(0, func(vm *simulator.VirtualMachine) { vm.Config.Hardware.NumCoresPerSocket = 2 })
	a.ExpectSuccess(a.Order(cold, cloud.Resize, "--cpus=3", "--stop=true"), "to 3 vCPU, 32 MiB, and started again")
	l.change(0, func(vm *simulator.VirtualMachine) {
		if h := vm.Config.Hardware; h.NumCPU != 3 || h.NumCoresPerSocket != 3 || vm.Runtime.PowerState != "poweredOn" || l.count(methods...) != "[0 0 1 1 1]" {
			t.Errorf("it has %d processors, %d a socket, and is %s", h.NumCPU, h.NumCoresPerSocket, vm.Runtime.PowerState)
		}
	})
	a.ExpectOnline()
	if m := a.ExpectState(hot, "online"); m.GetVm().GetResizeStops() || m.GetHardware().GetCores() != 4 || m.GetHardware().GetMemoryBytes() != 1<<30 {
		t.Errorf("it is %v", m.Inventory)
	}
	l.replace(map[string]answer{"ShutdownGuest": fault("ToolsUnavailable")})
	a.ExpectFailure(a.Order(cold, cloud.Resize, "--cpus=1", "--stop=true"), "not changed: VMware Tools do not run")
	a.ExpectSuccess(a.Order(cold, cloud.Off), "switched off")
	l.change(0, func(vm *simulator.VirtualMachine) {
		l.model.Map().Get(*vm.Runtime.Host).(*simulator.HostSystem).Runtime.InMaintenanceMode = true
	})
	a.ExpectFailure(a.Order(cold, cloud.On), "refuses PowerOnVM_Task with InvalidState") // as its task says
}

func TestTagsAreThoseThatGovmomiSees(t *testing.T) {
	l := start(t, simulator.VPX(), true)
	client, err := govmomi.NewClient(t.Context(), l.server.URL, true)
	if err != nil {
		t.Fatal(err)
	}
	theirs := tags.NewManager(rest.NewClient(client.Client))
	if err := theirs.Login(t.Context(), l.server.URL.User); err != nil {
		t.Fatal(err)
	}
	category, err := theirs.CreateCategory(t.Context(), &tags.Category{Name: "team", Cardinality: "MULTIPLE"})
	for _, name := range []string{"web", "ops"} {
		id, created := theirs.CreateTag(t.Context(), &tags.Tag{Name: name, CategoryID: category})
		if attached := theirs.AttachTag(t.Context(), id, l.vms[0]); err != nil || created != nil || attached != nil {
			t.Fatal(err, created, attached)
		}
	}
	a, key := l.open(t), l.vms[0].Config.InstanceUuid
	expect := func(want string, count int) {
		t.Helper()
		a.ExpectOnline()
		attached, err := theirs.GetAttachedTags(t.Context(), l.vms[0])
		if got := fmt.Sprint(a.Machine(key).GetVm().GetTags()); got != want || len(attached) != count {
			t.Errorf("the tags are %s, want %s; govmomi sees %v, %v", got, want, attached, err)
		}
	}
	expect("map[team:ops, web]", 2)
	a.ExpectSuccess(a.Order(key, cloud.Tag, "team=ops", "env=prod", "backup"), "Tags set: 3.")
	expect("map[backup: env:prod team:ops]", 3)
	a.ExpectSuccess(a.Order(key, cloud.Tag, "env=prod", "backup"), "already")
	a.ExpectSuccess(a.Order(key, cloud.Tag, "env=test", "--remove=team\nbackup"), "Tags set: 1. Tags removed: 2.")
	expect("map[env:test]", 1)
}

func TestAStrayByteLosesNoMachine(t *testing.T) {
	l := start(t, simulator.VPX(), false)
	a := l.open(t)
	l.replace(map[string]answer{"RetrievePropertiesEx": {status: 200, once: true, body: envelope(`<RetrievePropertiesExResponse><returnval><objects><obj type="VirtualMachine">` +
		l.vms[0].Self.Value + "</obj><propSet><name>name</name><val>a\xb1\x1fü</val></propSet></objects></returnval></RetrievePropertiesExResponse>")}})
	a.ExpectOnline()
	if name := a.Machine(l.vms[0].Config.InstanceUuid).Name; name != "a\ufffd\ufffdü" {
		t.Errorf("its name is %q", name)
	}
}

func TestAMachineThatIsDeletedDuringAPollLosesOnlyItself(t *testing.T) {
	l := start(t, simulator.VPX(), false)
	deleted := fault("ManagedObjectNotFound")
	deleted.naming = ">" + l.vms[1].Self.Value + "<"
	l.replace(map[string]answer{"QueryPerf": deleted, "RetrievePropertiesEx": deleted})
	a := l.open(t)
	for n, vm := range l.vms {
		if m := a.Machine(vm.Config.InstanceUuid); (m.Values[series.MemoryUsed] > 0) != (n != 1) {
			t.Errorf("machine %d has %v", n, m.Values)
		}
	}
}
