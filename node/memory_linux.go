package node

import (
	"bufio"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// idleGCPercent is the GOGC value of an idle node, which allows about 2 MB of garbage. Nine tenths
// of the live heap are the tunnel's packet buffers: 30 MB of address space on a device and twice
// that on a controller, of which only a page or two per buffer are ever touched. Go's default of
// 100 would allow the same amount of garbage, all of it in real memory.
const idleGCPercent = 5

// binaryPages lists the read-only mappings of warren's binary that have no privately copied pages.
type binaryPages []struct{ from, size uintptr }

// evict drops the pages from this process's resident memory. Most were touched during the start and
// are never used again; the others are paged in again from the file. That works even if the file
// has not been flushed to disk yet, as just after an upgrade.
func (p binaryPages) evict() {
	for _, span := range p {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, span.from, span.size, unix.MADV_DONTNEED) // on failure the pages stay
	}
}

func findBinaryPages() (p binaryPages) {
	self, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return nil
	}
	f, err := os.Open("/proc/self/smaps")
	if err != nil {
		return nil
	}
	defer f.Close()

	var from, to uintptr
	for lines := bufio.NewScanner(f); lines.Scan(); {
		line := lines.Text()
		var begin, end uintptr
		var rights string
		if n, _ := fmt.Sscanf(line, "%x-%x %s", &begin, &end, &rights); n == 3 {
			from = 0
			to = 0
			if strings.HasSuffix(line, " "+self) && !strings.Contains(rights, "w") {
				from = begin
				to = end
			}
			continue
		}

		if to > from && strings.Join(strings.Fields(line), " ") == "Anonymous: 0 kB" {
			p = append(p, struct{ from, size uintptr }{from, to - from})
		}
	}
	return p
}
