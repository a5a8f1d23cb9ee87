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

// Packages that need a reboot make rebootFlag on Debian, and suseRebootFlag on SUSE.
const rebootFlag, suseRebootFlag = "/run/reboot-required", "/run/reboot-needed"

func (m machine) system(version string) reader {
	return func(context.Context, request) (reading, error) {
		boot := m.bootTime()
		var needsReboot *bool
		if boot > 0 {
			needsReboot = new(m.needsReboot())
		}
		return systemReading(m.operatingSystem(), version, m.text("/proc/sys/kernel/random/boot_id"), boot, needsReboot)
	}
}

// systemReading takes the time of the boot in Unix seconds, or 0 where it is unknown.
// needsReboot is nil where that is unknown.
func systemReading(system *fleetv1.OperatingSystem, version, bootID string, boot int64, needsReboot *bool) (reading, error) {
	hostname, err := os.Hostname()
	if err != nil {
		return reading{}, err
	}
	system.Arch = runtime.GOARCH
	r := found(&fleetv1.Inventory{AgentVersion: version, Os: system, Hostname: hostname},
		fact("boot", bootID), fact("os", words(system.Name, system.Version)),
		fact("kernel", system.Kernel), fact("agent", version), fact("hostname", hostname))
	r.Part.BootTime = boot * 1000
	r.Part.RebootRequired = needsReboot
	if needsReboot != nil {
		r.Gauges = []gauge{boolean(series.RebootRequired, "", *needsReboot)}
	}
	return r, nil
}

// bootTime is in Unix seconds; 0 where unknown.
func (m machine) bootTime() int64 { return number(setting(m.text("/proc/stat"), "btime", " ")) }

func (m machine) needsReboot() bool {
	boot := m.bootTime()
	isFlagged := m.has(rebootFlag) || m.has(suseRebootFlag)
	return isFlagged || boot > 0 && m.kernelInstalledSince(time.Unix(boot, 0))
}

func (m machine) osRelease() string {
	return cmp.Or(m.text("/etc/os-release"), m.text("/usr/lib/os-release"))
}

// operatingSystem reads os-release(5).
func (m machine) operatingSystem() *fleetv1.OperatingSystem {
	release := m.osRelease()
	system := &fleetv1.OperatingSystem{
		Name: cmp.Or(setting(release, "ID", "="), runtime.GOOS), Version: setting(release, "VERSION_ID", "="),
		PrettyName: setting(release, "PRETTY_NAME", "="), Kernel: m.text("/proc/sys/kernel/osrelease"),
	}
	// Debian and Ubuntu leave the point release out of VERSION_ID.
	long, _, _ := strings.Cut(setting(release, "VERSION", "="), " ")
	for _, exact := range []string{long, m.text("/etc/debian_version")} {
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

// interfaces leaves out loopback and the host's ends of containers' links.
func interfaces(context.Context, request) (reading, error) {
	all, err := net.Interfaces()
	if err != nil {
		return reading{}, err
	}
	inv := &fleetv1.Inventory{}
	for _, in := range all {
		if in.Flags&net.FlagLoopback != 0 || strings.HasPrefix(in.Name, "veth") || strings.HasPrefix(in.Name, "cali") {
			continue
		}
		addresses, err := in.Addrs()
		if err != nil {
			return reading{}, err
		}
		out := &fleetv1.NetworkInterface{Name: in.Name, Mac: in.HardwareAddr.String(), Up: in.Flags&net.FlagRunning != 0}
		for _, a := range addresses {
			out.Addresses = append(out.Addresses, a.String())
		}
		inv.Interfaces = append(inv.Interfaces, out)
	}
	return found(inv), nil
}
