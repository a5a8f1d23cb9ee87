package proxmox

import (
	"cmp"
	"context"
	"encoding/base64"
	"maps"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"warren/programs/poller/internal/cloud"

	"github.com/tidwall/gjson"
)

// shutdownWait is how long Proxmox waits for a guest to shut down, in seconds.
const shutdownWait = "540"

// machine implements cloud.Machine.
type machine struct {
	*api
	// path is /nodes/NODE/TYPE/VMID.
	path, node     string
	container      bool
	status, config map[string]gjson.Result
}

func (c *cluster) Machine(ctx context.Context, path string) (cloud.Machine, error) {
	c.mu.Lock()
	c.orderedAt[path] = time.Now()
	c.mu.Unlock()
	return c.readMachine(ctx, path, true)
}

// readMachine reads the configuration that is in force for a guest, and its status if withStatus is
// set.
func (a *api) readMachine(ctx context.Context, path string, withStatus bool) (machine, error) {
	parts := strings.Split(path, "/")
	m := machine{api: a, path: path, node: parts[2], container: parts[3] == "lxc"}
	object := func(below string) (map[string]gjson.Result, error) {
		data, err := a.get(ctx, path+below)
		if err != nil || !data.IsObject() {
			return nil, cmp.Or(err, cloud.Malformed(product))
		}
		return data.Map(), nil
	}
	var err error
	m.config, err = object("/config?current=1")
	if err != nil || !withStatus {
		return m, err
	}
	m.status, err = object("/status/current")
	if err != nil {
		return m, err
	}
	// With these two, the status has the fields of an entry in the cluster's list.
	m.status["vmid"] = gjson.Parse(parts[4])
	m.status["tags"] = m.config["tags"]
	return m, nil
}

func (m machine) Instance() cloud.Instance {
	i := describe(strings.Split(m.path, "/")[3], m.node, m.status)
	i.Size.CPUs = cmp.Or(int(m.config["cores"].Int()), i.Size.CPUs)
	if !m.container {
		i.Size.CPUs = cmp.Or(int(m.config["vcpus"].Int()), m.sockets()*cmp.Or(int(m.config["cores"].Int()), 1))
	}
	memory, _ := strconv.Atoi(parseProperties(m.config["memory"].String(), "current")["current"]) // the setting is absent if it has its default
	i.Size.Memory = cmp.Or(memory, i.Size.Memory)
	i.Name = cmp.Or(i.Name, m.config["name"].Str, m.config["hostname"].Str)
	i.StopRisk = cmp.Or(i.StopRisk, m.diskRisk())
	m.addConfigDetails(&i)
	return i
}

// diskRisk names a disk in QEMU's snapshot mode, whose changes last only while the machine runs.
func (m machine) diskRisk() string {
	for _, name := range slices.Sorted(maps.Keys(m.config)) {
		isDisk := slices.Contains([]string{"ide", "sata", "scsi", "virtio"}, strings.TrimRight(name, "0123456789"))
		if isDisk && slices.Contains([]string{"1", "on", "yes", "true"}, parseProperties(m.config[name].Str, "file")["snapshot"]) {
			return "a stop discards the changes to its disk " + name
		}
	}
	return ""
}

// addConfigDetails fills in the parts of an instance that only the configuration has.
func (m machine) addConfigDetails(i *cloud.Instance) {
	i.Hostname = m.config["hostname"].Str
	i.Interfaces = nil
	i.ResizeStops = !m.container && (!m.canHotPlugMemory() || m.pluggableCPUs() <= i.Size.CPUs)
	i.HotPlug = m.container || m.canHotPlugMemory() || m.pluggableCPUs() > i.Size.CPUs
	bios := parseProperties(m.config["smbios1"].Str, "")
	if serial, err := base64.StdEncoding.DecodeString(bios["serial"]); bios["base64"] == "1" && err == nil {
		bios["serial"] = string(serial)
	}
	i.Serial = cmp.Or(bios["serial"], bios["uuid"])
	for _, name := range slices.Sorted(maps.Keys(m.config)) {
		if _, err := strconv.Atoi(strings.TrimPrefix(name, "net")); err != nil {
			continue
		}
		nic := cloud.Interface{Name: name}
		settings := parseProperties(m.config[name].Str, "")
		for _, key := range slices.Sorted(maps.Keys(settings)) { // a virtual machine's MAC address is under the name of its model
			if _, err := net.ParseMAC(settings[key]); err == nil {
				nic.MAC = settings[key]
			} else if (key == "ip" || key == "ip6") && strings.Contains(settings[key], "/") {
				nic.Addresses = append(nic.Addresses, settings[key])
			}
		}
		i.Interfaces = append(i.Interfaces, nic)
	}
	i.Fingerprint = ""
	if len(i.Interfaces) > 0 { // a container has no UUID
		i.Fingerprint = strings.ToLower(i.Interfaces[0].MAC)
	}
}

func (m machine) sockets() int { return max(int(m.config["sockets"].Int()), 1) }

func (m machine) canHotPlug(what string) bool {
	return slices.Contains(strings.Split(m.config["hotplug"].Str, ","), what)
}

func (m machine) canHotPlugMemory() bool { return m.canHotPlug("memory") && m.config["numa"].Bool() }

// pluggableCPUs returns how many processors the machine can grow to while it runs.
func (m machine) pluggableCPUs() int {
	if !m.canHotPlug("cpu") {
		return 0
	}
	return m.sockets() * cmp.Or(int(m.config["cores"].Int()), 1)
}

func (m machine) Power(ctx context.Context, action string) (cloud.Task, string, error) {
	command := "start"
	form := url.Values{}
	how := ""
	switch {
	case action == cloud.Off:
		command = "stop"
	case action == cloud.Shutdown:
		command = "shutdown"
		form = url.Values{"timeout": {shutdownWait}}
	case action == cloud.Reset:
		command = "reboot"
		form = url.Values{"timeout": {shutdownWait}}
		how = "The operating system has shut down, and the machine has been started again."
	case m.status["status"].Str == "running": // the action is On, so it is paused
		command = "resume"
	}
	id, err := m.call(ctx, http.MethodPost, m.path+"/status/"+command, form)
	if err != nil || id.Str == "" {
		return nil, how, err
	}
	return func(ctx context.Context) (bool, error) {
		task, err := m.call(ctx, http.MethodGet, "/nodes/"+m.node+"/tasks/"+url.PathEscape(id.Str)+"/status", nil)
		finished := task.Get("status").Str == "stopped"
		outcome := task.Get("exitstatus").Str
		if finished && outcome != "OK" && !strings.HasPrefix(outcome, "WARNINGS") {
			err = &cloud.Refusal{Why: "the task has failed in " + product, Detail: m.Quote(outcome)}
		}
		return finished, err
	}, how, nil
}

func (m machine) Fits(_ context.Context, want cloud.Size) (bool, error) {
	now := m.Instance().Size
	cpus := cmp.Or(want.CPUs, now.CPUs)
	memory := cmp.Or(want.Memory, now.Memory)
	switch balloon := int(m.config["balloon"].Int()); {
	case want.Type != "":
		return false, cloud.ErrNoTypes
	case memory < max(balloon, 16):
		return false, cloud.Refuse("the machine's minimum memory is %d MiB; ask for more, or lower that in %s", max(balloon, 16), product)
	}
	// Taking something from a running guest needs its consent, so only growth counts as live.
	cpusFit := cpus == now.CPUs || (cpus > now.CPUs && cpus <= m.pluggableCPUs())
	memoryFits := memory == now.Memory || (memory > now.Memory && m.canHotPlugMemory())
	return m.container || (cpusFit && memoryFits), nil
}

func (m machine) Resize(ctx context.Context, want cloud.Size) (cloud.Task, error) {
	now := m.Instance()
	form := url.Values{}
	if want.Memory != 0 && want.Memory != now.Size.Memory {
		form.Set("memory", strconv.Itoa(want.Memory))
	}
	switch cpus := want.CPUs; {
	case cpus == 0 || cpus == now.Size.CPUs:
	case m.container:
		form.Set("cores", strconv.Itoa(cpus))
	case cpus <= m.pluggableCPUs():
		form.Set("vcpus", strconv.Itoa(cpus))
	default:
		sockets := m.sockets()
		if cpus%sockets != 0 {
			sockets = 1
			form.Set("sockets", "1")
		}
		form.Set("cores", strconv.Itoa(cpus/sockets))
		if m.config["vcpus"].Exists() {
			form.Set("vcpus", strconv.Itoa(cpus))
		}
	}
	changed := strings.Join(slices.Sorted(maps.Keys(form)), ",")
	err := m.configure(ctx, form)
	if cloud.CodeOf(err) == codeFailed && now.State == cloud.Running { // otherwise what could not be plugged in would take effect at the next start
		_, _ = m.call(ctx, http.MethodPut, m.path+"/config", url.Values{"revert": {changed}}) // the first error says more
	}
	return nil, err
}

func (m machine) Tags(context.Context) (map[string]string, error) { return m.Instance().Tags, nil }

func (m machine) Tag(ctx context.Context, set map[string]string, remove []string) error {
	tags := m.Instance().Tags
	valid := regexp.MustCompile(`^\w[\w+.-]*$`)
	for key, value := range set {
		if value != "" || !valid.MatchString(key) {
			return cloud.Refuse("a tag in %s is one word without a value, of letters, digits and _+.-, such as env-prod", product)
		}
		tags[key] = ""
	}
	for _, key := range remove {
		delete(tags, key)
	}
	if len(tags) == 0 {
		return m.configure(ctx, url.Values{"delete": {"tags"}})
	}
	return m.configure(ctx, url.Values{"tags": {strings.Join(slices.Sorted(maps.Keys(tags)), ";")}})
}

// configure changes the configuration. Proxmox refuses that if somebody else has changed it since
// it was read.
func (m machine) configure(ctx context.Context, form url.Values) error {
	if digest := m.config["digest"].Str; digest != "" {
		form.Set("digest", digest)
	}
	_, err := m.call(ctx, http.MethodPut, m.path+"/config", form)
	return err
}
