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

// diskCounters returns the counters of whole disks only. Partitions, RAID arrays and logical
// volumes would count the same bytes again.
func diskCounters(ctx context.Context) map[string]disk.IOCountersStat {
	names := slices.DeleteFunc(listDir("/sys/block"), func(name string) bool { return !pathExists("/sys/block/" + name + "/device") })
	if len(names) == 0 {
		return nil
	}
	disks, _ := disk.IOCountersWithContext(ctx, names...)
	return disks
}

// externalInterfaces keeps only the network cards, since bridges, bonds and tunnels would count the
// same bytes again. A container has no cards, so there it keeps all interfaces but loopback.
func externalInterfaces(all []net.IOCountersStat) []net.IOCountersStat {
	cards := slices.DeleteFunc(slices.Clone(all), func(n net.IOCountersStat) bool { return !pathExists("/sys/class/net/" + n.Name + "/device") })
	if len(cards) > 0 {
		return cards
	}
	return slices.DeleteFunc(all, func(n net.IOCountersStat) bool { return n.Name == "lo" })
}

// addSystemTotals adds the numbers of connections, processes, threads and open files, and the
// temperature. It uses the kernel's own totals, and inspects no single process or socket.
func (r *reading) addSystemTotals(ctx context.Context) {
	if tcp, err := net.ProtoCountersWithContext(ctx, []string{"tcp"}); err == nil && len(tcp) == 1 {
		r.add(series.TCPConnections, float64(tcp[0].Stats["CurrEstab"]))
	}
	if n := len(listPIDs()); n > 0 {
		r.add(series.Processes, float64(n))
	}

	_, threads, _ := strings.Cut(readText("/proc/loadavg"), "/")
	if n, ok := firstNumber(threads); ok {
		r.add(series.Threads, n)
	}
	if n, ok := firstNumber(readText("/proc/sys/fs/file-nr")); ok {
		r.add(series.OpenFiles, n)
	}
	if celsius := readTemperature("/sys/class"); celsius > 0 {
		r.add(series.Temperature, celsius)
	}
}

// readTemperature returns the temperature of the hottest thermal zone or processor in degrees
// Celsius, or 0. It leaves other sensors alone, because reading the sensor of a disk or a graphics
// card can wake the device. classDir is /sys/class except in tests.
func readTemperature(classDir string) float64 {
	const implausible = 125 // disconnected sensors report 127 or more
	files, _ := filepath.Glob(classDir + "/thermal/thermal_zone*/temp")
	for _, chip := range listDir(classDir + "/hwmon") {
		dir := classDir + "/hwmon/" + chip
		if name := strings.TrimSpace(readText(dir + "/name")); name == "coretemp" || name == "k10temp" {
			files = append(files, dir+"/temp1_input")
		}
	}

	var hottest float64
	for _, f := range files {
		if milliCelsius, ok := firstNumber(readText(f)); ok && milliCelsius/1000 < implausible {
			hottest = max(hottest, milliCelsius/1000)
		}
	}
	return hottest
}

func listPIDs() []string {
	return slices.DeleteFunc(listDir("/proc"), func(name string) bool { return name[0] < '0' || name[0] > '9' })
}

// listDir returns the names in a folder, or nil if the folder cannot be read.
func listDir(dir string) []string {
	f, err := os.Open(dir)
	if err != nil {
		return nil
	}
	defer f.Close()
	names, _ := f.Readdirnames(0)
	return names
}

// readText returns the content of a file, or "" if the file cannot be read.
func readText(path string) string {
	b, _ := os.ReadFile(path)
	return string(b)
}

func pathExists(path string) bool {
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
