package winsys

import (
	"errors"
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Process holds the facts about a process that the kernel reports without the process being opened.
type Process struct {
	PID uint32
	// Name is the file name of the process's program, such as "svchost.exe".
	Name string
	// Started is the creation time, as a FILETIME. It distinguishes the process from a later one
	// with the same PID.
	Started uint64
	CPU     time.Duration
	// WorkingSet is in bytes.
	WorkingSet uint64
	// Threads counts all threads. Runnable counts those that run or wait for a processor, and
	// Suspended those that are suspended.
	Threads, Runnable, Suspended uint32
}

// thread is SYSTEM_THREAD_INFORMATION.
type thread struct {
	_                 [3]int64
	_                 uint32
	_                 [3]uintptr
	_                 [3]uint32
	state, waitReason uint32
}

// Processes lists all processes except the idle process.
func Processes() ([]Process, error) {
	buffer := make([]uint64, 32<<10)
	for range 5 { // processes may start between two calls
		var needed uint32
		err := windows.NtQuerySystemInformation(windows.SystemProcessInformation, unsafe.Pointer(&buffer[0]), uint32(8*len(buffer)), &needed)
		if err == nil {
			return parseProcesses(unsafe.Pointer(&buffer[0])), nil
		}
		if !errors.Is(err, windows.STATUS_INFO_LENGTH_MISMATCH) {
			return nil, fmt.Errorf("list processes: %w", err)
		}
		buffer = make([]uint64, max(int(needed)/8, len(buffer))*5/4)
	}
	return nil, errors.New("list processes: their number keeps growing")
}

// parseProcesses reads a chain of SYSTEM_PROCESS_INFORMATION entries, each of which is followed by
// the entries of its threads.
func parseProcesses(entry unsafe.Pointer) (all []Process) {
	// These are thread states, except for suspended, which is a reason for waiting.
	const (
		ready     = 1
		running   = 2
		standby   = 3
		waiting   = 5
		suspended = 5
	)

	for {
		info := (*windows.SYSTEM_PROCESS_INFORMATION)(entry)
		p := Process{
			PID: uint32(info.UniqueProcessID), Started: uint64(info.CreateTime), CPU: time.Duration(info.UserTime+info.KernelTime) * 100,
			WorkingSet: uint64(info.WorkingSetSize), Threads: info.NumberOfThreads,
		}
		if name := info.ImageName; name.Buffer != nil {
			p.Name = windows.UTF16ToString(unsafe.Slice(name.Buffer, name.Length/2))
		}

		for i := range uintptr(p.Threads) {
			switch t := (*thread)(unsafe.Add(entry, unsafe.Sizeof(*info)+i*unsafe.Sizeof(thread{}))); {
			case t.state == ready || t.state == running || t.state == standby:
				p.Runnable++
			case t.state == waiting && t.waitReason == suspended:
				p.Suspended++
			}
		}

		if p.PID != 0 {
			all = append(all, p)
		}
		if info.NextEntryOffset == 0 {
			return all
		}
		entry = unsafe.Add(entry, info.NextEntryOffset)
	}
}
