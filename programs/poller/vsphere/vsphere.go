package vsphere

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/kind"

	agentlessv1 "warren/api/warren/agentless/v1"
)

const vmType = "VirtualMachine"

// Kind describes the kind "vsphere".
func Kind() kind.Kind {
	user := kind.Username()
	user.Required = true
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "vsphere", Help: "Reads the virtual machines of a vCenter or an ESXi host, and starts, stops, resizes and tags them.",
			Target: agentlessv1.TargetForm_TARGET_FORM_URL, Example: "https://vcenter.example.com", Secret: "the password", NeedsSecret: true,
			Many: true, Actions: cloud.Actions(),
			Options: slices.Concat([]*agentlessv1.Option{user, kind.MaxDevices()}, kind.TLSOptions(), []*agentlessv1.Option{kind.Timeout()}),
		},
		Class: "vm", Timeout: cloud.Timeout, Overruns: true,
		Open: func(s kind.Source) (kind.Prober, error) {
			prefix, _, _ := strings.Cut(s.Target.URL.Path+"/", "/sdk/")
			prefix, _, _ = strings.Cut(prefix, "/ui/") // people paste the URL that their browser shows
			base := url.URL{Scheme: s.Target.URL.Scheme, Host: s.Target.URL.Host, Path: strings.TrimRight(prefix, "/")}
			user := s.Option("username")
			password := string(s.Secret)
			client, err := cloud.NewClient(s, &base, password)
			return cloud.New(s, &center{
				soap:    &soap{Client: client, url: base.String() + "/sdk", user: user, password: password},
				tags:    &tagging{Client: client, url: base.String() + "/rest/com/vmware/cis", user: user, password: password},
				devices: map[string]deviceSummary{},
			}), err
		},
	}
}

// center implements cloud.Provider.
type center struct {
	*soap
	tags *tagging
	// devices caches what was read from each machine's list of virtual devices, by its reference.
	devices map[string]deviceSummary
	// counters are the performance counters that are read, by their ID.
	counters map[string]counter
}

// deviceSummary is what a machine's list of virtual devices yields. That list is long, so it is read
// only when the configuration's version changes.
type deviceSummary struct {
	version  string
	adapters []cloud.Interface
	stopRisk string
}

// vmProperties returns the properties that describe reads.
func vmProperties() []string {
	return strings.Fields(`name runtime.powerState runtime.connectionState runtime.host runtime.question guestHeartbeatStatus
		summary.config.template summary.config.instanceUuid summary.config.uuid summary.config.numCpu summary.config.memorySizeMB
		config.changeVersion config.cpuHotAddEnabled config.memoryHotAddEnabled guest.hostName guest.ipAddress guest.net`)
}

func (c *center) Release(ctx context.Context) {
	c.logOut(ctx)
	c.tags.logOut(ctx)
	c.Close()
}

func (c *center) List(ctx context.Context, r *kind.Reading) ([]cloud.Instance, error) {
	content, err := c.serviceContent(ctx)
	if err != nil {
		return nil, err
	}
	created, err := c.read(ctx, "CreateContainerView", "viewManager", refElement("container", "Folder", content.Text("rootFolder"))+
		element("type", vmType)+element("type", "HostSystem")+element("type", "ClusterComputeResource")+element("recursive", true))
	if err != nil {
		return nil, err
	}
	view := created.Text("returnval")
	defer func() { _, _ = c.call(ctx, "DestroyView", "ContainerView", view, "") }() // if this fails, the view ends with the login
	var list []cloud.Instance
	hostsAndClusters := map[string]object{}
	versions := map[string]string{} // of each machine's configuration
	properties := propSet(vmType, vmProperties()...) +
		propSet("HostSystem", "name", "parent", "runtime.connectionState", "runtime.powerState") +
		propSet("ClusterComputeResource", "name")
	allInView := "<objectSet>" + refElement("obj", "ContainerView", view) + element("skip", true) +
		`<selectSet xsi:type="TraversalSpec">` + element("type", "ContainerView") + element("path", "view") + "</selectSet></objectSet>"
	err = c.retrieve(ctx, properties+allInView, func(o object) {
		if o.typ != vmType {
			hostsAndClusters[o.id] = o
		} else if !o.isTrue("summary.config.template") {
			list = append(list, describe(o))
			versions[o.id] = o.text("config.changeVersion")
		}
	})
	if err != nil {
		return nil, err
	}
	for _, o := range hostsAndClusters {
		if o.typ == "HostSystem" {
			reportHost(o, r)
		}
	}
	// Sort the oldest first, which have the lowest numbers in their references, since an original
	// is older than its copies.
	slices.SortFunc(list, func(a, b cloud.Instance) int { return cmp.Or(len(a.Ref)-len(b.Ref), strings.Compare(a.Ref, b.Ref)) })
	maps.DeleteFunc(c.devices, func(id string, _ deviceSummary) bool {
		_, listed := versions[id]
		return !listed
	})
	if err := c.readAdapters(ctx, versions); err != nil {
		r.Unread("adapters", err)
	}
	tags, err := c.tagsOf(ctx, slices.Sorted(maps.Keys(versions)))
	if err != nil && cloud.CodeOf(err) != codeNoTags {
		r.Unread("tags", err)
	}
	for n := range list {
		i := &list[n]
		host := hostsAndClusters[i.Host]
		i.Host = unescape(host.text("name"))
		i.Zone = unescape(hostsAndClusters[host.text("parent")].text("name"))
		i.Tags = tags[i.Ref]
		i.Interfaces = withGuestAddresses(c.devices[i.Ref].adapters, i.Interfaces)
		i.StopRisk = c.devices[i.Ref].stopRisk
	}
	r.Found("The server is %s.", c.Quote(content.Text("about/fullName")))
	return list, nil
}

// reportHost reports a problem for a host that vSphere cannot reach, unless it was put on standby.
func reportHost(host object, r *kind.Reading) {
	subject := "the host " + kind.Text(unescape(host.text("name")))
	switch connection := host.text("runtime.connectionState"); {
	case connection == "", connection == "connected", host.text("runtime.powerState") == "standBy":
	case connection == "notResponding":
		r.Problem(kind.Critical, subject+" is in the state notResponding")
	default:
		r.Problem(kind.Warning, cloud.Unlisted("the connection of "+subject, connection))
	}
}

// readHealth sets an instance's fault or warning from its power state, heartbeat and connection.
// The heartbeat is gray without VMware Tools.
func readHealth(i *cloud.Instance, o object) {
	if i.State == cloud.Unknown {
		i.Fault = cloud.Unlisted("its power state", o.text("runtime.powerState"))
	}
	if i.State == cloud.Running {
		switch heartbeat := o.text("guestHeartbeatStatus"); heartbeat {
		case "", "green", "gray":
		case "red":
			i.Fault = "its operating system sends no heartbeat"
		default:
			i.Warning = cloud.Unlisted("its heartbeat", heartbeat)
		}
	}
	if o.properties["runtime.question"].Text("id") != "" {
		i.Fault = "it waits for the answer to a question in " + product
	}
	switch connection := o.text("runtime.connectionState"); {
	case connection == "", connection == "connected", connection == "disconnected" && i.State == cloud.Stopped:
	case connection == "disconnected":
		i.State = cloud.Unknown
		i.Fault = "its host does not respond, or is disconnected"
	default:
		i.State = cloud.Unknown
		i.Fault = product + " reports it as " + connection
	}
}

// stopRisk names a disk whose changes last only until the machine is switched off.
func stopRisk(o object) string {
	for _, device := range o.properties["config.hardware.device"].All("VirtualDevice") {
		if strings.HasSuffix(device.Text("backing/diskMode"), "nonpersistent") {
			return fmt.Sprintf("a stop discards the changes to its disk %.40q, which is not persistent", device.Text("deviceInfo/label"))
		}
	}
	return ""
}

// describe converts a machine's properties. It leaves the host's reference in Host, and lists the
// interfaces as the guest reports them.
func describe(o object) cloud.Instance {
	i := cloud.Instance{
		Key: cmp.Or(o.text("summary.config.instanceUuid"), o.id), Ref: o.id, Name: unescape(o.text("name")), Host: o.text("runtime.host"),
		Size:        cloud.Size{CPUs: o.number("summary.config.numCpu"), Memory: o.number("summary.config.memorySizeMB")},
		ResizeStops: !o.isTrue("config.cpuHotAddEnabled") || !o.isTrue("config.memoryHotAddEnabled"), Hostname: o.text("guest.hostName"),
		Copyable: true, Fingerprint: o.text("summary.config.instanceUuid"), StopRisk: stopRisk(o),
		HotPlug: o.isTrue("config.cpuHotAddEnabled") || o.isTrue("config.memoryHotAddEnabled"),
		Vendor:  "VMware, Inc.", Model: "VMware virtual machine",
		State: cmp.Or(map[string]string{"poweredOn": cloud.Running, "poweredOff": cloud.Stopped, "suspended": cloud.Suspended}[o.text("runtime.powerState")], cloud.Unknown),
	}
	if uuid, err := hex.DecodeString(strings.ReplaceAll(o.text("summary.config.uuid"), "-", "")); err == nil && len(uuid) == 16 {
		i.Serial = fmt.Sprintf("VMware-% x-% x", uuid[:8], uuid[8:]) // as SMBIOS has it
	}
	readHealth(&i, o)
	for _, nic := range o.properties["guest.net"].All("GuestNicInfo") {
		found := cloud.Interface{MAC: nic.Text("macAddress")}
		for _, a := range nic.All("ipConfig/ipAddress") {
			found.Addresses = append(found.Addresses, a.Text("ipAddress")+"/"+a.Text("prefixLength"))
		}
		if found.Addresses == nil {
			found.Addresses = nic.Texts("ipAddress")
		}
		i.Interfaces = append(i.Interfaces, found)
	}
	if address := o.text("guest.ipAddress"); address != "" && !slices.ContainsFunc(i.Interfaces, func(nic cloud.Interface) bool { return len(nic.Addresses) > 0 }) {
		i.Interfaces = append(i.Interfaces, cloud.Interface{Addresses: []string{address}})
	}
	return i
}

// unescape restores the characters that vSphere escapes in names.
func unescape(name string) string {
	if !strings.Contains(name, "%") {
		return name
	}
	return strings.NewReplacer("%2f", "/", "%2F", "/", "%5c", `\`, "%5C", `\`, "%25", "%").Replace(name)
}

// withGuestAddresses returns the adapters with the addresses that the guest reports. The guest's
// other interfaces, such as those of containers, are left out.
func withGuestAddresses(adapters, reported []cloud.Interface) []cloud.Interface {
	if len(adapters) == 0 {
		return reported
	}
	adapters = slices.Clone(adapters)
	for _, guestNIC := range reported {
		if n := slices.IndexFunc(adapters, func(a cloud.Interface) bool { return guestNIC.MAC == "" || strings.EqualFold(a.MAC, guestNIC.MAC) }); n >= 0 {
			adapters[n].Addresses = slices.Concat(adapters[n].Addresses, guestNIC.Addresses)
		}
	}
	return adapters
}

// readAdapters reads the network adapters of the machines whose configuration has changed.
func (c *center) readAdapters(ctx context.Context, versions map[string]string) error {
	var due []string
	for id, version := range versions {
		if k := c.devices[id]; k.adapters == nil || k.version != version {
			due = append(due, id)
		}
	}
	ask := func(ids []string) error {
		return c.retrieve(ctx, propSet(vmType, "config.hardware.device")+objectSet(vmType, ids...), func(o object) {
			k := deviceSummary{version: versions[o.id], adapters: []cloud.Interface{}, stopRisk: stopRisk(o)}
			for _, device := range o.properties["config.hardware.device"].All("VirtualDevice") {
				if mac := device.Text("macAddress"); mac != "" {
					k.adapters = append(k.adapters, cloud.Interface{Name: device.Text("deviceInfo/label"), MAC: mac})
				}
			}
			c.devices[o.id] = k
		})
	}
	for ids := range slices.Chunk(due, pageSize/2) {
		if err := askSkippingDeleted(ids, ask); err != nil {
			return err
		}
	}
	return nil
}
