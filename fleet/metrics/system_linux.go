package metrics

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/shirou/gopsutil/v4/disk"
	"github.com/shirou/gopsutil/v4/net"

	"warren/fleet/series"
)

// diskCounters has whole disks only: partitions, RAID and volumes would count the
// same bytes again.
func diskCounters(ctx context.Context) map[string]disk.IOCountersStat {
	names := slices.DeleteFunc(list("/sys/block"), func(name string) bool { return !exists("/sys/block/" + name + "/device") })
	if len(names) == 0 {
		return nil
	}
	disks, _ := disk.IOCountersWithContext(ctx, names...)
	return disks
}

// outwardInterfaces keeps the network cards: bridges, bonds and tunnels would count
// the same bytes again. A container has none, and keeps all but loopback.
func outwardInterfaces(all []net.IOCountersStat) []net.IOCountersStat {
	cards := slices.DeleteFunc(slices.Clone(all), func(n net.IOCountersStat) bool { return !exists("/sys/class/net/" + n.Name + "/device") })
	if len(cards) > 0 {
		return cards
	}
	return slices.DeleteFunc(all, func(n net.IOCountersStat) bool { return n.Name == "lo" })
}

// addSystem adds the kernel's own totals; no process or socket is visited.
func (r *reading) addSystem(ctx context.Context) {
	if tcp, err := net.ProtoCountersWithContext(ctx, []string{"tcp"}); err == nil && len(tcp) == 1 {
		r.add(series.TCPConnections, float64(tcp[0].Stats["CurrEstab"]))
	}
	if n := len(pids()); n > 0 {
		r.add(series.Processes, float64(n))
	}
	_, threads, _ := strings.Cut(readText("/proc/loadavg"), "/")
	if n, ok := firstNumber(threads); ok {
		r.add(series.Threads, n)
	}
	if n, ok := firstNumber(readText("/proc/sys/fs/file-nr")); ok {
		r.add(series.OpenFiles, n)
	}
	if celsius := temperature("/sys/class"); celsius > 0 {
		r.add(series.Temperature, celsius)
	}
}

// temperature returns the temperature of the hottest thermal zone or processor, or 0. Other sensors
// are left alone: asking a disk or a graphics card can wake it.
func temperature(class string) float64 {
	const implausible = 125 // sensors that are not connected say 127 or more
	files, _ := filepath.Glob(class + "/thermal/thermal_zone*/temp")
	for _, chip := range list(class + "/hwmon") {
		dir := class + "/hwmon/" + chip
		if name := strings.TrimSpace(readText(dir + "/name")); name == "coretemp" || name == "k10temp" {
			files = append(files, dir+"/temp1_input")
		}
	}
	var hottest float64
	for _, f := range files {
		if milli, ok := firstNumber(readText(f)); ok && milli/1000 < implausible {
			hottest = max(hottest, milli/1000)
		}
	}
	return hottest
}

func pids() []string {
	return slices.DeleteFunc(list("/proc"), func(name string) bool { return name[0] < '0' || name[0] > '9' })
}

// list returns the names in a folder, and none where it cannot be read.
func list(dir string) []string {
	f, err := os.Open(dir)
	if err != nil {
		return nil
	}
	defer f.Close()
	names, _ := f.Readdirnames(0)
	return names
}

// readText is empty for a file that cannot be read.
func readText(path string) string {
	b, _ := os.ReadFile(path)
	return string(b)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func firstNumber(s string) (float64, bool) {
	words := strings.Fields(s)
	if len(words) == 0 {
		return 0, false
	}
	n, err := strconv.ParseInt(words[0], 10, 64)
	return float64(n), err == nil
}
