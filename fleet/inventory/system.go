package inventory

import (
	"cmp"
	"context"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

// A package that needs a reboot creates the file rebootFlag on Debian, and suseRebootFlag on SUSE.
const rebootFlag, suseRebootFlag = "/run/reboot-required", "/run/reboot-needed"

// systemReader returns the reader of the section "os". version is the version of warren.
func (m machine) systemReader(version string) readFunc {
	return func(context.Context, readRequest) (reading, error) {
		bootTime := m.bootTime()
		var needsReboot *bool
		if bootTime > 0 {
			needsReboot = new(m.needsReboot())
		}
		return systemReading(m.operatingSystem(), version, m.readText("/proc/sys/kernel/random/boot_id"), bootTime, needsReboot)
	}
}

// systemReading returns the reading of the section "os". bootTime is in Unix seconds, or 0 if
// unknown. needsReboot is nil if unknown.
func systemReading(system *fleetv1.OperatingSystem, version, bootID string, bootTime int64, needsReboot *bool) (reading, error) {
	hostname, err := os.Hostname()
	if err != nil {
		return reading{}, err
	}

	system.Arch = runtime.GOARCH
	r := newReading(&fleetv1.Inventory{AgentVersion: version, Os: system, Hostname: hostname},
		singleFact("boot", bootID), singleFact("os", joinWords(system.Name, system.Version)),
		singleFact("kernel", system.Kernel), singleFact("agent", version), singleFact("hostname", hostname))
	r.Part.BootTime = bootTime * 1000
	r.Part.RebootRequired = needsReboot
	if needsReboot != nil {
		r.Gauges = []gauge{boolGauge(series.RebootRequired, "", *needsReboot)}
	}
	return r, nil
}

// bootTime returns the time of the last boot in Unix seconds, or 0 if it is unknown.
func (m machine) bootTime() int64 {
	return parseNumber(findSetting(m.readText("/proc/stat"), "btime", " "))
}

func (m machine) needsReboot() bool {
	boot := m.bootTime()
	isFlagged := m.hasFile(rebootFlag) || m.hasFile(suseRebootFlag)
	return isFlagged || boot > 0 && m.kernelInstalledSince(time.Unix(boot, 0))
}

func (m machine) osRelease() string {
	return cmp.Or(m.readText("/etc/os-release"), m.readText("/usr/lib/os-release"))
}

// operatingSystem reads os-release(5).
func (m machine) operatingSystem() *fleetv1.OperatingSystem {
	release := m.osRelease()
	system := &fleetv1.OperatingSystem{
		Name: cmp.Or(findSetting(release, "ID", "="), runtime.GOOS), Version: findSetting(release, "VERSION_ID", "="),
		PrettyName: findSetting(release, "PRETTY_NAME", "="), Kernel: m.readText("/proc/sys/kernel/osrelease"),
	}

	// Debian and Ubuntu leave the point release out of VERSION_ID, so look for a more exact
	// version.
	fullVersion, _, _ := strings.Cut(findSetting(release, "VERSION", "="), " ")
	for _, exact := range []string{fullVersion, m.readText("/etc/debian_version")} {
		if strings.HasPrefix(exact, system.Version+".") {
			system.Version = exact
		}
	}
	return system
}

func (m machine) kernelInstalledSince(boot time.Time) bool {
	return slices.ContainsFunc(m.glob("/boot/vmlinuz-*"), func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && changeTime(info).After(boot)
	})
}

// readInterfaces lists the network interfaces, except loopback and the host's ends of links to
// containers.
func readInterfaces(context.Context, readRequest) (reading, error) {
	all, err := net.Interfaces()
	if err != nil {
		return reading{}, err
	}

	inv := &fleetv1.Inventory{}
	for _, nic := range all {
		if nic.Flags&net.FlagLoopback != 0 || strings.HasPrefix(nic.Name, "veth") || strings.HasPrefix(nic.Name, "cali") {
			continue
		}
		addresses, err := nic.Addrs()
		if err != nil {
			return reading{}, err
		}

		out := &fleetv1.NetworkInterface{Name: nic.Name, Mac: nic.HardwareAddr.String(), Up: nic.Flags&net.FlagRunning != 0}
		for _, a := range addresses {
			out.Addresses = append(out.Addresses, a.String())
		}
		inv.Interfaces = append(inv.Interfaces, out)
	}
	return newReading(inv), nil
}
