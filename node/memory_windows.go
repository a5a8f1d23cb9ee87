package node

import (
	"unsafe"

	"golang.org/x/sys/windows"
)

// idleGCPercent is the GOGC value of an idle node, which allows about 2 MB of garbage, as on Linux.
// On Windows the tunnel reads one packet at a time and keeps few buffers, so only about 6 MB are
// live.
const idleGCPercent = 35

// binaryPages lists the read-only regions of warren's loaded image.
type binaryPages []struct{ from, size uintptr }

// evict drops the pages from the working set. Most were touched during the start and are never used
// again; the others are paged in again from the file. Unlocking pages that are not locked has this
// effect, although the call returns an error.
func (p binaryPages) evict() {
	for _, span := range p {
		_ = windows.VirtualUnlock(span.from, span.size)
	}
}

func findBinaryPages() (p binaryPages) {
	var image windows.Handle
	if windows.GetModuleHandleEx(windows.GET_MODULE_HANDLE_EX_FLAG_UNCHANGED_REFCOUNT, nil, &image) != nil {
		return nil
	}

	var span windows.MemoryBasicInformation
	for at := uintptr(image); windows.VirtualQuery(at, &span, unsafe.Sizeof(span)) == nil && span.AllocationBase == uintptr(image); at += span.RegionSize {
		if span.Protect == windows.PAGE_READONLY || span.Protect == windows.PAGE_EXECUTE_READ {
			p = append(p, struct{ from, size uintptr }{at, span.RegionSize})
		}
	}
	return p
}
