package power

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"sync"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Events of WM_POWERBROADCAST.
const (
	eventSuspend       = 0x4    // PBT_APMSUSPEND
	eventResumeByUser  = 0x7    // PBT_APMRESUMESUSPEND
	eventResume        = 0x12   // PBT_APMRESUMEAUTOMATIC
	eventSettingChange = 0x8013 // PBT_POWERSETTINGCHANGE
)

// broadcastSetting is a POWERBROADCAST_SETTING that holds a DWORD.
type broadcastSetting struct {
	_     windows.GUID // the setting's ID
	_     uint32       // the value's length
	value uint32
}

type windowsSystem struct{}

func newSystem(Config) system { return windowsSystem{} }

func powrprofProc(name string) *windows.LazyProc {
	return windows.NewLazySystemDLL("powrprof.dll").NewProc(name)
}

// afterEvent returns the status that follows an event. The only setting that is watched is the
// display's state, whose value is 0 if the display is off.
func (s Status) afterEvent(event uint32, display *broadcastSetting) Status {
	switch event {
	case eventSuspend:
		s.Suspending = true
	case eventResume, eventResumeByUser:
		s.Suspending = false
	case eventSettingChange:
		s.Standby = display.value == 0
		// A display that comes on also shows that the machine is no longer suspending.
		s.Suspending = s.Suspending && s.Standby
	}
	return s
}

// watchSleep registers callbacks, which work both in a service and in a node that a user runs.
func (windowsSystem) watchSleep(ctx context.Context, report func(Status)) error {
	const (
		workstation = 1 // VER_NT_WORKSTATION
		byCallback  = 2 // DEVICE_NOTIFY_CALLBACK
	)

	var mu sync.Mutex // Windows calls back from threads of its own, so mu keeps the reports in order.
	status := Status{Server: windows.RtlGetVersion().ProductType != workstation}
	recipient := &struct{ callback, context uintptr }{callback: windows.NewCallback(func(_ uintptr, event uint32, s *broadcastSetting) uintptr {
		mu.Lock()
		defer mu.Unlock()
		status = status.afterEvent(event, s)
		report(status)
		return 0
	})}
	var pinned runtime.Pinner
	pinned.Pin(recipient)
	defer pinned.Unpin()

	var suspend, display uintptr
	if code, _, _ := powrprofProc("PowerRegisterSuspendResumeNotification").Call(byCallback, uintptr(unsafe.Pointer(recipient)), uintptr(unsafe.Pointer(&suspend))); uint32(code) != 0 {
		return fmt.Errorf("watch for suspend: %w", windows.Errno(code))
	}
	defer func() { _, _, _ = powrprofProc("PowerUnregisterSuspendResumeNotification").Call(suspend) }()

	if hasModernStandby() {
		// GUID_CONSOLE_DISPLAY_STATE
		id := windows.GUID{Data1: 0x6fe69556, Data2: 0x704a, Data3: 0x47a0, Data4: [8]byte{0x8f, 0x24, 0xc2, 0x8d, 0x93, 0x6f, 0xda, 0x47}}
		code, _, _ := powrprofProc("PowerSettingRegisterNotification").Call(uintptr(unsafe.Pointer(&id)), byCallback, uintptr(unsafe.Pointer(recipient)), uintptr(unsafe.Pointer(&display)))
		if uint32(code) != 0 {
			return fmt.Errorf("watch the display: %w", windows.Errno(code))
		}
		defer func() { _, _, _ = powrprofProc("PowerSettingUnregisterNotification").Call(display) }()
	}

	<-ctx.Done()
	return nil
}

// hasModernStandby reports whether the machine uses Modern Standby, by the field AoAc of
// SYSTEM_POWER_CAPABILITIES.
func hasModernStandby() bool {
	// aoAc is the field's offset.
	const aoAc = 20
	var capabilities [76]byte
	ok, _, _ := powrprofProc("GetPwrCapabilities").Call(uintptr(unsafe.Pointer(&capabilities)))
	return byte(ok) != 0 && capabilities[aoAc] != 0
}

// powerRequest is a power request object, which powercfg /requests lists.
type powerRequest windows.Handle

// Values of POWER_REQUEST_TYPE. executionRequired keeps Modern Standby from throttling the node.
const (
	systemRequired    = 1
	executionRequired = 3
)

func kernel32Proc(name string) *windows.LazyProc {
	return windows.NewLazySystemDLL("kernel32.dll").NewProc(name)
}

func (windowsSystem) keepAwake(context.Context) (io.Closer, error) {
	const simpleString = 1 // POWER_REQUEST_CONTEXT_SIMPLE_STRING
	// This is REASON_CONTEXT, padded to the size of the longer member of its union.
	reasonContext := struct {
		version, flags uint32
		text           *uint16
		_              [2]uintptr
	}{flags: simpleString, text: windows.StringToUTF16Ptr(holdReason)}

	handle, _, err := kernel32Proc("PowerCreateRequest").Call(uintptr(unsafe.Pointer(&reasonContext)))
	if windows.Handle(handle) == windows.InvalidHandle {
		return nil, fmt.Errorf("create a power request: %w", err)
	}

	for _, kind := range []uintptr{systemRequired, executionRequired} {
		if ok, _, err := kernel32Proc("PowerSetRequest").Call(handle, kind); uint32(ok) == 0 {
			_ = powerRequest(handle).Close()
			return nil, fmt.Errorf("set a power request: %w", err)
		}
	}
	return powerRequest(handle), nil
}

// Close clears the request.
func (r powerRequest) Close() error {
	for _, kind := range []uintptr{systemRequired, executionRequired} {
		// The call fails if Windows has already ended the request.
		_, _, _ = kernel32Proc("PowerClearRequest").Call(uintptr(r), kind)
	}
	return windows.CloseHandle(windows.Handle(r))
}
