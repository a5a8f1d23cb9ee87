package cloud

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/poller/kind"
)

// addExposedPorts adds a series for each sensitive open port in the reading's inventory, and one
// for their number. It leaves the number out unless all open ports are known, so that incomplete
// data ends no alert.
func addExposedPorts(r *kind.Reading) {
	vm := r.Inventory.GetVm()
	if !vm.GetOpenPortsKnown() {
		return
	}

	exposed := slices.DeleteFunc(slices.Clone(vm.GetOpenPorts()), func(portRange string) bool { return !isSensitive(portRange) })
	for _, port := range exposed {
		r.AddBool(series.PortExposed, true, "port", port)
	}

	isTruncated := slices.ContainsFunc(r.Inventory.GetUnread(), func(u *fleetv1.UnreadSection) bool { return u.GetSection() == "open_ports" })
	if !isTruncated {
		r.Add(series.PortsExposed, float64(len(exposed)))
	}
}

// isSensitive reports whether a range of open ports, such as "tcp/22", "udp/500-600" or "all",
// includes a port for administration or a database.
func isSensitive(portRange string) bool {
	protocol, ports, _ := strings.Cut(portRange, "/")
	first, last, _ := strings.Cut(ports, "-")
	from, _ := strconv.Atoi(first)
	to, _ := strconv.Atoi(cmp.Or(last, first))
	return portRange == "all" || slices.ContainsFunc(sensitivePorts(protocol), func(port int) bool { return from <= port && port <= to })
}

func sensitivePorts(protocol string) []int {
	switch protocol {
	case "tcp":
		return []int{
			22, 23, 135, 445, 3389, 5900, 5985, 5986, // SSH, Telnet, Windows RPC, SMB, Remote Desktop, VNC, WinRM
			2375, 2376, 2379, 6443, 10250, // Docker, etcd, Kubernetes
			1433, 1521, 3306, 5432, // SQL Server, Oracle, MySQL, PostgreSQL
			5984, 6379, 9042, 9200, 11211, 27017, // CouchDB, Redis, Cassandra, Elasticsearch, Memcached, MongoDB
		}
	case "udp":
		return []int{161, 3389, 11211} // SNMP, Remote Desktop, Memcached
	}
	return nil
}
