package main

import (
	"warren/fleet/poller/aws"
	"warren/fleet/poller/certificate"
	"warren/fleet/poller/dns"
	"warren/fleet/poller/exporter"
	"warren/fleet/poller/ipmi"
	"warren/fleet/poller/kind"
	"warren/fleet/poller/message"
	"warren/fleet/poller/mqtt"
	"warren/fleet/poller/ping"
	"warren/fleet/poller/proxmox"
	"warren/fleet/poller/redfish"
	"warren/fleet/poller/snmp"
	"warren/fleet/poller/subnet"
	"warren/fleet/poller/tcp"
	"warren/fleet/poller/values"
	"warren/fleet/poller/vsphere"
	"warren/fleet/poller/web"
)

// kinds returns all kinds of sources.
func kinds() []kind.Kind {
	return []kind.Kind{
		message.WithSyslog(ping.Kind()),
		message.WithSyslog(tcp.Kind()),
		message.WithSyslog(web.Kind()),
		certificate.Kind(),
		dns.Kind(),
		values.Kind(),
		message.WithSyslog(exporter.Kind()),
		message.WithTraps(snmp.Kind()),
		subnet.Kind(),
		redfish.Kind(),
		ipmi.Kind(),
		aws.Kind(),
		vsphere.Kind(),
		proxmox.Kind(),
		mqtt.Kind(),
	}
}
