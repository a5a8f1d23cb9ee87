package aws

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"warren/fleet/series"
	"warren/fleet/source"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/kind"

	agentlessv1 "warren/api/warren/agentless/v1"
)

// instancesPath is the path of the instances in a response to DescribeInstances.
const instancesPath = "reservationSet/item/instancesSet/item"

// Kind describes the kind "aws".
func Kind() kind.Kind {
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "aws", Help: "Reads the EC2 instances of an AWS region with their CloudWatch metrics, and starts, stops, resizes and tags them.",
			Target: agentlessv1.TargetForm_TARGET_FORM_REGION, Example: "eu-west-1", Secret: "a credentials file of the AWS CLI", NeedsSecret: true,
			// Many means that a source has a device set, which here is its instances.
			Many: true, Actions: cloud.Actions(),
			Options: slices.Concat([]*agentlessv1.Option{
				// BindsSecret means that the option decides who gets to see the secret, so changing
				// the option requires giving the secret again.
				{Name: "profile", Type: kind.TextOption, Help: "the profile in the credentials file, if not the default or the only one", BindsSecret: true},
				{
					Name: "endpoint", Type: kind.TextOption, Help: "call this URL instead of the region's EC2 and CloudWatch", BindsSecret: true,
					Pattern: `https?://[^\s@?#]+`, Form: "a URL such as https://aws.example.com",
				},
				{Name: "no-cloudwatch", Type: kind.FlagOption, Help: "go without the series from CloudWatch, which AWS charges for"},
				kind.MaxDevices(),
			}, kind.TLSOptions(), []*agentlessv1.Option{kind.Timeout()}),
		},
		Class: "vm", Timeout: cloud.Timeout, MayOverrun: true,
		Hosts: func(s kind.Source) (hosts []string, _ error) {
			for _, name := range []string{"ec2", "monitoring"} {
				serviceURL, err := endpointURL(s, name)
				if err != nil {
					return nil, err
				}
				hosts = append(hosts, serviceURL.Hostname())
			}
			return hosts, nil
		},
		Open: func(s kind.Source) (kind.Prober, error) {
			provider, err := newRegion(s)
			if err != nil {
				return nil, err
			}
			return cloud.New(s, provider), nil
		},
	}
}

// endpointURL returns the URL of a service in the source's region.
func endpointURL(s kind.Source, service string) (*url.URL, error) {
	region := s.GetTarget()
	domain := "amazonaws.com"
	switch partition, _, _ := strings.Cut(region, "-"); partition {
	case "cn":
		domain = "amazonaws.com.cn"
	case "eusc":
		domain = "amazonaws.eu"
	}

	rawURL := cmp.Or(s.Option("endpoint"), "https://"+service+"."+region+"."+domain)
	t, err := source.ParseTarget(&agentlessv1.Kind{Target: agentlessv1.TargetForm_TARGET_FORM_URL}, rawURL)
	if err != nil {
		return nil, fmt.Errorf("--endpoint cannot be used: %w", err)
	}
	t.URL.Path = cmp.Or(t.URL.Path, "/")
	return t.URL, nil
}

// region is one region of one AWS account. It implements cloud.Provider.
type region struct {
	ec2 *service
	// cloudWatch is nil if the source does not use CloudWatch.
	cloudWatch *cloudWatch
	// mu guards types, which holds the instance types by name. Only polls change the map, so they
	// may read it without the lock.
	mu    sync.Mutex
	types map[string]instanceType
	// checksByID maps an instance's ID to the result of its last status checks.
	checksByID map[string]statusChecks
	// detailedMonitoring holds the IDs of the instances that report to CloudWatch each minute.
	detailedMonitoring map[string]bool
}

// instanceType describes an EC2 instance type, such as t3.large.
type instanceType struct {
	cpus, memory int // memory is in MiB
	// isXen means that the type runs on Xen. hasStore means that the type has an instance store,
	// and lacksStore that it has none. Both are false if AWS has not said.
	isXen, hasStore, lacksStore bool
}

// statusChecks is the outcome of an instance's status checks. Its fields are those of
// cloud.Instance.
type statusChecks struct{ fault, warning, transitional string }

func newRegion(s kind.Source) (*region, error) {
	keys, err := readCredentials(s.Secret, s.Option("profile"))
	if err != nil {
		return nil, err
	}

	ec2 := &service{name: "ec2", iamPrefix: "ec2", version: "2016-11-15"}
	monitoring := &service{name: "monitoring", iamPrefix: "cloudwatch", version: "2010-08-01"}
	for _, api := range []*service{ec2, monitoring} {
		api.region = s.GetTarget()
		api.keys = keys
		if api.url, err = endpointURL(s, api.name); err == nil {
			api.Client, err = cloud.NewClient(s, api.url, keys.SessionToken, keys.SecretAccessKey, keys.AccessKeyID)
		}
		if err != nil {
			return nil, err
		}
	}

	r := &region{ec2: ec2, types: map[string]instanceType{}}
	if !s.Flag("no-cloudwatch") {
		r.cloudWatch = &cloudWatch{service: monitoring, now: time.Now, points: map[query]point{}}
	}
	return r, nil
}

func (a *region) Release(context.Context) {
	a.ec2.Close()
	if a.cloudWatch != nil {
		a.cloudWatch.Close()
	}
}

func (a *region) List(ctx context.Context, r *kind.Reading) ([]cloud.Instance, error) {
	var list []cloud.Instance
	groupsByInstance := map[string][]string{} // the IDs of each instance's security groups
	detailed := map[string]bool{}
	err := a.ec2.forEachItem(ctx, "DescribeInstances", instancesPath, url.Values{"MaxResults": {"500"}}, func(item *cloud.Element) {
		i := parseInstance(item)
		list = append(list, i)
		detailed[i.Key] = item.Text("monitoring/state") == "enabled"
		groupsByInstance[i.Key] = append(item.Texts("groupSet/item/groupId"), item.Texts("networkInterfaceSet/item/groupSet/item/groupId")...)
	})
	if err != nil {
		// Measure usually adds this series, but is not called after an error.
		r.Add(series.BilledCalls, a.cloudWatch.pruneAndCountBilled())
		return nil, err
	}

	// Read the details that the list lacks. If one of these calls fails, only its data is missing.
	a.detailedMonitoring = detailed
	if err := a.readStatusChecks(ctx); err != nil {
		r.MarkUnread("status_checks", err)
	}
	if err := a.readTypes(ctx, list); err != nil {
		r.MarkUnread("instance_types", err)
	}
	portsByGroup, err := a.readOpenPorts(ctx)
	if err != nil {
		r.MarkUnread("security_groups", err)
	}

	// Complete each instance with its size, status checks and open ports.
	for n := range list {
		i := &list[n]
		t := a.types[i.Size.Type]
		i.Size.CPUs = cmp.Or(i.Size.CPUs, t.cpus)
		i.Size.Memory = t.memory
		if i.State == cloud.Running {
			i.Fault = a.checksByID[i.Key].fault
			i.Warning = a.checksByID[i.Key].warning
			i.Transitional = a.checksByID[i.Key].transitional
		}
		i.StopRisk = stopRisk(*i, t)

		// OpenPorts stays nil, which means unknown, unless all of the instance's groups were read.
		if err == nil && !slices.ContainsFunc(groupsByInstance[i.Key], func(id string) bool { return portsByGroup[id] == nil }) {
			i.OpenPorts = []string{}
			for _, id := range groupsByInstance[i.Key] {
				i.OpenPorts = append(i.OpenPorts, portsByGroup[id]...)
			}
		}
	}
	return list, nil
}

// parseInstance converts an item of DescribeInstances.
func parseInstance(item *cloud.Element) cloud.Instance {
	id := item.Text("instanceId")
	size := item.Text("instanceType")
	i := cloud.Instance{
		Key: id, Ref: id, Serial: id, Vendor: "Amazon EC2", Model: size, Hostname: item.Text("privateDnsName"), Tags: map[string]string{},
		Size: cloud.Size{Type: size, CPUs: item.Int("cpuOptions/coreCount") * item.Int("cpuOptions/threadsPerCore")}, ResizeStops: true,
		Zone: item.Text("placement/availabilityZone"), Host: item.Text("placement/hostId"), State: cloud.Unknown,
	}

	switch state := item.Text("instanceState/name"); state {
	case cloud.Running, cloud.Stopping, cloud.Stopped, cloud.Terminated:
		i.State = state
	case "pending":
		i.State = cloud.Starting
	case "shutting-down":
		i.State = cloud.Stopping
	default:
		i.Fault = cloud.UnknownValueText("its state", state)
	}

	// Any reason for a stop other than these means that AWS itself has stopped the instance.
	switch code := item.Text("stateReason/code"); code {
	case "", "Client.UserInitiatedShutdown", "Client.UserInitiatedHibernate", "Client.InstanceInitiatedShutdown", "Client.InstanceTerminated":
	default:
		if i.State != cloud.Running && i.State != cloud.Starting {
			i.Fault = "AWS has stopped it: " + code
		}
	}

	for _, tag := range item.All("tagSet/item") {
		i.Tags[tag.Text("key")] = tag.Text("value")
	}
	i.Name = cmp.Or(i.Tags["Name"], id)

	nics := item.All("networkInterfaceSet/item")
	slices.SortStableFunc(nics, func(a, b *cloud.Element) int {
		return a.Int("attachment/deviceIndex") - b.Int("attachment/deviceIndex")
	})
	for _, nic := range nics {
		i.Interfaces = append(i.Interfaces, cloud.Interface{Name: nic.Text("networkInterfaceId"), MAC: nic.Text("macAddress"), Addresses: slices.Concat(
			nic.Texts("privateIpAddress"), nic.Texts("privateIpAddressesSet/item/privateIpAddress"), nic.Texts("association/publicIp"),
			nic.Texts("privateIpAddressesSet/item/association/publicIp"), nic.Texts("ipv6AddressesSet/item/ipv6Address"),
		)})
	}
	// The instance's main addresses are added to its first adapter. An instance without adapters
	// gets an unnamed one for them.
	if len(nics) == 0 {
		i.Interfaces = []cloud.Interface{{}}
	}
	i.Interfaces[0].Addresses = append(i.Interfaces[0].Addresses, item.Text("privateIpAddress"), item.Text("ipAddress"))
	return i
}

// readStatusChecks reads the status checks of all instances. If it fails, the last result stays in
// force.
func (a *region) readStatusChecks(ctx context.Context) error {
	all := map[string]statusChecks{}
	err := a.ec2.forEachItem(ctx, "DescribeInstanceStatus", "instanceStatusSet/item", url.Values{"MaxResults": {"1000"}}, func(item *cloud.Element) {
		var c statusChecks
		// Each pair is the check's XML element and its name for users.
		for _, check := range [][2]string{{"systemStatus", "system"}, {"instanceStatus", "instance"}, {"attachedEbsStatus", "attached EBS"}} {
			switch status := item.Text(check[0] + "/status"); status {
			case "", "ok", "not-applicable":
			case "initializing":
				c.transitional = status
			case "impaired":
				c.fault = cmp.Or(c.fault, "its "+check[1]+" status check fails")
			default:
				c.warning = cmp.Or(c.warning, cloud.UnknownValueText("its "+check[1]+" status check", status))
			}
		}
		all[item.Text("instanceId")] = c
	})

	if err == nil {
		a.checksByID = all
	}
	return err
}

// readTypes reads the instance types in list that are not known yet.
func (a *region) readTypes(ctx context.Context, list []cloud.Instance) error {
	wanted := map[string]bool{}
	for _, i := range list {
		if _, known := a.types[i.Size.Type]; !known && i.Size.Type != "" {
			wanted[i.Size.Type] = true
		}
	}

	for names := range slices.Chunk(slices.Sorted(maps.Keys(wanted)), 100) {
		// Unlike the parameter InstanceType.N, a filter may name a type that is retired.
		params := url.Values{"Filter.1.Name": {"instance-type"}}
		for n, name := range names {
			params.Set(fmt.Sprint("Filter.1.Value.", n+1), name)
		}

		found := map[string]instanceType{}
		err := a.ec2.forEachItem(ctx, "DescribeInstanceTypes", "instanceTypeSet/item", params, func(item *cloud.Element) {
			found[item.Text("instanceType")] = instanceType{
				cpus: item.Int("vCpuInfo/defaultVCpus"), memory: item.Int("memoryInfo/sizeInMiB"),
				isXen: item.Text("hypervisor") == "xen", lacksStore: item.Text("instanceStorageSupported") == "false",
				hasStore: item.Text("instanceStorageSupported") == "true",
			}
		})
		if err != nil {
			return err
		}

		a.mu.Lock()
		for _, name := range names {
			a.types[name] = found[name]
		}
		a.mu.Unlock()
	}
	return nil
}

// readOpenPorts maps the ID of each security group to the ports that it opens to everybody. The
// list of a group that was read is never nil.
func (a *region) readOpenPorts(ctx context.Context) (map[string][]string, error) {
	portsByGroup := map[string][]string{}
	err := a.ec2.forEachItem(ctx, "DescribeSecurityGroups", "securityGroupInfo/item", url.Values{"MaxResults": {"500"}}, func(group *cloud.Element) {
		ports := []string{}
		for _, rule := range group.All("ipPermissions/item") {
			if slices.Contains(rule.Texts("ipRanges/item/cidrIp"), "0.0.0.0/0") || slices.Contains(rule.Texts("ipv6Ranges/item/cidrIpv6"), "::/0") {
				ports = append(ports, formatPorts(rule))
			}
		}
		portsByGroup[group.Text("groupId")] = ports
	})
	return portsByGroup, err
}

// formatPorts formats a security group's rule as "tcp/22", "udp/500-600", "icmp", "protocol 50" or
// "all".
func formatPorts(rule *cloud.Element) string {
	protocol := rule.Text("ipProtocol")
	from := rule.Int("fromPort")
	to := rule.Int("toPort")
	protocolNames := map[string]string{"-1": "all", "1": "icmp", "6": "tcp", "17": "udp", "58": "icmpv6"}
	protocol = cmp.Or(protocolNames[protocol], protocol)
	switch protocol {
	case "all", "icmp", "icmpv6":
		return protocol
	case "tcp", "udp":
		if from == to {
			return fmt.Sprintf("%s/%d", protocol, from)
		}
		return fmt.Sprintf("%s/%d-%d", protocol, from, to)
	}
	return "protocol " + protocol
}
