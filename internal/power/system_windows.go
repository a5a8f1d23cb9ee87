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

// setting is a POWERBROADCAST_SETTING that holds a DWORD.
type setting struct {
	_     windows.GUID // of the setting
	_     uint32       // the value's length
	value uint32
}

type powerManager struct{}

func newSystem(Config) system { return powerManager{} }

func powrprof(name string) *windows.LazyProc {
	return windows.NewLazySystemDLL("powrprof.dll").NewProc(name)
}

// after is the status after an event. The only setting watched is the display's, of
// which 0 is off.
func (s Status) after(event uint32, display *setting) Status {
	switch event {
	case eventSuspend:
		s.Suspending = true
	case eventResume, eventResumeByUser:
		s.Suspending = false
	case eventSettingChange:
		s.Standby = display.value == 0
		s.Suspending = s.Suspending && s.Standby
	}
	return s
}

// watch uses callbacks, which reach a service and a user's own node alike.
func (powerManager) watch(ctx context.Context, report func(Status)) error {
	const (
		workstation = 1 // VER_NT_WORKSTATION
		byCallback  = 2 // DEVICE_NOTIFY_CALLBACK
	)
	var mu sync.Mutex // keeps reports in order: Windows calls from threads of its own
	status := Status{Server: windows.RtlGetVersion().ProductType != workstation}
	recipient := &struct{ callback, context uintptr }{callback: windows.NewCallback(func(_ uintptr, event uint32, s *setting) uintptr {
		mu.Lock()
		defer mu.Unlock()
		status = status.after(event, s)
		report(status)
		return 0
	})}
	var pinned runtime.Pinner
	pinned.Pin(recipient)
	defer pinned.Unpin()

	var suspend, display uintptr
	if code, _, _ := powrprof("PowerRegisterSuspendResumeNotification").Call(byCallback, uintptr(unsafe.Pointer(recipient)), uintptr(unsafe.Pointer(&suspend))); uint32(code) != 0 {
		return fmt.Errorf("watch for suspend: %w", windows.Errno(code))
	}
	defer func() { _, _, _ = powrprof("PowerUnregisterSuspendResumeNotification").Call(suspend) }()
	if hasModernStandby() {
		// GUID_CONSOLE_DISPLAY_STATE
		id := windows.GUID{Data1: 0x6fe69556, Data2: 0x704a, Data3: 0x47a0, Data4: [8]byte{0x8f, 0x24, 0xc2, 0x8d, 0x93, 0x6f, 0xda, 0x47}}
		code, _, _ := powrprof("PowerSettingRegisterNotification").Call(uintptr(unsafe.Pointer(&id)), byCallback, uintptr(unsafe.Pointer(recipient)), uintptr(unsafe.Pointer(&display)))
		if uint32(code) != 0 {
			return fmt.Errorf("watch the display: %w", windows.Errno(code))
		}
		defer func() { _, _, _ = powrprof("PowerSettingUnregisterNotification").Call(display) }()
	}
	<-ctx.Done()
	return nil
}

// hasModernStandby reads AoAc of SYSTEM_POWER_CAPABILITIES.
func hasModernStandby() bool {
	const aoAc = 20
	var capabilities [76]byte
	ok, _, _ := powrprof("GetPwrCapabilities").Call(uintptr(unsafe.Pointer(&capabilities)))
	return byte(ok) != 0 && capabilities[aoAc] != 0
}

// request is a power request object, which powercfg /requests lists.
type request windows.Handle

// Kinds of POWER_REQUEST_TYPE. The second keeps Modern Standby from throttling the node.
const (
	systemRequired    = 1
	executionRequired = 3
)

func kernel32(name string) *windows.LazyProc {
	return windows.NewLazySystemDLL("kernel32.dll").NewProc(name)
}

func (powerManager) keepAwake(context.Context) (io.Closer, error) {
	const simpleString = 1 // POWER_REQUEST_CONTEXT_SIMPLE_STRING
	// REASON_CONTEXT, with room for the longer half of its union.
	why := struct {
		version, flags uint32
		text           *uint16
		_              [2]uintptr
	}{flags: simpleString, text: windows.StringToUTF16Ptr(reason)}
	handle, _, err := kernel32("PowerCreateRequest").Call(uintptr(unsafe.Pointer(&why)))
	if windows.Handle(handle) == windows.InvalidHandle {
		return nil, fmt.Errorf("create a power request: %w", err)
	}
	for _, kind := range []uintptr{systemRequired, executionRequired} {
		if ok, _, err := kernel32("PowerSetRequest").Call(handle, kind); uint32(ok) == 0 {
			_ = request(handle).Close()
			return nil, fmt.Errorf("set a power request: %w", err)
		}
	}
	return request(handle), nil
}

// Close clears the request.
func (r request) Close() error {
	for _, kind := range []uintptr{systemRequired, executionRequired} {
		_, _, _ = kernel32("PowerClearRequest").Call(uintptr(r), kind) // fails for one that Windows has ended
	}
	return windows.CloseHandle(windows.Handle(r))
}
