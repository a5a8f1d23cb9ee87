package node

import (
	"bufio"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// restPercent lets about 2 MB of garbage pile up. Nine tenths of what is in use are the
// tunnel's packet buffers, 30 MB of address space on a device and twice that on a
// controller, of which a page or two each were ever touched: at Go's 100 percent as much
// garbage lies about in memory that is real.
const restPercent = 5

// programPages are the read-only mappings of this program's file in which this
// process has no copies of its own.
type programPages []struct{ from, size uintptr }

// drop lets go of the pages that starting has
// touched, most of them never to be used again. What is used comes back from
// the file; that the file itself is not on the disk yet, as just after an upgrade,
// does not matter.
func (p programPages) drop() {
	for _, span := range p {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, span.from, span.size, unix.MADV_DONTNEED) // where it is refused the pages stay
	}
}

func findProgramPages() (p programPages) {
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
