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
		Class: "vm", Timeout: cloud.Timeout, MayOverrun: true,
		Open: func(s kind.Source) (kind.Prober, error) {
			prefix, _, _ := strings.Cut(s.Target.URL.Path+"/", "/sdk/")
			prefix, _, _ = strings.Cut(prefix, "/ui/") // people paste the URL that their browser shows
			base := url.URL{Scheme: s.Target.URL.Scheme, Host: s.Target.URL.Host, Path: strings.TrimRight(prefix, "/")}

			user := s.Option("username")
			password := string(s.Secret)
			client, err := cloud.NewClient(s, &base, password)
			return cloud.New(s, &provider{
				soapClient: &soapClient{Client: client, url: base.String() + "/sdk", user: user, password: password},
				tags:       &taggingClient{Client: client, url: base.String() + "/rest/com/vmware/cis", user: user, password: password},
				devices:    map[string]deviceSummary{},
			}), err
		},
	}
}

// provider is a vCenter or an ESXi host. It implements cloud.Provider.
type provider struct {
	*soapClient
	tags *taggingClient
	// devices caches a summary of each machine's virtual devices, by the machine's reference.
	devices map[string]deviceSummary
	// counters are the performance counters that are read, by their ID.
	counters map[string]counter
}

// deviceSummary holds the useful parts of a machine's list of virtual devices. That list is long,
// so it is read only when the version of the machine's configuration changes.
type deviceSummary struct {
	version  string
	adapters []cloud.Interface
	stopRisk string
}

// vmProperties returns the properties that parseInstance reads.
func vmProperties() []string {
	return strings.Fields(`name runtime.powerState runtime.connectionState runtime.host runtime.question guestHeartbeatStatus
		summary.config.template summary.config.instanceUuid summary.config.uuid summary.config.numCpu summary.config.memorySizeMB
		config.changeVersion config.cpuHotAddEnabled config.memoryHotAddEnabled guest.hostName guest.ipAddress guest.net`)
}

func (p *provider) Release(ctx context.Context) {
	p.logOut(ctx)
	p.tags.logOut(ctx)
	p.Close()
}

func (p *provider) List(ctx context.Context, r *kind.Reading) ([]cloud.Instance, error) {
	content, err := p.serviceContent(ctx)
	if err != nil {
		return nil, err
	}

	// Create a view of all machines, hosts and clusters, and read their properties through it.
	created, err := p.queryManager(ctx, "CreateContainerView", "viewManager", xmlRef("container", "Folder", content.Text("rootFolder"))+
		xmlElement("type", vmType)+xmlElement("type", "HostSystem")+xmlElement("type", "ClusterComputeResource")+xmlElement("recursive", true))
	if err != nil {
		return nil, err
	}
	view := created.Text("returnval")
	defer func() { _, _ = p.call(ctx, "DestroyView", "ContainerView", view, "") }() // if this fails, the view ends with the login

	var list []cloud.Instance
	hostsAndClusters := map[string]managedObject{}
	versions := map[string]string{} // maps a machine's reference to the version of its configuration
	properties := propSet(vmType, vmProperties()...) +
		propSet("HostSystem", "name", "parent", "runtime.connectionState", "runtime.powerState") +
		propSet("ClusterComputeResource", "name")
	allInView := "<objectSet>" + xmlRef("obj", "ContainerView", view) + xmlElement("skip", true) +
		`<selectSet xsi:type="TraversalSpec">` + xmlElement("type", "ContainerView") + xmlElement("path", "view") + "</selectSet></objectSet>"
	err = p.retrieveObjects(ctx, properties+allInView, func(o managedObject) {
		if o.typ != vmType {
			hostsAndClusters[o.id] = o
		} else if !o.isTrue("summary.config.template") {
			list = append(list, parseInstance(o))
			versions[o.id] = o.textProperty("config.changeVersion")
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

	// Sort the oldest machines first, so that an original comes before its copies. Older machines
	// have lower numbers in their references.
	slices.SortFunc(list, func(a, b cloud.Instance) int { return cmp.Or(len(a.Ref)-len(b.Ref), strings.Compare(a.Ref, b.Ref)) })

	maps.DeleteFunc(p.devices, func(id string, _ deviceSummary) bool {
		_, listed := versions[id]
		return !listed
	})
	if err := p.readAdapters(ctx, versions); err != nil {
		r.MarkUnread("adapters", err)
	}
	tags, err := p.readTags(ctx, slices.Sorted(maps.Keys(versions)))
	if err != nil && cloud.CodeOf(err) != codeNoTags {
		r.MarkUnread("tags", err)
	}

	// Complete each instance with its host, cluster, tags and adapters.
	for n := range list {
		i := &list[n]
		host := hostsAndClusters[i.Host]
		i.Host = unescapeName(host.textProperty("name"))
		i.Zone = unescapeName(hostsAndClusters[host.textProperty("parent")].textProperty("name"))
		i.Tags = tags[i.Ref]
		i.Interfaces = withGuestAddresses(p.devices[i.Ref].adapters, i.Interfaces)
		i.StopRisk = p.devices[i.Ref].stopRisk
	}

	r.AddFinding("The server is %s.", p.Sanitise(content.Text("about/fullName")))
	return list, nil
}

// reportHost reports a problem for a host that vSphere cannot reach, unless it was put on standby.
func reportHost(host managedObject, r *kind.Reading) {
	subject := "the host " + kind.Text(unescapeName(host.textProperty("name")))
	switch connection := host.textProperty("runtime.connectionState"); {
	case connection == "", connection == "connected", host.textProperty("runtime.powerState") == "standBy":
	case connection == "notResponding":
		r.AddProblem(kind.Critical, subject+" is in the state notResponding")
	default:
		r.AddProblem(kind.Warning, cloud.UnknownValueText("the connection of "+subject, connection))
	}
}

// applyHealth sets an instance's fault or warning from its power state, heartbeat and connection.
// The heartbeat is "gray" if the guest has no VMware Tools.
func applyHealth(i *cloud.Instance, o managedObject) {
	if i.State == cloud.Unknown {
		i.Fault = cloud.UnknownValueText("its power state", o.textProperty("runtime.powerState"))
	}
	if i.State == cloud.Running {
		switch heartbeat := o.textProperty("guestHeartbeatStatus"); heartbeat {
		case "", "green", "gray":
		case "red":
			i.Fault = "its operating system sends no heartbeat"
		default:
			i.Warning = cloud.UnknownValueText("its heartbeat", heartbeat)
		}
	}

	if o.properties["runtime.question"].Text("id") != "" {
		i.Fault = "it waits for the answer to a question in " + product
	}

	switch connection := o.textProperty("runtime.connectionState"); {
	// The connection is healthy, or the machine was switched off anyway when its host was
	// disconnected.
	case connection == "", connection == "connected", connection == "disconnected" && i.State == cloud.Stopped:
	case connection == "disconnected":
		i.State = cloud.Unknown
		i.Fault = "its host does not respond, or is disconnected"
	default:
		i.State = cloud.Unknown
		i.Fault = product + " reports it as " + connection
	}
}

// stopRisk returns a warning if a disk's changes last only until the machine is switched off.
// Otherwise it returns "".
func stopRisk(o managedObject) string {
	for _, device := range o.properties["config.hardware.device"].All("VirtualDevice") {
		if strings.HasSuffix(device.Text("backing/diskMode"), "nonpersistent") {
			return fmt.Sprintf("a stop discards the changes to its disk %.40q, which is not persistent", device.Text("deviceInfo/label"))
		}
	}
	return ""
}

// parseInstance converts a machine's properties. It leaves the host's reference in Host, and lists
// the interfaces as the guest reports them.
func parseInstance(o managedObject) cloud.Instance {
	i := cloud.Instance{
		Key: cmp.Or(o.textProperty("summary.config.instanceUuid"), o.id), Ref: o.id, Name: unescapeName(o.textProperty("name")), Host: o.textProperty("runtime.host"),
		Size:        cloud.Size{CPUs: o.intProperty("summary.config.numCpu"), Memory: o.intProperty("summary.config.memorySizeMB")},
		ResizeStops: !o.isTrue("config.cpuHotAddEnabled") || !o.isTrue("config.memoryHotAddEnabled"), Hostname: o.textProperty("guest.hostName"),
		Copyable: true, Fingerprint: o.textProperty("summary.config.instanceUuid"), StopRisk: stopRisk(o),
		HotPlug: o.isTrue("config.cpuHotAddEnabled") || o.isTrue("config.memoryHotAddEnabled"),
		Vendor:  "VMware, Inc.", Model: "VMware virtual machine",
		State: cmp.Or(map[string]string{"poweredOn": cloud.Running, "poweredOff": cloud.Stopped, "suspended": cloud.Suspended}[o.textProperty("runtime.powerState")], cloud.Unknown),
	}

	if uuid, err := hex.DecodeString(strings.ReplaceAll(o.textProperty("summary.config.uuid"), "-", "")); err == nil && len(uuid) == 16 {
		i.Serial = fmt.Sprintf("VMware-% x-% x", uuid[:8], uuid[8:]) // the format that SMBIOS reports
	}
	applyHealth(&i, o)

	for _, nic := range o.properties["guest.net"].All("GuestNicInfo") {
		adapter := cloud.Interface{MAC: nic.Text("macAddress")}
		for _, a := range nic.All("ipConfig/ipAddress") {
			adapter.Addresses = append(adapter.Addresses, a.Text("ipAddress")+"/"+a.Text("prefixLength"))
		}
		if adapter.Addresses == nil {
			adapter.Addresses = nic.Texts("ipAddress")
		}
		i.Interfaces = append(i.Interfaces, adapter)
	}
	// If the guest reports no address for any interface, its main address is added without a MAC
	// address. withGuestAddresses then gives it to the first adapter.
	if address := o.textProperty("guest.ipAddress"); address != "" && !slices.ContainsFunc(i.Interfaces, func(nic cloud.Interface) bool { return len(nic.Addresses) > 0 }) {
		i.Interfaces = append(i.Interfaces, cloud.Interface{Addresses: []string{address}})
	}
	return i
}

// unescapeName restores the characters that vSphere escapes in names.
func unescapeName(name string) string {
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

// readAdapters updates p.devices for the machines whose configuration has changed. versions maps a
// machine's reference to the current version of its configuration.
func (p *provider) readAdapters(ctx context.Context, versions map[string]string) error {
	var due []string
	for id, version := range versions {
		if summary := p.devices[id]; summary.adapters == nil || summary.version != version {
			due = append(due, id)
		}
	}

	query := func(ids []string) error {
		return p.retrieveObjects(ctx, propSet(vmType, "config.hardware.device")+objectSet(vmType, ids...), func(o managedObject) {
			summary := deviceSummary{version: versions[o.id], adapters: []cloud.Interface{}, stopRisk: stopRisk(o)}
			for _, device := range o.properties["config.hardware.device"].All("VirtualDevice") {
				if mac := device.Text("macAddress"); mac != "" {
					summary.adapters = append(summary.adapters, cloud.Interface{Name: device.Text("deviceInfo/label"), MAC: mac})
				}
			}
			p.devices[o.id] = summary
		})
	}

	for ids := range slices.Chunk(due, pageSize/2) {
		if err := querySkippingDeleted(ids, query); err != nil {
			return err
		}
	}
	return nil
}
