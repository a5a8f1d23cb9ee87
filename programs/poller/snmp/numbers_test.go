package snmp

import (
	"fmt"
	"testing"

	"warren/programs/poller/kind/kindtest"
)

func TestNumbersAreThoseThatTheDeviceItselfShows(t *testing.T) {
	const (
		windows = "m.1.2.0|6|1.3.6.1.4.1.311.1.1.3.1.2\n"
		ext4    = "m.1.2.0|6|1.3.6.1.4.1.8072.3.2.10\nm.25.3.8.1.7.1|2|1\nm.25.3.8.1.4.1|6|1.3.6.1.2.1.25.3.9.23"
		day     = 86400
	)
	for name, c := range map[string]struct {
		// recording is empty for a file in testdata/faults.
		recording []string
		values    map[string]float64
	}{
		"linux-ext4-full": {nil, map[string]float64{"disk_used_ratio /": 1, "disk_free_bytes /": 0}},
		"pfsense-disk-full": {nil, map[string]float64{
			"disk_used_ratio /": 0.995, "disk_used_ratio /var": 0.999, "disk_used_ratio /dev": none, "memory_total_bytes": 4 << 30, "memory_used_ratio": 0.057,
		}},
		"esxi-nfs-datastore-full": {nil, map[string]float64{"disk_used_ratio /vmfs/volumes/nfs-vms": 0.997}},
		"esxi-old-memory-type":    {nil, map[string]float64{"memory_used_ratio": 0.5}},
		"windows-uptime":          {nil, map[string]float64{"uptime_seconds": 86460}},
		"uptime-wrapped":          {nil, map[string]float64{"uptime_seconds": 45541672.96}},
		"cisco-stack-cpu":         {nil, map[string]float64{"cpu_used_ratio": 0.99}},

		"ext4 without dskTable":   {[]string{volume(1, "4", "/", 4096, 1e7, 9_496_000), ext4}, map[string]float64{"disk_used_ratio /": 1}},
		"ext4 without a reserve":  {[]string{volume(1, "4", "/", 1024, 1000, 920), ext4, "e.2021.9.1.2.1|4|/\ne.2021.9.1.6.1|2|1000\ne.2021.9.1.7.1|2|80"}, map[string]float64{"disk_used_ratio /": 0.92}},
		"UFS beyond its reserve":  {[]string{volume(1, "4", "/", 1024, 1000, 930), "e.2021.9.1.2.1|4|/\ne.2021.9.1.6.1|2|1000\ne.2021.9.1.7.1|2|-10"}, map[string]float64{"disk_used_ratio /": 1}},
		"a dskTable without size": {[]string{volume(1, "4", "/", 1024, 1000, 500), "e.2021.9.1.2.1|4|/\ne.2021.9.1.6.1|2|0\ne.2021.9.1.7.1|2|0"}, map[string]float64{"disk_used_ratio /": 0.5}},
		"dskTable's 64 bits": {
			[]string{volume(1, "4", "/big", 1<<20, 10<<20, 4<<20), "e.2021.9.1.2.1|4|/big\ne.2021.9.1.6.1|2|2147483647\ne.2021.9.1.7.1|2|2147483647\ne.2021.9.1.13.1|66|0\ne.2021.9.1.14.1|66|1"},
			map[string]float64{"disk_used_ratio /big": 0.5},
		},
		"dskTable's 32 bits": {
			[]string{volume(1, "4", "/big", 1<<20, 10<<20, 4<<20), "e.2021.9.1.2.1|4|/big\ne.2021.9.1.6.1|2|2147483647\ne.2021.9.1.7.1|2|2147483647"},
			map[string]float64{"disk_used_ratio /big": 0.4},
		},
		"a small XFS": {
			[]string{"m.1.2.0|6|1.3.6.1.4.1.8072.3.2.10", volume(1, "4", "/boot", 1024, 1000, 990), "m.25.3.8.1.7.1|2|1\nm.25.3.8.1.4.1|6|1.3.6.1.2.1.25.3.9.1"},
			map[string]float64{"disk_used_ratio /boot": 0.99},
		},
		"devfs in a chroot": {
			[]string{volume(1, "4", "/var/dhcpd/dev, type: devfs, dev: devfs", 512, 2, 2), volume(2, "4", "/var/unbound/dev", 512, 2, 2)},
			map[string]float64{"disk_used_ratio /var/dhcpd/dev": none, "disk_used_ratio /var/unbound/dev": none},
		},
		"AIX": {
			[]string{"m.1.2.0|6|1.3.6.1.4.1.2.3.1.2.1.1.3", volume(1, "4", "/dev/hd4", 4096, 1000, 990), volume(2, "4", "/dev/hd2", 4096, 1000, 500), "m.25.3.8.1.7.1|2|1\nm.25.3.8.1.2.1|4|/"},
			map[string]float64{"disk_used_ratio /": 0.99, "disk_used_ratio /dev/hd2": 0.5},
		},
		"Isilon's buffers": {
			[]string{volume(1, "2", "Physical memory", 4096, 1000, 970), volume(6, "1", "Memory Buffer", 4096, 250, 0), "m.25.2.3.1.6.6||"},
			map[string]float64{"memory_used_ratio": 0.72},
		},
		"Windows after 60 days": {
			[]string{windows + fmt.Sprintf("m.1.3.0|67|%d\nm.25.1.1.0|67|%d", 60*day*100, (60*day+60)*1000-1<<32)},
			map[string]float64{"uptime_seconds": 60*day + 60},
		},
		"Windows that keeps to the MIB": {[]string{windows + "m.1.3.0|67|8640000\nm.25.1.1.0|67|8646000"}, map[string]float64{"uptime_seconds": 86460}},
		"a host whose two uptimes have wrapped": {
			[]string{"m.1.3.0|67|1000\nm.25.1.1.0|67|7000\n1.3.6.1.6.3.10.2.1.3.0|2|42949683"},
			map[string]float64{"uptime_seconds": 42949742.96},
		},
		"an engine whose time is the date": {[]string{"m.1.3.0|67|1000\n1.3.6.1.6.3.10.2.1.3.0|2|1536051496"}, map[string]float64{"uptime_seconds": 10}},
	} {
		t.Run(name, func(t *testing.T) {
			if c.recording == nil {
				c.recording = []string{sample(t, name)}
			}
			expect(t, newBench(t, kindtest.Device{}, c.recording...).poll(t), c.values)
		})
	}
}
