package main

import (
	"warren/programs/poller/aws"
	"warren/programs/poller/certificate"
	"warren/programs/poller/dns"
	"warren/programs/poller/exporter"
	"warren/programs/poller/ipmi"
	"warren/programs/poller/kind"
	"warren/programs/poller/message"
	"warren/programs/poller/mqtt"
	"warren/programs/poller/ping"
	"warren/programs/poller/proxmox"
	"warren/programs/poller/redfish"
	"warren/programs/poller/snmp"
	"warren/programs/poller/subnet"
	"warren/programs/poller/tcp"
	"warren/programs/poller/values"
	"warren/programs/poller/vsphere"
	"warren/programs/poller/web"
)

// allKinds returns all kinds of sources.
func allKinds() []kind.Kind {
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
