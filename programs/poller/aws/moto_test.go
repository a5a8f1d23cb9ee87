package aws

import (
	"fmt"
	"net"
	"net/url"
	"os/exec"
	"strings"
	"testing"
	"time"

	"warren/fleet/series"
	"warren/internal/testing/waittest"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/internal/cloud/cloudtest"
	"warren/programs/poller/kind/kindtest"
)

// startMoto runs moto's server, from PATH or from where scripts/moto.sh installs it, and gives its URL.
func startMoto(t *testing.T) string {
	waittest.Long(t)
	program, address := "moto_server", kindtest.FreeAddress(t)
	if _, err := exec.LookPath(program); err != nil {
		program = "../../../.bin/moto/bin/moto_server"
	}
	host, port, _ := net.SplitHostPort(address)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	kindtest.Serve(t, address, program, "-H", host, "-p", port) // which asks needtest for the program
	return "http://" + address
}

func TestAgainstMoto(t *testing.T) {
	device := at(startMoto(t))
	admin, err := newRegion(device.Source(t, Kind()))
	if err != nil {
		t.Fatal(err)
	}
	call := func(s *service, action, query string) *cloud.Element {
		t.Helper()
		params, _ := url.ParseQuery(query)
		answer, err := s.call(t.Context(), action, params)
		if err != nil {
			t.Fatalf("%#v", err)
		}
		return answer
	}
	group := call(admin.ec2, "CreateSecurityGroup", "GroupName=web&GroupDescription=web").Text("groupId")
	for _, rule := range []string{
		"IpProtocol=tcp&FromPort=22&ToPort=22&IpRanges.1.CidrIp=0.0.0.0/0", "IpProtocol=udp&FromPort=500&ToPort=600&Ipv6Ranges.1.CidrIpv6=::/0",
		"IpProtocol=tcp&FromPort=5432&ToPort=5432&IpRanges.1.CidrIp=10.0.0.0/8",
	} {
		call(admin.ec2, "AuthorizeSecurityGroupIngress", "GroupId="+group+strings.ReplaceAll("&"+rule, "&", "&IpPermissions.1."))
	}
	const run = "ImageId=ami-12c6146b&MinCount=1&MaxCount=1&InstanceType=t3.micro"
	web := call(admin.ec2, "RunInstances", run+"&SecurityGroupId.1="+group+"&TagSpecification.1.ResourceType=instance&TagSpecification.1.Tag.1.Key=Name&TagSpecification.1.Tag.1.Value=Web 1").First("instancesSet/item")
	id, nameless := web.Text("instanceId"), call(admin.ec2, "RunInstances", run).Text("instancesSet/item/instanceId")
	for metric, value := range map[string]string{"CPUUtilization": "25", "NetworkIn": "3000", "NetworkOut": "6000", "EBSReadBytes": "9000", "EBSWriteBytes": "300"} {
		point := "&MetricName=" + metric + "&Value=" + value + "&Dimensions.member.1.Name=InstanceId&Dimensions.member.1.Value=" + id + "&Timestamp=" + time.Now().UTC().Add(-9*time.Minute).Format(time.RFC3339)
		call(admin.cloudWatch.service, "PutMetricData", "Namespace=AWS/EC2"+strings.ReplaceAll(point, "&", "&MetricData.member.1."))
	}

	a := cloudtest.Open(t, Kind(), device)
	if r := a.ExpectOnline(); cloudtest.Unread(r) != "" || kindtest.Values(r)[series.BilledCalls] != 10 {
		t.Errorf("%q, %v", cloudtest.Unread(r), kindtest.Values(r))
	}
	m := a.ExpectState(id, "online")
	vm, nic := m.GetVm(), m.GetInterfaces()[0]
	got := fmt.Sprintln(m.Name, vm.GetSize(), m.GetHardware().GetCores(), m.GetHardware().GetMemoryBytes()>>20, vm.GetZone(), vm.GetOpenPorts(), vm.GetOpenPortsKnown(), m.Address, nic.GetMac(), len(nic.GetAddresses()))
	if want := fmt.Sprintln("Web 1 t3.micro 2 1024 eu-west-1a [tcp/22 udp/500-600] true", web.Text("privateIpAddress"), web.Text("networkInterfaceSet/item/macAddress"), 2); got != want {
		t.Errorf("got  %swant %s", got, want)
	}
	const values = "map[warren_cpu_used_ratio:0.25 warren_disk_read_bytes_per_second:30 warren_disk_written_bytes_per_second:1 " +
		"warren_network_received_bytes_per_second:10 warren_network_sent_bytes_per_second:20 " +
		"warren_port_exposed tcp/22:1 warren_ports_exposed:1 warren_power_on:1]"
	if other := a.Machine(nameless); fmt.Sprint(m.Values) != values || other.Name != nameless || len(other.Values) != 2 || len(other.GetVm().GetOpenPorts()) > 0 {
		t.Errorf("%v, and the other is %v", m.Values, other)
	}

	a.ExpectFailure(a.Order(id, cloud.Resize, "--size=t3.large"), "--stop")
	a.ExpectFailure(a.Order(id, cloud.Resize, "--cpus=4", "--stop=true"), "give --to")
	a.ExpectFailure(a.Order(id, cloud.Resize, "--size=t3.gigantic", "--stop=true"), "has no instance type")
	a.ExpectFailure(a.Order(id, cloud.Resize, "--size=t4g.micro", "--stop=true"), "another processor architecture")
	a.ExpectSuccess(a.Order(id, cloud.Resize, "--size=t3.large", "--stop=true"), "from t3.micro to t3.large, and started again")
	a.ExpectSuccess(a.Order(id, cloud.Reset), "asks the operating system to reboot")
	a.ExpectSuccess(a.Order(id, cloud.Tag, "env=a b&c", "backup", "--remove=Name"), "Tags set: 2. Tags removed: 1.")
	a.ExpectOnline() // since it has lost its name
	a.ExpectSuccess(a.Order(id, cloud.Shutdown), "has shut down")
	a.ExpectSuccess(a.Order(nameless, cloud.Off), "switched off")
	a.ExpectOnline()
	const events = "[size t3.micro -> t3.large tag Name=Web 1 removed tag backup added tag env=a b&c added state running -> stopped]"
	if m = a.ExpectState(id, "stopped"); fmt.Sprint(m.Events) != events || m.GetHardware().GetMemoryBytes() != 8<<30 {
		t.Errorf("%q, %v", m.Events, m.GetHardware())
	}
	a.ExpectSuccess(a.Order(id, cloud.On), "started")
	call(admin.ec2, "TerminateInstances", "InstanceId.1="+nameless)
	a.ExpectOnline()
	a.ExpectState(id, "online")
	a.ExpectState(nameless, "stopped: it is terminated")
	a.ExpectFailure(a.Order(nameless, cloud.On), "terminated, so nothing was sent")
}
