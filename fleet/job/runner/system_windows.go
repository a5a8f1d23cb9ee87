package runner

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/fleet/internal/winsys"
	"warren/fleet/job"
)

//nolint:gochecknoglobals // entry points
var (
	peekNamedPipe              = windows.NewLazySystemDLL("kernel32.dll").NewProc("PeekNamedPipe")
	queryUnbiasedInterruptTime = windows.NewLazySystemDLL("kernel32.dll").NewProc("QueryUnbiasedInterruptTime")
)

// memory stores a run's output in a section (shared memory) without a name or a file, so that it
// can be reached only through its handles.
type memory struct {
	section windows.Handle

	mu    sync.Mutex
	bytes []byte // nil once it is closed
}

func newMemory(size uint64) (*memory, error) {
	section, err := windows.CreateFileMapping(windows.InvalidHandle, nil, windows.PAGE_READWRITE, 0, uint32(size), nil)
	if err != nil {
		return nil, fmt.Errorf("set memory aside for the output: %w", err)
	}
	return mapMemory(section)
}

// mapMemory maps a section, and takes ownership of its handle.
func mapMemory(section windows.Handle) (*memory, error) {
	var region windows.MemoryBasicInformation
	at, err := windows.MapViewOfFile(section, windows.FILE_MAP_WRITE, 0, 0, 0)
	if err == nil {
		err = windows.VirtualQuery(at, &region, unsafe.Sizeof(region))
	}
	if err != nil {
		_ = windows.UnmapViewOfFile(at)
		_ = windows.Close(section)
		return nil, fmt.Errorf("map the memory of the output: %w", err)
	}
	return &memory{section: section, bytes: unsafe.Slice(*(**byte)(unsafe.Pointer(&at)), region.RegionSize)}, nil
}

func (m *memory) ReadAt(b []byte, at int64) (int, error) {
	return m.withRange(at, len(b), func(part []byte) { copy(b, part) })
}

func (m *memory) WriteAt(b []byte, at int64) (int, error) {
	return m.withRange(at, len(b), func(part []byte) { copy(part, b) })
}

func (m *memory) withRange(at int64, n int, use func([]byte)) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if at < 0 || at+int64(n) > int64(len(m.bytes)) {
		return 0, io.EOF
	}
	use(m.bytes[at:][:n])
	return n, nil
}

func (m *memory) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.bytes == nil {
		return os.ErrClosed
	}

	at := uintptr(unsafe.Pointer(unsafe.SliceData(m.bytes)))
	m.bytes = nil
	return cmp.Or(windows.UnmapViewOfFile(at), windows.Close(m.section))
}

// memoryFile returns a temporary file that is deleted with its last handle, and cannot be opened by
// its name.
func memoryFile(name string) (*os.File, error) {
	path := winsys.TempPath(name + "-" + rand.Text())
	access, err := winsys.PrivateAccess("")
	if err != nil {
		return nil, err
	}

	h, err := windows.CreateFile(windows.StringToUTF16Ptr(path), windows.GENERIC_READ|windows.GENERIC_WRITE, 0, access,
		windows.CREATE_NEW, windows.FILE_ATTRIBUTE_TEMPORARY|windows.FILE_FLAG_DELETE_ON_CLOSE, 0)
	if err != nil {
		return nil, &os.PathError{Op: "create", Path: path, Err: err}
	}
	return os.NewFile(uintptr(h), path), nil
}

// preallocateSpace does nothing, since NTFS frees the space after a file's end when it is closed.
func preallocateSpace(*os.File, int64, int64) {}

func bootID() string {
	boot, err := winsys.LastBoot()
	if err != nil {
		return fmt.Sprint(time.Now().UnixNano())
	}
	return fmt.Sprint(boot.ID)
}

// awakeTime returns the time since boot, without the time asleep. This clock cannot be set, and is
// unaffected by a restart of the node.
func awakeTime() time.Duration {
	var ticks uint64                                                           // of 100 ns
	_, _, _ = queryUnbiasedInterruptTime.Call(uintptr(unsafe.Pointer(&ticks))) // fails only for a nil pointer
	return time.Duration(ticks) * 100
}

func sameVariable(a, b string) bool { return strings.EqualFold(a, b) }

// stopEventName hashes the run's random mark to keep it secret. Every user can list events, and
// with the mark could create the run's folder first.
func stopEventName(mark string) *uint16 {
	return windows.StringToUTF16Ptr(fmt.Sprintf(`Global\warren-job-%x`, sha256.Sum256([]byte(mark))))
}

// newStopEvent creates the event that asks an action to end, and fails if it already exists. Any
// user may wait for the event.
func newStopEvent(mark string) (windows.Handle, error) {
	access, err := winsys.PrivateAccess(fmt.Sprintf("(A;;%#x;;;WD)", windows.SYNCHRONIZE))
	if err != nil {
		return 0, err
	}

	event, err := windows.CreateEvent(access, 1, 0, stopEventName(mark))
	if err != nil {
		return event, fmt.Errorf("make an event: %w", err)
	}
	return event, nil
}

// becomeHelper sets up the process of an action, and returns its journal. It calls stop when the
// node asks the action to end.
func becomeHelper(stop context.CancelFunc) (journal *os.File) {
	if event, err := windows.OpenEvent(windows.SYNCHRONIZE, false, stopEventName(os.Getenv(job.MarkVariable))); err == nil {
		go func() { // ends with the process
			if _, err := windows.WaitForSingleObject(event, windows.INFINITE); err == nil {
				stop()
			}
		}()
	}
	return os.Stdin
}
