package snmp

import (
	"fmt"
	"testing"

	"warren/programs/poller/kind/kindtest"
)

// largeDisk is a row of Net-SNMP's dskTable. It takes kibibytes, which do not fit its 32-bit columns.
func largeDisk(path string, total, available, used uint64) string {
	row := "e.2021.9.1.2.1|4|" + path + "\ne.2021.9.1.6.1|2|2147483647"
	for i, n := range []uint64{total, available, used} {
		row += fmt.Sprintf("\ne.2021.9.1.%d.1|66|%d\ne.2021.9.1.%d.1|66|%d", 11+2*i, uint32(n), 12+2*i, n>>32)
	}
	return row
}

func TestAFileSystemWhoseBlocksOverflowIsReadFromDskTable(t *testing.T) {
	const tebibyte = 1 << 30 // in kibibytes
	for name, c := range map[string]struct {
		total, available, used uint64
		ratio                  float64
	}{
		"both counts have wrapped":  {10 * tebibyte, tebibyte / 2, 9*tebibyte + tebibyte/2, 0.95},
		"only the size has wrapped": {10 * tebibyte, 5 * tebibyte, 5 * tebibyte, 0.5},
		"it looks nearly full":      {18 * tebibyte, 16*tebibyte + 1<<20, 2*tebibyte - 1<<20, 0.111},
	} {
		t.Run(name, func(t *testing.T) {
			blocks := func(kibibytes uint64) int { return int(kibibytes / 4 % (1 << 31)) }
			b := newBench(t, kindtest.Device{}, volume(1, "4", "/data", 4096, blocks(c.total), blocks(c.used)), largeDisk("/data", c.total, c.available, c.used))
			expect(t, b.poll(t), map[string]float64{
				"disk_used_ratio /data": c.ratio, "disk_size_bytes /data": float64(c.total) * 1024,
				"disk_free_bytes /data": float64(c.available) * 1024, "mount_unreadable /data": none,
			})
		})
	}
}
