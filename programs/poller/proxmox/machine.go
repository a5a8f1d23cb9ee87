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

// machine is a guest as it has just been read. It implements cloud.Machine.
type machine struct {
	*api
	// path is /nodes/NODE/TYPE/VMID.
	path, node     string
	isContainer    bool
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
	m := machine{api: a, path: path, node: parts[2], isContainer: parts[3] == "lxc"}
	getObject := func(subPath string) (map[string]gjson.Result, error) {
		data, err := a.get(ctx, path+subPath)
		if err != nil || !data.IsObject() {
			return nil, cmp.Or(err, cloud.MalformedError(product))
		}
		return data.Map(), nil
	}

	var err error
	m.config, err = getObject("/config?current=1")
	if err != nil || !withStatus {
		return m, err
	}

	m.status, err = getObject("/status/current")
	if err != nil {
		return m, err
	}

	// With these two fields, the status has the same fields as an entry in the cluster's list.
	m.status["vmid"] = gjson.Parse(parts[4])
	m.status["tags"] = m.config["tags"]
	return m, nil
}

func (m machine) Instance() cloud.Instance {
	i := parseInstance(strings.Split(m.path, "/")[3], m.node, m.status)
	i.Size.CPUs = cmp.Or(int(m.config["cores"].Int()), i.Size.CPUs)
	if !m.isContainer {
		i.Size.CPUs = cmp.Or(int(m.config["vcpus"].Int()), m.socketCount()*cmp.Or(int(m.config["cores"].Int()), 1))
	}
	memory, _ := strconv.Atoi(parseProperties(m.config["memory"].String(), "current")["current"]) // the setting is absent if it has its default
	i.Size.Memory = cmp.Or(memory, i.Size.Memory)

	i.Name = cmp.Or(i.Name, m.config["name"].Str, m.config["hostname"].Str)
	i.StopRisk = cmp.Or(i.StopRisk, m.diskRisk())
	m.addConfigDetails(&i)
	return i
}

// diskRisk returns a warning if a disk is in QEMU's snapshot mode, where changes last only while
// the machine runs. Otherwise it returns "".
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
	// A container can always be resized while it runs. A virtual machine needs hot-plugging for its
	// memory, and spare processors to plug in.
	i.ResizeStops = !m.isContainer && (!m.canHotPlugMemory() || m.pluggableCPUs() <= i.Size.CPUs)
	i.HotPlug = m.isContainer || m.canHotPlugMemory() || m.pluggableCPUs() > i.Size.CPUs

	bios := parseProperties(m.config["smbios1"].Str, "")
	if serial, err := base64.StdEncoding.DecodeString(bios["serial"]); bios["base64"] == "1" && err == nil {
		bios["serial"] = string(serial)
	}
	i.Serial = cmp.Or(bios["serial"], bios["uuid"])

	// The network adapters are the settings net0, net1 and so on.
	for _, name := range slices.Sorted(maps.Keys(m.config)) {
		if _, err := strconv.Atoi(strings.TrimPrefix(name, "net")); err != nil {
			continue
		}
		nic := cloud.Interface{Name: name}
		settings := parseProperties(m.config[name].Str, "")
		// A virtual machine's MAC address is stored under the name of the adapter's model, so try
		// every key.
		for _, key := range slices.Sorted(maps.Keys(settings)) {
			if _, err := net.ParseMAC(settings[key]); err == nil {
				nic.MAC = settings[key]
			} else if (key == "ip" || key == "ip6") && strings.Contains(settings[key], "/") {
				nic.Addresses = append(nic.Addresses, settings[key])
			}
		}
		i.Interfaces = append(i.Interfaces, nic)
	}

	i.Fingerprint = ""
	if len(i.Interfaces) > 0 { // A container has no UUID, so the first MAC address serves as the fingerprint.
		i.Fingerprint = strings.ToLower(i.Interfaces[0].MAC)
	}
}

func (m machine) socketCount() int { return max(int(m.config["sockets"].Int()), 1) }

func (m machine) canHotPlug(resource string) bool {
	return slices.Contains(strings.Split(m.config["hotplug"].Str, ","), resource)
}

func (m machine) canHotPlugMemory() bool { return m.canHotPlug("memory") && m.config["numa"].Bool() }

// pluggableCPUs returns how many processors the machine can grow to while it runs.
func (m machine) pluggableCPUs() int {
	if !m.canHotPlug("cpu") {
		return 0
	}
	return m.socketCount() * cmp.Or(int(m.config["cores"].Int()), 1)
}

func (m machine) Power(ctx context.Context, action string) (cloud.Task, string, error) {
	command := "start"
	form := url.Values{}
	method := ""
	switch {
	case action == cloud.Off:
		command = "stop"
	case action == cloud.Shutdown:
		command = "shutdown"
		form = url.Values{"timeout": {shutdownWait}}
	case action == cloud.Reset:
		command = "reboot"
		form = url.Values{"timeout": {shutdownWait}}
		method = "The operating system has shut down, and the machine has been started again."
	case m.status["status"].Str == "running":
		// The action is On, and QEMU is already running, so the guest is paused.
		command = "resume"
	}

	taskID, err := m.call(ctx, http.MethodPost, m.path+"/status/"+command, form)
	if err != nil || taskID.Str == "" {
		return nil, method, err
	}

	return func(ctx context.Context) (bool, error) {
		task, err := m.call(ctx, http.MethodGet, "/nodes/"+m.node+"/tasks/"+url.PathEscape(taskID.Str)+"/status", nil)
		finished := task.Get("status").Str == "stopped"
		outcome := task.Get("exitstatus").Str
		if finished && outcome != "OK" && !strings.HasPrefix(outcome, "WARNINGS") {
			err = &cloud.Refusal{Message: "the task has failed in " + product, Detail: m.Sanitise(outcome)}
		}
		return finished, err
	}, method, nil
}

func (m machine) Fits(_ context.Context, want cloud.Size) (bool, error) {
	current := m.Instance().Size
	cpus := cmp.Or(want.CPUs, current.CPUs)
	memory := cmp.Or(want.Memory, current.Memory)
	switch balloon := int(m.config["balloon"].Int()); {
	case want.Type != "":
		return false, cloud.ErrNoTypes
	case memory < max(balloon, 16):
		return false, cloud.Refuse("the machine's minimum memory is %d MiB; ask for more, or lower that in %s", max(balloon, 16), product)
	}

	// Taking resources from a running guest needs the guest's cooperation, so only growth can be
	// done live.
	cpusFit := cpus == current.CPUs || (cpus > current.CPUs && cpus <= m.pluggableCPUs())
	memoryFits := memory == current.Memory || (memory > current.Memory && m.canHotPlugMemory())
	return m.isContainer || (cpusFit && memoryFits), nil
}

func (m machine) Resize(ctx context.Context, want cloud.Size) (cloud.Task, error) {
	current := m.Instance()
	form := url.Values{}
	if want.Memory != 0 && want.Memory != current.Size.Memory {
		form.Set("memory", strconv.Itoa(want.Memory))
	}

	switch cpus := want.CPUs; {
	case cpus == 0 || cpus == current.Size.CPUs:
	case m.isContainer:
		form.Set("cores", strconv.Itoa(cpus))
	case cpus <= m.pluggableCPUs():
		form.Set("vcpus", strconv.Itoa(cpus))
	// The machine needs more cores. It keeps its sockets only if the processors divide evenly among
	// them.
	default:
		sockets := m.socketCount()
		if cpus%sockets != 0 {
			sockets = 1
			form.Set("sockets", "1")
		}
		form.Set("cores", strconv.Itoa(cpus/sockets))
		if m.config["vcpus"].Exists() {
			form.Set("vcpus", strconv.Itoa(cpus))
		}
	}

	changedSettings := strings.Join(slices.Sorted(maps.Keys(form)), ",")
	err := m.updateConfig(ctx, form)
	// Revert the settings that could not be hot-plugged, or they would take effect at the next
	// start.
	if cloud.CodeOf(err) == codeFailed && current.State == cloud.Running {
		// the first error is the more useful one
		_, _ = m.call(ctx, http.MethodPut, m.path+"/config", url.Values{"revert": {changedSettings}})
	}
	return nil, err
}

func (m machine) Tags(context.Context) (map[string]string, error) { return m.Instance().Tags, nil }

func (m machine) Tag(ctx context.Context, set map[string]string, remove []string) error {
	tags := m.Instance().Tags
	validTag := regexp.MustCompile(`^\w[\w+.-]*$`)
	for key, value := range set {
		if value != "" || !validTag.MatchString(key) {
			return cloud.Refuse("a tag in %s is one word without a value, of letters, digits and _+.-, such as env-prod", product)
		}
		tags[key] = ""
	}
	for _, key := range remove {
		delete(tags, key)
	}

	if len(tags) == 0 {
		return m.updateConfig(ctx, url.Values{"delete": {"tags"}})
	}
	return m.updateConfig(ctx, url.Values{"tags": {strings.Join(slices.Sorted(maps.Keys(tags)), ";")}})
}

// updateConfig changes the guest's configuration. It sends the digest that was read, so Proxmox
// refuses the call if somebody else has changed the configuration in the meantime.
func (m machine) updateConfig(ctx context.Context, form url.Values) error {
	if digest := m.config["digest"].Str; digest != "" {
		form.Set("digest", digest)
	}
	_, err := m.call(ctx, http.MethodPut, m.path+"/config", form)
	return err
}
